// Tracks the client's recent requests and their outcomes. Lists of calls are immutable, so updates return a new list.
/** @import { Delivery, Fault, Message } from './events.js' */
/** @import { Node } from './node.js' */
import { fieldsOf } from './events.js'
import { isHeldUp } from './groups.js'
import { isRejection } from './messages.js'
import { clusterOf, leaderOf } from './node.js'

/**
 * @typedef {object} Call
 * @property {Delivery} request
 * @property {string} [cluster] the cluster that the request has reached
 * @property {Delivery} [response]
 * @property {string[]} [copies] the nodes that have a write, as far as a leader without a log knows
 * @property {string[]} [reached] the followers that such a write has reached, whether or not the leader knows it
 * @property {string[]} [heldUp] the nodes that were paused or behind a slow link when the request arrived
 * @property {Call} [missed] the acknowledged write that this read should have seen
 * @property {boolean} [isLoss] the missed write isn't just late, because the node has nothing left to catch up on
 * @property {boolean} [isDone] its command has ended, so the client is no longer waiting
 * @property {boolean} [isPast] the client has moved on to a later command or call
 *
 * @typedef {'waiting' | 'unknown' | 'refused' | 'not swapped' | 'stale' | 'lost write' | 'ok'} Outcome
 */

const MAX_CALLS = 100

/** @param {Message} m */
export const isWrite = m => ['put', 'append', 'cas', 'delete'].includes(fieldsOf(m).op)

/**
 * outcomeOf classifies a call's result, which determines the text and color of the caption and the client's row.
 * @param {Call} call
 * @returns {Outcome}
 */
export function outcomeOf({ request, response, missed, isLoss, isDone }) {
  if (!response) return request.lost || isDone ? 'unknown' : 'waiting'
  if (response.lost) return 'unknown'
  if (isRejection(response)) return response.text === 'timeout' ? 'unknown' : 'refused'
  if (missed) return isLoss ? 'lost write' : 'stale'
  return fieldsOf(response).notSwapped ? 'not swapped' : 'ok'
}

/**
 * earlierAttempt returns the previous attempt at the same write, if that attempt's outcome was unknown.
 * @param {Call[]} calls
 * @param {Call} call
 */
export function earlierAttempt(calls, call) {
  const { text } = call.request
  const attempts = calls.slice(0, calls.indexOf(call)).filter(other => other.request.text === text)
  const previous = attempts.findLast(other => outcomeOf(other) !== 'refused')
  const isSame = previous && isWrite(call.request) && fieldsOf(previous.request).seq === fieldsOf(call.request).seq
  return isSame && outcomeOf(previous) === 'unknown' ? previous : undefined
}

/** @param {Call[]} calls @param {string} key */
export const writesTo = (calls, key) => calls.filter(({ request }) => isWrite(request) && fieldsOf(request).key === key)

/**
 * callsAfter returns the calls, updated for a message that was delivered or lost.
 * @param {Call[]} calls
 * @param {Delivery} message
 * @param {Node[]} nodes
 * @param {Fault[]} faults
 * @returns {Call[]}
 */
export function callsAfter(calls, message, nodes, faults) {
  const { from, to, kind } = message
  if (from === 'client') return withRequest(calls, message, nodes, faults).slice(-MAX_CALLS)
  if (to === 'client') return withResponse(calls, message, nodes)

  const i = calls.findLastIndex(call => !call.response && [from, to].includes(call.request.to))
  const call = calls[i]
  if (!call) return calls

  const asked = call.request.to
  if (kind === 'Request') {
    const { reached = [] } = call
    const arrives = !message.lost && message.text === call.request.text
    return calls.with(i, { copies: [asked], ...call, reached: arrives ? [...reached, to] : reached })
  }

  const confirms = kind === 'Response' && to === asked && !message.lost
  return confirms && call.copies ? calls.with(i, { ...call, copies: [...new Set([...call.copies, from])] }) : calls
}

/**
 * withRequest adds a call. The last call is the current one, so a late request goes before any that is still waiting.
 * @param {Call[]} calls
 * @param {Delivery} request
 * @param {Node[]} nodes
 * @param {Fault[]} faults
 * @returns {Call[]}
 */
function withRequest(calls, request, nodes, faults) {
  const node = nodes.find(node => node.name === request.to)
  const heldUp = nodes.filter(other => isHeldUp(faults, request.to, other)).map(other => other.name)
  const call = { request, cluster: node && clusterOf(node), heldUp, isDone: request.late }

  const waiting = calls.findIndex(other => !other.isDone)
  if (request.late && waiting >= 0) return calls.toSpliced(waiting, 0, { ...call, isPast: true })
  return [...movePast(calls), call]
}

/**
 * withResponse adds a response to the call that it belongs to.
 * @param {Call[]} calls
 * @param {Delivery} response
 * @param {Node[]} nodes
 * @returns {Call[]}
 */
function withResponse(calls, response, nodes) {
  const i = calls.findLastIndex(({ request }) => request.to === response.from && request.id === response.id)
  const call = calls[i]
  if (!call || call.response) return calls

  // Nodes with different cluster IDs or member lists form separate clusters, and a read only has to reflect its own
  // cluster's writes.
  const earlier = calls.slice(0, i).filter(other => other.cluster === call.cluster)
  const missed = response.lost ? undefined : missedBy(call.request, response, earlier)
  const isLoss = missed && isFinal(call.request, response, nodes)
  return calls.with(i, { ...call, response, missed, isLoss })
}

/**
 * movePast marks the calls that have ended as past.
 * @param {Call[]} calls
 */
export const movePast = calls => calls.map(call => (call.isDone && !call.isPast ? { ...call, isPast: true } : call))

/**
 * isFinal reports whether waiting wouldn't change the result of a read, because the node still stores that value and
 * has nothing left to catch up on.
 * @param {Message} request
 * @param {Message} response
 * @param {Node[]} nodes
 */
function isFinal(request, response, nodes) {
  const node = nodes.find(node => node.name === request.to)
  const leader = nodes.length === 1 ? node : leaderOf(nodes)
  if (!node || !leader || nodes.some(other => other.term > leader.term)) return false

  const stored = node.store?.pairs?.find(pair => pair.key === fieldsOf(request).key)?.value ?? ''
  const isCaughtUp =
    leader.last_index > 0
      ? node.applied_index === leader.last_index && node.last_term === leader.last_term
      : node === leader
  return isCaughtUp && stored === fieldsOf(response).value
}

/** Matches the values that are safe for a substring search. A recording may quote or truncate other values. */
const PLAIN_VALUE = /^\w*$/

/**
 * missedBy returns an acknowledged write that a read doesn't reflect. Except for appends, the read must have found nothing or
 * an older value, because any other value may come from a client that we don't see.
 * @param {Message} request
 * @param {Message} response
 * @param {Call[]} earlier
 */
function missedBy(request, response, earlier) {
  const { op, key } = fieldsOf(request)
  const { ok, value } = fieldsOf(response)
  if (op !== 'get' || !ok) return undefined

  const writes = writesTo(earlier, key).filter(call => !['refused', 'not swapped'].includes(outcomeOf(call)))
  if (writes.every(call => fieldsOf(call.request).op === 'append')) {
    return writes.findLast(call => {
      const part = fieldsOf(call.request).value
      return outcomeOf(call) === 'ok' && PLAIN_VALUE.test(value + part) && !value.includes(part)
    })
  }

  const latest = writes.findLastIndex(call => outcomeOf(call) === 'ok')
  const since = writes.slice(latest).map(call => fieldsOf(call.request))
  if (latest < 0 || since.some(write => write.op === 'append' || write.value === value)) return undefined

  const isOlder = !value || writes.some(call => fieldsOf(call.request).value === value)
  return isOlder ? writes[latest] : undefined
}

/**
 * notableCalls returns the calls to show in the client's row: the current call, preceded by the write that it missed or
 * the attempt that it retries, if any.
 * @param {import('./scene.js').Scene} scene
 */
export function notableCalls({ calls = [] }) {
  const last = calls.at(-1)
  if (!last || last.isPast) return []

  const earlier = last.missed ?? earlierAttempt(calls, last)
  return earlier ? [earlier, last] : [last]
}
