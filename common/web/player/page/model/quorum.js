// Majorities, as one node counts them.
/** @import { Node } from './node.js' */
import { entryAt, isCampaigning, leaderOf, progressOf } from './node.js'

/** @typedef {{name: string, voters: string[], yes: string[], needed: number, reached: boolean}} Tally */

/**
 * tallies counts in each set of voters. A joint configuration has two.
 * @param {Node} node
 * @param {(id: string) => boolean} agrees
 * @returns {Tally[]}
 */
function tallies(node, agrees) {
  /** @param {string} name @param {string[]} voters */
  const tally = (name, voters) => {
    const yes = voters.filter(agrees)
    const needed = Math.floor(voters.length / 2) + 1
    return { name, voters, yes, needed, reached: yes.length >= needed }
  }

  if (node.joint) return [tally('old voters', node.voters), tally('new voters', node.next)]
  if (node.voters.length === 0) return []
  return [tally(node.config_index ? 'voters' : 'nodes', node.voters)]
}

/** @param {Node} node */
export const countVotes = node => tallies(node, id => node.votes.includes(id))

/** @param {Node} leader @param {number} index */
export const countCopies = (leader, index) => tallies(leader, id => (progressOf(leader, id)?.match_index ?? 0) >= index)

/** @param {Node} leader @param {number} round */
export const countAcks = (leader, round) => tallies(leader, id => (progressOf(leader, id)?.acked_round ?? 0) >= round)

/** @param {Tally} tally */
export function verdictOf({ yes, voters, needed, reached }) {
  return `${yes.length} of ${voters.length}, ${reached ? 'a majority' : `needs ${needed}`}`
}

/**
 * heldBack returns the entries of earlier terms that are on a majority, but not committed.
 * @param {Node} leader
 */
export function heldBack(leader) {
  return leader.log
    .filter(entry => entry.index > leader.commit_index && entry.term < leader.term)
    .filter(entry => countCopies(leader, entry.index).every(tally => tally.reached))
}

/**
 * isChanging reports whether a membership change is under way, or the last thing in the log.
 * @param {Node} node
 */
export function isChanging(node) {
  if (node.next.length > 0) return true

  const endsChange = node.config_index > 1 && Boolean(entryAt(node, node.config_index))
  return endsChange && node.config_index >= node.commit_index
}

/**
 * pollOf returns the question that bands answer, if there is one.
 * @param {Node[]} nodes
 */
export function pollOf(nodes) {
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

  const latest = leaderOf(nodes)?.config_index ?? 0 // a removed node may never learn that the change is over
  const candidate = nodes.filter(node => node.config_index >= latest).find(node => node.joint && isCampaigning(node))
  return (
    candidate && { node: candidate, question: `Who says yes to ${candidate.name}?`, tallies: countVotes(candidate) }
  )
}
