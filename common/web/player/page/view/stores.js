// What the nodes store. Keys on which they disagree are marked.
/** @import { Node } from '../model/node.js' */
/** @import { Picture } from '../model/recording.js' */
import { actorOf } from '../model/explain.js'
import { isDown, leaderOf } from '../model/node.js'
import { differingKeys, keysOf, reports, valueOf } from '../model/stores.js'
import { classes, h } from './dom.js'
import { signedName } from './parts.js'

/**
 * referenceOf returns the node with which the others are compared.
 * @param {Node[]} nodes
 */
const referenceOf = nodes => leaderOf(nodes) ?? nodes.find(node => node.store) ?? nodes[0]

/**
 * storesView is for the stages without a log.
 * @param {Picture} picture
 */
export function storesView({ nodes, act }) {
  const rows = nodes.map(node =>
    h(
      'div.row',
      { class: classes({ acts: node.name === actorOf(act), dead: isDown(node) }) },
      h('b.name', {}, signedName(node, nodes)),
      storeView(node, nodes),
    ),
  )

  return [
    h('div.stores', { role: 'region', 'aria-label': 'Stores', tabindex: 0 }, h('p.eyebrow', {}, 'Stored values'), rows),
    h(
      'p.legend',
      {},
      differingKeys(nodes).size > 0 && h('span', {}, h('b.bad', {}, '≠'), ` differs from ${referenceOf(nodes).name}`),
    ),
  ]
}

/**
 * storeView puts the differences first, because there may be no room for all keys.
 * @param {Node} node
 * @param {Node[]} nodes
 */
export function storeView(node, nodes) {
  const reference = referenceOf(nodes)
  const keys = [...new Set([...differingKeys(nodes), ...keysOf(nodes)])].filter(key => reports(node, key))

  const pairs = keys.map(key => {
    const value = valueOf(node, key)
    const differs = reports(reference, key) && value !== valueOf(reference, key)
    const content = value === undefined ? `no ${key}` : [`${key}=`, h('b', { 'data-key': key }, value)]
    return h('span.pair', { class: classes({ differs }) }, content)
  })

  const nothing = node.store ? 'empty' : '–'
  return h('span.store', { 'data-store': node.name }, pairs.length > 0 ? pairs : nothing, node.store?.more && '…')
}
