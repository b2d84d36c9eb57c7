// Compares what the nodes store.
/** @import { Node } from './node.js' */
/** @import { Frame } from './timeline.js' */
import { fieldsOf } from './events.js'

/** @param {Node[]} nodes */
export function keysOf(nodes) {
  const keys = nodes.flatMap(node => node.store?.pairs ?? []).map(pair => pair.key)
  return [...new Set(keys)].sort()
}

/** @param {Node} node @param {string} key */
export const valueOf = (node, key) => node.store?.pairs?.find(pair => pair.key === key)?.value

/**
 * reports says whether we know a node's value for a key, or that it has none.
 * @param {Node} node
 * @param {string} key
 */
export function reports(node, key) {
  if (!node.store) return false
  return !node.store.more || valueOf(node, key) !== undefined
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

/** @param {Node[]} nodes */
export function compareStores(nodes) {
  if (differingKeys(nodes).size > 0) return 'The nodes have different data.'
  if (nodes.some(node => node.store?.more)) return 'No difference in the first keys. The rest isn’t compared.'
  return 'The running nodes have the same data.'
}

/** @param {import('./events.js').Store} store */
export function describeStore({ pairs, more }) {
  const texts = (pairs ?? []).map(({ key, value }) => `${key} = ${value}`)
  if (more) texts.push('…')
  return texts.join(', ') || 'empty'
}

const WRITES = ['put', 'append', 'cas', 'delete']

/**
 * sinceOnlyWrite returns the frames from the one write that a node has received since its last report, or else none.
 * A node without a log reports its store only when it's asked, which would show a change after its response.
 * @param {Frame[]} frames
 * @param {Node} node
 */
export function sinceOnlyWrite(frames, node) {
  const unreported = frames.slice(frames.findLastIndex(frame => !frame.nodes.includes(node)) + 1)
  const writes = unreported.filter(({ isStop, act: { message } }) => {
    if (!isStop || message?.to !== node.name) return false
    return !message.lost && WRITES.includes(fieldsOf(message).op)
  })
  return writes.length === 1 ? unreported.slice(unreported.indexOf(writes[0])) : []
}
