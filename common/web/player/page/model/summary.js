// Describes the state of the whole cluster. This is the caption whenever the rows aren't showing a particular event.
/** @import { Caption } from './claims.js' */
/** @import { Node } from './node.js' */
/** @import { Scene } from './scene.js' */
import { alarm, caption, named, say, termOf, they } from './claims.js'
import { areApart, groupsOf } from './groups.js'
import { lossesOf } from './marks.js'
import { entryAt, isCampaigning, leaderOf } from './node.js'
import { canReachMajority, countRunning } from './quorum.js'
import { divergedKeys } from './stores.js'
import { describeEntry } from './topics.js'
import { conjugate, share } from './words.js'

/** @param {Node[]} nodes */
const namesOf = nodes => nodes.map(node => node.name)

/**
 * @param {Scene} scene
 * @param {boolean} isPlain whether the reader hasn't learned about terms yet
 * @returns {Caption}
 */
export function summarize(scene, isPlain = false) {
  const { nodes, features } = scene
  const running = nodes.filter(node => node.state === 'running')
  if (nodes.length === 0) return caption('')
  if (!features.includes('cluster')) {
    return caption(running.length > 0 ? 'The server is waiting for requests.' : 'The server isn’t running.')
  }

  const stuck = whyStuck(scene)
  if (stuck) return caption(stuck)

  const leader = leaderOf(running)
  if (!leader) return withoutLeader(scene)

  const leads = { is: { role: 'leader' } }
  const leaders = running.filter(node => node.role === 'leader')
  if (leaders.length > 1) {
    const terms = leaders.map(node => say`${node.name} is in ${termOf(node)}.`).reduce((a, b) => say`${a} ${b}`)
    return caption(say`${named(namesOf(leaders), leads)} each believe that they are the leader.`, terms)
  }

  const ofTerm = leader.term && !isPlain ? say` of ${termOf(leader)}` : ''
  const headline = say`${named(leader.name, leads)} is the leader${ofTerm}`
  const lost = lossesOf(scene).findLast(loss => loss.name === leader.name && !loss.isErased)?.entry
  if (lost)
    return alarm(
      say`${headline}, but it doesn’t have ${describeEntry(lost)}.`,
      'That entry was committed, so every later leader should have it.',
    )

  const detail = features.includes('log') ? describeFollowers(scene, leader) : describeStores(scene)
  return caption(say`${headline}.`, detail)
}

/**
 * whyStuck explains why the cluster can't form a majority. It returns undefined if it isn't stuck. It suggests no
 * remedy, because the experiment beside the picture may depend on leaving the fault in place. Nor does it predict
 * how an election will end, because a core with a bug may win one without a majority.
 * @param {Scene} scene
 */
export function whyStuck(scene) {
  const { nodes, features } = scene
  const running = nodes.filter(node => node.state === 'running')
  const members = features.includes('log') ? nodes.filter(node => node.voters.length > 0) : nodes
  if (nodes.length < 2 || members.length === 0) return undefined
  if (members.some(node => running.includes(node) && canReachMajority(scene, node))) return undefined

  const leader = leaderOf(running)
  const needsElection = features.includes('elections') && !leader
  const bestInformed = leader ?? members.toSorted((a, b) => b.config_index - a.config_index)[0]
  const tally = countRunning(nodes, bestInformed).find(tally => !tally.reached)
  if (!tally) {
    const consequence = needsElection ? '' : ', so the cluster can’t complete a write'
    return groupsOf(scene).length > 0 ? `No side of the partition has a running majority${consequence}.` : undefined
  }

  const { yes, voters, name } = tally
  const count = {
    ...named(bestInformed.name, { running: [yes.length, voters.length] }),
    text: `${share(yes.length, voters.length, name)} ${conjugate('is', yes.length)}`,
  }
  const goal = needsElection ? 'form a majority' : 'complete a write'
  return yes.length > 0 ? say`Only ${count} running, too few to ${goal}.` : `None of the ${name} are running.`
}

/** @param {Scene} scene */
function withoutLeader({ nodes, features }) {
  const paused = leaderOf(nodes)
  const headline = paused
    ? say`The leader, ${named(paused.name, { is: { role: 'leader', state: 'paused' } })}, is paused.`
    : 'There is no leader.'

  if (features.includes('elections')) return caption(headline, 'Writes have to wait until a node wins an election.')
  if (features.includes('log')) return caption(headline, 'In this stage, you choose the next leader with “lead”.')
  return caption(headline, 'No other node can take over, so writes fail until the leader is back.')
}

/** @param {Scene} scene */
function describeStores(scene) {
  const diverged = scene.nodes.filter(node => divergedKeys(scene, node).length > 0)
  return diverged.length > 0 ? say`${they(namesOf(diverged), 'has')} diverged, and nothing will repair that.` : ''
}

/** @param {Scene} scene @param {Node} leader */
function describeFollowers(scene, leader) {
  const { name, last_index: index, last_term: term } = leader
  if (!canReachMajority(scene, leader)) return 'It can’t reach a majority, so it can’t commit anything.'

  const others = scene.nodes.filter(node => node.state === 'running' && node !== leader)
  const members = others.filter(node => [...leader.voters, ...leader.next].includes(node.id))
  const cutOff = members.filter(node => areApart(groupsOf(scene), name, node.name))
  if (cutOff.some(node => isCampaigning(node) || node.term > leader.term) && scene.features.includes('elections')) {
    const effect = scene.features.includes('members')
      ? 'Without a majority of pre-votes, no new term begins.'
      : 'Every failed attempt raises the candidate’s term.'
    return say`${they(namesOf(cutOff), 'is')} cut off and can’t win an election. ${effect}`
  }

  const entry = { index, term }
  const behind = members.filter(node => node.compacted < index && entryAt(node, index)?.term !== term)
  if (behind.length > 0) {
    return say`${they(namesOf(behind), 'is', { lacks: entry, memberOf: name })} missing ${name}’s last entry.`
  }

  const outsiders = others.filter(node => !members.includes(node))
  if (outsiders.length > 0 && leader.traced)
    return say`${they(namesOf(outsiders), 'is')} not in ${name}’s configuration.`
  if (index === 0 || members.length === 0) return ''

  const state = index <= leader.commit_index ? ', which is committed' : ''
  return say`${they(namesOf(members), 'has', { holds: entry })} its last entry${state}.`
}
