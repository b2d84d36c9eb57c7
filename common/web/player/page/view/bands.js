// A set of voters is a band, with a count and a verdict. Bands show what a membership change or a read waits for.
/** @import { Node } from '../model/node.js' */
/** @import { Tally } from '../model/quorum.js' */
/** @import { Picture } from '../model/recording.js' */
import { nameOf } from '../model/events.js'
import { byNumber } from '../model/lists.js'
import { isCampaigning, leaderOf } from '../model/node.js'
import { countAcks, countCopies, countVotes, isChanging, verdictOf } from '../model/quorum.js'
import { classes, h } from './dom.js'
import { verdict } from './parts.js'

/**
 * pollOf returns the question that bands answer, if there is one.
 * @param {Node[]} nodes
 */
function pollOf(nodes) {
  const reader = nodes.find(node => node.reads.round > 0)
  if (reader) {
    const question = `A read waits at ${reader.name}. Who has confirmed round ${reader.reads.round}?`
    return { node: reader, question, tallies: countAcks(reader, reader.reads.round) }
  }

  const leader = leaderOf(nodes.filter(node => node.joint)) ?? leaderOf(nodes.filter(isChanging))
  if (leader) {
    const question = `${leader.name}’s view: who has confirmed its entry ${leader.config_index}?`
    return { node: leader, question, tallies: countCopies(leader, leader.config_index) }
  }

  const candidate = nodes.find(node => node.joint && isCampaigning(node))
  return (
    candidate && { node: candidate, question: `Who says yes to ${candidate.name}?`, tallies: countVotes(candidate) }
  )
}

/** @param {Picture} picture */
export function bandsView({ nodes }) {
  const poll = pollOf(nodes)
  if (!poll) return undefined

  const { node, question, tallies } = poll
  const members = [...new Set([...node.voters, ...node.next])].sort(byNumber)
  return h(
    'div.bands',
    { style: `--members:${members.length}` },
    h('p', {}, h('b', {}, question), isChanging(node) && phasesView(node)),
    tallies.map(tally => bandView(tally, members, node.joint)),
  )
}

/** @param {Node} node */
function phasesView({ joint, next }) {
  const phases = {
    'learners catch up': next.length > 0 && !joint,
    'joint: both must agree': joint,
    done: next.length === 0,
  }
  return h(
    'span.phases',
    {},
    Object.entries(phases).map(([name, on]) => h('span', { 'aria-current': on }, name)),
  )
}

/** @param {Tally} tally @param {string[]} members @param {boolean} joint */
function bandView(tally, members, joint) {
  const cells = members.map(id => {
    if (!tally.voters.includes(id))
      return h('span', {}, !joint && h('i.learner', {}, nameOf(id), h('small', {}, ' learner')))

    const yes = tally.yes.includes(id)
    return h(
      'span.voter',
      {},
      h('i', { class: classes({ yes }) }, nameOf(id), h('small', {}, yes ? ' ✓' : ' unconfirmed')),
    )
  })
  return h('div.band', {}, h('b.set', {}, tally.name), cells, verdict(tally.reached, verdictOf(tally)))
}
