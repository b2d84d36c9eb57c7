// What the nodes store. Keys on which they disagree are marked.
/** @import { Node } from '../model/node.js' */
/** @import { Picture } from '../model/recording.js' */
import { actorOf } from '../model/explain.js'
import { isDown } from '../model/node.js'
import { differingKeys, keysOf, reports, valueOf } from '../model/stores.js'
import { classes, h } from './dom.js'
import { signedName } from './parts.js'

/**
 * storesView is for the stages without a log.
 * @param {Picture} picture
 */
export function storesView({ nodes, act }) {
  const rows = nodes.map(node =>
    h(
      'div.row',
      { class: classes({ acts: node.name === actorOf(act), dead: isDown(node) }) },
      h('b.name', {}, signedName(node)),
      storeView(node, nodes),
    ),
  )

  return [
    h('div.stores', { role: 'region', 'aria-label': 'Stores', tabindex: 0 }, h('p.eyebrow', {}, 'Stored values'), rows),
    h(
      'p.legend',
      {},
      differingKeys(nodes).size > 0 && h('span', {}, h('b.bad', {}, '≠'), ' The nodes disagree on this key.'),
    ),
  ]
}

/**
 * storeView puts the differences first, because there may be no room for all keys.
 * @param {Node} node
 * @param {Node[]} nodes
 */
export function storeView(node, nodes) {
  const differing = differingKeys(nodes)
  const keys = [...new Set([...differing, ...keysOf(nodes)])].filter(key => reports(node, key))

  const pairs = keys.map(key => {
    const value = valueOf(node, key)
    const content = value === undefined ? `no ${key}` : [`${key}=`, h('b', { 'data-key': key }, value)]
    return h('span.pair', { class: classes({ differs: differing.has(key) }) }, content)
  })

  const nothing = node.store ? 'empty' : '–'
  return h('span.store', { 'data-store': node.name }, pairs.length > 0 ? pairs : nothing, node.store?.more && '…')
}
