// The note in a node's row: what the node says in this frame or, if it's silent, what it knows.
/** @import { Call } from './calls.js' */
/** @import { Message } from './events.js' */
/** @import { Node } from './node.js' */
/** @import { Scene } from './scene.js' */
import { outcomeOf } from './calls.js'
import { fieldsOf, nameOf, receivedIn } from './events.js'
import { advantageOf } from './marks.js'
import { isHeartbeat, isRejection, isReply, isSuccess, labelOf } from './messages.js'
import { entryAt, isCampaigning, namesakeOf, progressOf } from './node.js'
import { readsDivergedCopy } from './stores.js'
import { sticksWithLeader } from './topics.js'
import { seconds } from './words.js'

/** @typedef {Scene['flights']} Flights */

/**
 * mostRelevant returns the flight to draw: a snapshot's, or else the latest one that isn't a heartbeat.
 * @param {Flights} flights
 */
export const mostRelevant = flights =>
  flights.findLast(({ message }) => message.kind?.startsWith('InstallSnapshot')) ??
  flights.findLast(({ message, quiet }) => !quiet && !isHeartbeat(message)) ??
  flights.findLast(({ quiet }) => !quiet) ??
  flights.at(-1)

/**
 * saidBy returns the message to show in a node's row. A reply is no longer shown once another request follows it.
 * @param {Flights} flights
 * @param {string} name
 */
export function saidBy(flights, name) {
  const loud = flights.filter(flight => !flight.quiet)
  const sent = loud.filter(({ message: m }, i) => {
    const isOver =
      isReply(m) &&
      loud.slice(i).some(({ message: later }) => later.from === m.to && later.to === m.from && !isReply(later))
    return nameOf(m.from) === name && !isOver
  })
  return mostRelevant(sent)?.message
}

/**
 * speechOf returns the note to show for a message that a node has sent.
 * @param {Scene} scene
 * @param {Node} node
 * @param {Message} m
 */
export function speechOf({ nodes, frame }, node, m) {
  // Explain a rejection using the receiver's state before it arrived, because it may have changed the receiver's term.
  const arrival = frame?.turns.findLast(
    ({ step, after }) => after.name === nameOf(m.to) && receivedIn(step).some(got => got.from === m.from),
  )
  const receiver = arrival?.before ?? nodes.find(other => other.name === nameOf(m.to))
  if (receiver && isRejection(m)) return [labelOf(m), reasonOf(node, receiver, m)].filter(Boolean).join(', ')

  const f = fieldsOf(m)
  switch (m.kind) {
    case 'AppendEntries':
      if (!isHeartbeat(m)) return `save ${labelOf(m)}`
      return f.leaderCommit && node.reads.count === 0 ? `committed up to ${f.leaderCommit}` : 'I’m still the leader'
    case 'RequestVoteReply':
      if (receiver && (m.term ?? 0) < receiver.term) return `a late vote for ${receiver.name}, from term ${m.term}`
      return `✓ I vote for ${nameOf(m.to)}`
    case 'InstallSnapshot':
      return `${nameOf(m.to)}, here’s my snapshot`
    case 'InstallSnapshotReply':
      return f.done ? '✓ snapshot installed' : `received ${f.offset} bytes of the snapshot`
    case 'Response':
      return `${isSuccess(m) ? '✓' : '✗'} ${labelOf(m)}${m.to === 'client' ? ', to the client' : ''}`
    default:
      return labelOf(m)
  }
}

/**
 * reasonOf explains why a node rejected a request. It returns '' if it finds no valid reason, as can happen with a bug.
 * @param {Node} node
 * @param {Node} asker
 * @param {Message} reply
 */
function reasonOf(node, asker, reply) {
  if (node.term > asker.term) return `I’m in term ${node.term}`

  if (reply.kind === 'AppendEntriesReply') {
    const { index } = fieldsOf(reply)
    if (index > node.last_index) return `I don’t have entry ${index}`
    return entryAt(node, index)?.term === entryAt(asker, index)?.term ? '' : `my entry ${index} differs`
  }

  const hasVoted = reply.kind === 'RequestVoteReply' && node.voted_for && node.voted_for !== asker.id
  if (hasVoted) return `I voted for ${node.voted_for === node.id ? 'myself' : nameOf(node.voted_for)}`
  return advantageOf(node, asker) && `my log is ${advantageOf(node, asker)}`
}

/**
 * remarkOn returns the note to show for a node that isn't sending anything.
 * @param {Scene} scene
 * @param {Node} node
 */
export function remarkOn({ nodes, features, frame }, node) {
  const installs = frame?.turns.find(
    ({ before, after }) => after.name === node.name && after.compacted > before.last_index,
  )
  if (installs)
    return `installs the snapshot; its log ${installs.before.last_index ? `ended at ${installs.before.last_index}` : 'was empty'}`
  if (node.snapshot_received) return `has ${node.snapshot_received} bytes of a snapshot`

  const turns = frame?.turns.filter(({ after }) => after.name === node.name) ?? []
  if (turns.some(({ step }) => step.because?.some(r => r.rule === 'refused'))) return '✗ keeps its committed entry'
  if (turns.length > 0 && turns.every(sticksWithLeader)) return 'ignores the request'

  if (namesakeOf(node, nodes)) return 'has a new ID'

  const isElection = nodes.some(other => other.role === 'candidate' && other.term === node.term)
  if (!features.includes('elections') || !isElection || isCampaigning(node) || !node.voted_for) return ''
  return `voted for ${node.voted_for === node.id ? 'itself' : nameOf(node.voted_for)}`
}

/**
 * progressOn formats the leader's matchIndex and nextIndex for a follower.
 * @param {Node | undefined} leader
 * @param {Node} node
 */
export function progressOn(leader, node) {
  const progress = leader && leader !== node && progressOf(leader, node.id)
  return progress ? `matchIndex ${progress.match_index}, nextIndex ${progress.next_index}` : ''
}

/**
 * describeOutcome returns the note to show for a call in the client's row. It says only what the client knows, so a
 * lost request and a lost response look the same.
 * @param {Scene} scene
 * @param {Call} call
 */
export function describeOutcome(scene, call) {
  const { request, response, missed } = call
  if (!response || response.lost) {
    if (!call.isDone) return 'waiting…'
    return fieldsOf(request).op === 'register' ? '? no response' : '? timeout' // without a session, no write was sent
  }
  if (outcomeOf(call) === 'unknown') return `? ${response.text}`
  if (!missed && readsDivergedCopy(scene, call)) return `${response.text}` // it doesn't deserve a check mark
  const { staleness } = fieldsOf(response)
  if (!missed && staleness) return `✓ ${response.text}, up to ${seconds(Math.ceil(staleness / 10) * 10)} stale`
  if (!missed) return `${outcomeOf(call) === 'ok' ? '✓' : '✗'} ${response.text}`

  const { op, value } = fieldsOf(missed.request)
  if (op === 'delete') return `✗ ${response.text}, should be absent`
  return `✗ ${response.text}, should ${op === 'append' ? 'contain' : 'be'} ${value}`
}
