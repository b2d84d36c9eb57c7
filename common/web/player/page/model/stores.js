// Compares what the nodes store.
/** @import { Call } from './calls.js' */
/** @import { Node } from './node.js' */
/** @import { Scene } from './scene.js' */
/** @import { Moment } from './timeline.js' */
import { isWrite, outcomeOf, writesTo } from './calls.js'
import { fieldsOf } from './events.js'
import { isHeldUp } from './groups.js'
import { isRejection } from './messages.js'

/** @param {Node[]} nodes */
export function keysOf(nodes) {
  const keys = nodes.flatMap(node => node.store?.pairs ?? []).map(pair => pair.key)
  return [...new Set(keys)].sort()
}

/** @param {Node} node @param {string} key */
export const valueOf = (node, key) => node.store?.pairs?.find(pair => pair.key === key)?.value

/**
 * savedPuts returns the puts that a running node has in its log, but not yet in its store.
 * @param {Node} node
 */
export const savedPuts = ({ store, log, applied_index: applied }) =>
  log.flatMap(({ index, text }) => (store && index > applied && text?.startsWith('put ') ? text : []))

/**
 * reports returns true if we know a node's value for a key, or know that the node doesn't store the key.
 * @param {Node} node
 * @param {string} key
 */
export function reports(node, key) {
  if (!node.store) return false
  const { more, absent = [] } = node.store
  return !more || absent.includes(key) || valueOf(node, key) !== undefined
}

/**
 * differingKeys returns the keys on which the nodes are known to disagree.
 * @param {Node[]} nodes
 */
export function differingKeys(nodes) {
  const differing = keysOf(nodes).filter(key => {
    const values = nodes.filter(node => reports(node, key)).map(node => valueOf(node, key))
    return new Set(values).size > 1
  })
  return new Set(differing)
}

/**
 * oddKeys returns the keys for which a node without a log differs from the others and doesn't have the correct value.
 * It leaves out a key that the leader is just writing, since the nodes can't all apply a write at the same instant. In
 * stages with a log it returns an empty list, because a node that differs is merely behind.
 * @param {Scene} scene
 * @param {Node} node
 */
export function oddKeys({ nodes, features, calls = [] }, node) {
  if (features.includes('log')) return []

  const call = calls.at(-1)
  const written = call && isWriting(call) ? fieldsOf(call.request).key : undefined
  return [...differingKeys(nodes)].filter(
    key => key !== written && reports(node, key) && valueOf(node, key) !== correctValue(nodes, calls, key),
  )
}

/** @param {Call} [call] */
const isWriting = call => call?.copies && !call.response && !call.isDone

/**
 * divergedKeys returns those of a node's odd keys that no pending write will fix.
 * @param {Scene} scene
 * @param {Node} node
 */
export function divergedKeys(scene, node) {
  const { flights, calls = [] } = scene

  const isAwaited = flights.some(({ message, lost, progress }) => message.to === node.name && !lost && progress < 1)
  if (isWriting(calls.at(-1)) || isAwaited) return []
  return oddKeys(scene, node).filter(key => !mayStillArrive(scene, node, key))
}

/**
 * mayStillArrive reports whether a pause or a slow link may be keeping the latest write to a key from a node. A fault
 * that began after the write can't be the reason, but if we didn't see the write, we can't rule that out.
 * @param {Scene} scene
 * @param {Node} node
 * @param {string} key
 */
function mayStillArrive({ nodes, faults, calls = [] }, node, key) {
  const write = writesTo(calls, key).findLast(call => outcomeOf(call) !== 'refused')
  if (!write) return nodes.some(sender => isHeldUp(faults, sender.name, node))
  return write.heldUp?.includes(node.name) && isHeldUp(faults, write.request.to, node)
}

/**
 * readsDivergedCopy reports whether a call has read a value that its node's row marks as diverged. Such a read isn't
 * necessarily wrong, because a write that timed out is allowed to take effect.
 * @param {Scene} scene
 * @param {Call} call
 */
export function readsDivergedCopy(scene, { request, response }) {
  const { op, key } = fieldsOf(request)
  const node = scene.nodes.find(node => node.name === request.to)
  if (op !== 'get' || !node || !response || !fieldsOf(response).ok) return false
  return divergedKeys(scene, node).includes(key)
}

/**
 * correctValue returns the result of the successful writes to a key. The leader's copy can't serve as the reference,
 * because a restart empties it. If the writes that we saw explain no node's copy, the most common value wins.
 * @param {Node[]} nodes
 * @param {Call[]} calls
 * @param {string} key
 */
function correctValue(nodes, calls, key) {
  const writes = writesTo(calls, key)
  /** @type {string | undefined} */
  let result
  for (const { request, response } of writes) {
    if (!response || !fieldsOf(response).ok || fieldsOf(response).notSwapped) continue

    const { op, value } = fieldsOf(request)
    if (op === 'append') result = (result ?? '') + value
    else result = op === 'delete' ? undefined : value
  }

  const copies = nodes.filter(node => reports(node, key)).map(node => valueOf(node, key))
  if (writes.length > 0 && copies.includes(result)) return result

  const count = (/** @type {string} */ value) => copies.filter(copy => copy === value).length
  return copies.filter(copy => copy !== undefined).sort((a, b) => count(b) - count(a))[0]
}

/** @param {import('./events.js').Store} store */
export function describeStore({ pairs, more }) {
  const texts = (pairs ?? []).map(({ key, value }) => `${key} = ${value}`)
  if (more) texts.push('…')
  return texts.join(', ') || 'empty'
}

/**
 * sinceOnlyWrite returns the moments since a node received a write, provided that it has received exactly one since it
 * last reported its store. The caller uses them to backdate the change: a node without a log reports its store only
 * when polled, so the change would otherwise appear after the response.
 * @param {Moment[]} moments
 * @param {Node} node
 */
export function sinceOnlyWrite(moments, node) {
  // A write that the node has answered with an error didn't change its store, so it doesn't count.
  const isSettled = (/** @type {Moment} */ { nodes, isStop, act: { message } }) =>
    !nodes.includes(node) || (isStop && message?.from === node.name && isRejection(message))
  const unreported = moments.slice(moments.findLastIndex(isSettled) + 1)
  const writes = unreported.filter(({ isStop, act: { message } }) => {
    if (!isStop || message?.to !== node.name) return false
    return !message.lost && isWrite(message)
  })
  if (writes.length !== 1) return []

  // A leader applies a write only after forwarding it, when it's ready to respond.
  const since = unreported.slice(unreported.indexOf(writes[0]))
  const response = since.findIndex(({ act: { message } }) => message?.from === node.name && message.to === 'client')
  return node.role === 'leader' ? since.slice(Math.max(0, response)) : since
}
