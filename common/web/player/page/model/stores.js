// Compares what the nodes store.
/** @import { Node } from './node.js' */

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

/** @param {import('./events.js').Store} store */
export function describeStore({ pairs, more }) {
  const texts = (pairs ?? []).map(({ key, value }) => `${key} = ${value}`)
  if (more) texts.push('…')
  return texts.join(', ') || 'empty'
}
