// The client's latest requests, and what came of them. A list of calls never changes: each message gives a new one.
/** @import { Delivery, Message } from './events.js' */
import { fieldsOf } from './events.js'
import { isRejection } from './messages.js'

/**
 * @typedef {object} Call
 * @property {Delivery} request
 * @property {Delivery} [response]
 * @property {string[]} [copies] the nodes that have a write, as far as a leader without a log knows
 * @property {Call} [missed] the acknowledged put that this read should have seen
 */

const MAX_CALLS = 20

/** @param {Message} m */
export const isWrite = m => ['put', 'append', 'cas', 'delete'].includes(fieldsOf(m).op)

/** @param {Call} call */
export const hasSucceeded = ({ response }) => Boolean(response && !response.lost && !isRejection(response))

/**
 * isUnknown reports whether the client can't tell if its request was executed.
 * @param {Call} call
 */
export const isUnknown = ({ response }) =>
  !response || response.lost || (isRejection(response) && response.text === 'timeout')

/**
 * callsAfter adds a message that has arrived or got lost.
 * @param {Call[]} calls
 * @param {Delivery} message
 * @returns {Call[]}
 */
export function callsAfter(calls, message) {
  const { from, to, kind } = message
  if (from === 'client') return [...calls, { request: message }].slice(-MAX_CALLS)

  const i = calls.findLastIndex(call => !call.response && [from, to].includes(call.request.to))
  const call = calls[i]
  if (!call) return calls

  const asked = call.request.to
  if (from === asked && to === 'client') {
    return calls.with(i, { ...call, response: message, missed: missedBy(call.request, message, calls.slice(0, i)) })
  }
  if (kind === 'Request') return calls.with(i, { copies: [asked], ...call })

  const confirms = kind === 'Response' && to === asked && !message.lost
  return confirms && call.copies ? calls.with(i, { ...call, copies: [...call.copies, from] }) : calls
}

/**
 * missedBy returns the latest acknowledged put, if a read has found nothing, or the value of an earlier put. Any other
 * value may come from a client that we don't see.
 * @param {Message} request
 * @param {Message} response
 * @param {Call[]} earlier
 */
function missedBy(request, response, earlier) {
  const { op, key } = fieldsOf(request)
  const { ok, value } = fieldsOf(response)
  if (op !== 'get' || !ok) return undefined

  const writes = earlier.filter(call => isWrite(call.request) && fieldsOf(call.request).key === key)
  const latest = writes.findLastIndex(hasSucceeded)
  const since = writes.slice(latest).map(call => fieldsOf(call.request))
  if (latest < 0 || since.some(write => write.op !== 'put' || write.value === value)) return undefined

  const isOlder = !value || writes.some(call => fieldsOf(call.request).value === value)
  return isOlder ? writes[latest] : undefined
}

/**
 * notableCalls returns the calls that the client's row shows, or none if the lesson isn't about the client.
 * @param {import('./scene.js').Scene} scene
 */
export function notableCalls({ features, faults, flights, calls = [] }) {
  const [last, previous] = calls.filter(call => fieldsOf(call.request).op !== 'register').reverse()
  if (!last) return []
  if (last.missed) return [last.missed, last]

  const isRetry = previous && isUnknown(previous) && previous.request.text === last.request.text
  if (isRetry) return [previous, last]

  const hasFault = faults.some(({ from, to }) => from === 'client' || to === 'client')
  const hasFailed = last.response && !hasSucceeded(last)
  const isReading =
    fieldsOf(last.request).op === 'get' && flights.some(({ message }) => [message.from, message.to].includes('client'))
  return !features.includes('log') || hasFault || hasFailed || isReading ? [last] : []
}
