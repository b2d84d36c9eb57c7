// A partition: an outline around each group of nodes, and one label between them.
/** @import { Canvas } from './cluster.js' */
import { areApart, describeGroups } from '../model/groups.js'
import { h } from './dom.js'
import { pathOf, styleOf } from './geometry.js'

const LABEL = { width: 62, height: 18 }

/** @param {Canvas} canvas */
export function groupsView({ groups, discs }) {
  const outlines = groups.map(group => {
    const members = [...discs].filter(([name]) => group.includes(name)).map(([, disc]) => disc)

    // A thick line through the centres covers the discs. A thinner one on top of it leaves only its edge.
    const d = `${pathOf(members)}Z`
    const width = 2 * members[0].r + 8
    return h(
      'g.group',
      { 'data-group': group.join() },
      h('path.edge', { d, 'stroke-width': width }),
      h('path', { d, 'stroke-width': width - 3 }),
    )
  })
  return h('svg', { 'aria-hidden': true }, outlines)
}

/**
 * partitionLabel goes between two neighbours on the ring, because the messages need the middle.
 * @param {Canvas} canvas
 */
export function partitionLabel({ player, groups, discs, room }) {
  if (groups.length === 0) return undefined

  const ring = [...discs].filter(([name]) => name !== 'client')
  const gaps = ring.flatMap(([a, from], i) => {
    const [b, to] = ring[(i + 1) % ring.length]
    return areApart(groups, a, b) ? [{ from, to }] : []
  })
  const widest = gaps.reduce((a, b) => (Math.abs(b.to.x - b.from.x) > Math.abs(a.to.x - a.from.x) ? b : a))
  const box = room.claim(widest, 0.5, LABEL)

  const attributes = {
    'aria-label': `partition ${describeGroups(groups)}`,
    onclick: () => player.select({ partition: true }),
  }
  return box && h('button.partition', { ...attributes, style: styleOf(box) }, 'partition')
}
