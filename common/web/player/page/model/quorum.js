// Counts majorities from a single node's point of view.
/** @import { Call } from './calls.js' */
/** @import { Message } from './events.js' */
/** @import { Node } from './node.js' */
/** @import { Scene } from './scene.js' */
/** @import { Turn } from './timeline.js' */
import { fieldsOf, nameOf, receivedIn } from './events.js'
import { areApart, groupsOf } from './groups.js'
import { entryAt, isCampaigning, leaderOf, progressOf } from './node.js'

/**
 * @typedef {{name: string, voters: string[], yes: string[], needed: number, reached: boolean}} Tally
 *
 * @typedef {object} Poll a majority that a node counts, using only the replies that it has received
 * @property {Node} node
 * @property {'votes' | 'read' | 'copies'} kind
 * @property {string} what its label
 * @property {Tally[]} tallies
 * @property {number} [index] the index of the entry whose copies it counts
 * @property {string} [objection] why the majority isn't enough
 * @property {Message} [late] a vote from an earlier term that it has counted, which takes a bug
 */

const OLD_TERM = 'but from an old term'

/**
 * tallyOf counts the voters that agree.
 * @param {string} name
 * @param {string[]} voters
 * @param {(id: string) => boolean} agrees
 * @returns {Tally}
 */
export function tallyOf(name, voters, agrees) {
  const yes = voters.filter(agrees)
  const needed = Math.floor(voters.length / 2) + 1
  return { name, voters, yes, needed, reached: yes.length >= needed }
}

/**
 * tallies returns one tally for each set of voters. A joint configuration has two sets.
 * @param {Node} node
 * @param {(id: string) => boolean} agrees
 */
function tallies(node, agrees) {
  if (node.joint) return [tallyOf('old voters', node.voters, agrees), tallyOf('new voters', node.next, agrees)]
  if (node.voters.length === 0) return []
  return [tallyOf(node.config_index ? 'voters' : 'nodes', node.voters, agrees)]
}

/** @param {Node} node */
export const countVotes = node => tallies(node, id => node.votes.includes(id))

/** @param {Node} leader @param {number} index */
export const countCopies = (leader, index) => tallies(leader, id => (progressOf(leader, id)?.match_index ?? 0) >= index)

/** @param {Node} leader @param {number} round */
export const countAcks = (leader, round) => tallies(leader, id => (progressOf(leader, id)?.acked_round ?? 0) >= round)

/**
 * countRunning counts which of a node's voters are running. In a cluster without a log, every node is a voter.
 * @param {Node[]} nodes
 * @param {Node} node
 * @param {Node[]} among the nodes that may be counted
 */
export function countRunning(nodes, node, among = nodes) {
  const voters = node.voters.length > 0 ? node.voters : nodes.map(other => other.id)
  return tallies({ ...node, voters }, id => among.some(other => other.id === id && other.state === 'running'))
}

/**
 * canReachMajority reports whether a majority of a node's voters is running on its side of any partition.
 * @param {Pick<Scene, 'nodes' | 'faults'>} scene
 * @param {Node} node
 */
export function canReachMajority(scene, node) {
  const groups = groupsOf(scene)
  const reachable = scene.nodes.filter(other => !areApart(groups, node.name, other.name))
  return countRunning(scene.nodes, node, reachable).every(tally => tally.reached)
}

/**
 * isSplit reports whether every running node has voted in a term, and none of several candidates has enough votes.
 * @param {Node[]} nodes
 * @param {number} term
 */
export function isSplit(nodes, term) {
  const running = nodes.filter(node => node.state === 'running')
  const candidates = running.filter(node => node.role === 'candidate')
  const canWin = (/** @type {Node} */ candidate) =>
    tallies(candidate, id => nodes.some(n => n.id === id && n.voted_for === candidate.id)).every(t => t.reached)
  const haveVoted = running.every(node => node.term === term && node.voted_for && node.role !== 'leader')
  return haveVoted && candidates.length > 1 && !candidates.some(canWin)
}

/** @param {Poll} poll */
export const isReached = poll => poll.tallies.every(tally => tally.reached)

/** @param {Tally} tally */
export function verdictOf({ yes, voters, needed, reached }) {
  return `${yes.length} of ${voters.length}, ${reached ? 'a majority' : `needs ${needed}`}`
}

/**
 * heldBack returns the entries from earlier terms that are stored on a majority but aren't committed yet.
 * @param {Node} leader
 */
function heldBack(leader) {
  return leader.log
    .filter(entry => entry.index > leader.commit_index && entry.term < leader.term)
    .filter(entry => countCopies(leader, entry.index).every(tally => tally.reached))
}

/**
 * pollsOf returns the majority that each node is waiting for, or has just reached, in this frame.
 * @param {Scene} scene
 * @returns {Poll[]}
 */
export function pollsOf({ nodes, features, frame, calls = [] }) {
  if (!features.includes('log')) return naivePoll(nodes, calls.at(-1))

  return nodes.flatMap(node => {
    const turns = (frame?.turns ?? []).filter(({ after }) => after.name === node.name && after.term === node.term)

    // A removed node asks for pre-votes forever, which only matters in the frames in which it acts.
    if (node.role === 'precandidate' && turns.length === 0 && isRemoved(node, nodes)) return []

    const poll = votesPoll(node, turns) ?? readPoll(node, turns) ?? copiesPoll(node, turns)
    return poll && poll.tallies.length > 0 ? poll : []
  })
}

/**
 * isRemoved reports whether a node isn't a voter in the latest configuration, which it may never have received.
 * @param {Node} node
 * @param {Node[]} nodes
 */
function isRemoved({ id }, nodes) {
  const { voters } = leaderOf(nodes) ?? nodes.toSorted((a, b) => b.config_index - a.config_index)[0]
  return !voters.includes(id)
}

/** @param {Scene} scene @param {string} name @param {Poll['kind']} kind */
export const pollOf = (scene, name, kind) => pollsOf(scene).find(poll => poll.node.name === name && poll.kind === kind)

/** @param {Node} node @param {Turn[]} turns @returns {Poll | undefined} */
function votesPoll(node, turns) {
  const victory = turns.find(({ before, after }) => isCampaigning(before) && after.role === 'leader')
  const counter = isCampaigning(node) ? node : victory?.after
  const what = node.role === 'precandidate' ? 'pre-votes' : `${node.name}’s votes, t${node.term}`
  const late = turns
    .filter(({ step, before, after }) => after.votes.length > before.votes.length && receivedIn(step).length === 1)
    .flatMap(({ step }) => receivedIn(step))
    .find(m => m.kind === 'RequestVoteReply' && fieldsOf(m).voteGranted && (m.term ?? 0) < node.term)
  const doubt = late ? { late, objection: `but ${nameOf(late.from)}’s is from t${late.term}` } : {}
  return counter && { node, kind: 'votes', what, tallies: countVotes(counter), ...doubt }
}

/** @param {Node} node @param {Turn[]} turns @returns {Poll | undefined} */
function readPoll(node, turns) {
  // Once a read is released, its tally stays as it was, even if more replies arrive.
  const release = turns.findLast(({ before }) => before.reads.round)
  const [counter, round] = node.reads.round ? [node, node.reads.round] : [release?.after, release?.before.reads.round]
  if (node.role !== 'leader' || !counter || !round) return undefined
  return { node, kind: 'read', what: 'for a request', tallies: countAcks(counter, round) }
}

/** @param {Node} node @param {Turn[]} turns @returns {Poll | undefined} */
function copiesPoll(node, turns) {
  const commit = turns.findLast(
    ({ before, after }) => before.role === 'leader' && after.commit_index > before.commit_index,
  )
  if (node.role !== 'leader' && !(commit && commitsOwnRemoval(commit))) return undefined

  if (commit) {
    const index = commit.after.commit_index
    // A new configuration only applies from the next step, but the leader stops tracking removed nodes immediately.
    const latest = commitsOwnRemoval(commit) ? confirmedIn(commit) : commit.after.progress
    const counter = { ...commit.before, progress: [...latest, ...commit.before.progress] }
    const objection = (entryAt(node, index)?.term ?? node.term) < node.term ? OLD_TERM : undefined
    return { node, kind: 'copies', what: 'confirmed', index, tallies: countCopies(counter, index), objection }
  }
  if (node.last_index <= node.commit_index) return undefined

  const held = heldBack(node).at(-1)
  const index = held?.index ?? node.last_index
  const objection = held && OLD_TERM
  return { node, kind: 'copies', what: 'confirmed', index, tallies: countCopies(node, index), objection }
}

/**
 * commitsOwnRemoval reports whether a leader commits a configuration that it isn't part of, and steps down.
 * @param {Turn} turn
 */
export function commitsOwnRemoval({ before, after }) {
  const stepsDown = before.role === 'leader' && after.role !== 'leader' && after.term === before.term
  return stepsDown && after.commit_index > before.commit_index && !after.voters.includes(after.id)
}

/**
 * confirmedIn returns the progress that the replies in a turn report, the highest first. A leader that has stepped down
 * no longer tracks it.
 * @param {Turn} turn
 */
function confirmedIn({ step, before }) {
  return receivedIn(step)
    .filter(m => m.kind === 'AppendEntriesReply' && m.term === before.term && fieldsOf(m).success)
    .map(m => ({ node: m.from, match_index: fieldsOf(m).index, next_index: fieldsOf(m).index + 1 }))
    .filter(({ node, match_index }) => match_index > (progressOf(before, node)?.match_index ?? 0))
    .sort((a, b) => b.match_index - a.match_index)
}

/**
 * naivePoll returns the poll of a leader without a log, which counts the responses to the client's latest write.
 * @param {Node[]} nodes
 * @param {Call} [call]
 * @returns {Poll[]}
 */
function naivePoll(nodes, call) {
  const node = nodes.find(node => node.name === call?.request.to)
  if (!node || !call?.copies || call.isPast || nodes.length === 1) return []

  const { copies } = call
  const names = nodes.map(node => node.name)
  return [
    { node, kind: 'copies', what: 'confirmed', tallies: [tallyOf('nodes', names, name => copies.includes(name))] },
  ]
}
