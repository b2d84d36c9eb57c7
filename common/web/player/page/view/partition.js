// A partition: each group of nodes on a ground of its own, and a wall between them.
/** @import { Canvas } from './cluster.js' */
import { areApart, describeGroups } from '../model/groups.js'
import { h } from './dom.js'
import { along, middleOf, pathOf, styleOf } from './geometry.js'

const LABEL = { width: 62, height: 18 }

/**
 * partitionView returns what lies behind the nodes, and the label by which the partition is selected.
 * @param {Canvas} canvas
 */
export function partitionView({ player, groups, discs, room }) {
  if (groups.length === 0) return {}

  const ring = [...discs].filter(([name]) => name !== 'client')
  const grounds = groups.map(group => {
    // A thick line through the centres covers the discs.
    const members = ring.filter(([name]) => group.includes(name)).map(([, disc]) => disc)
    const outline = { d: `${pathOf(members)}Z`, 'stroke-width': 2 * members[0].r + 8 }
    return h('path.group', { ...outline, 'data-group': group.join() })
  })

  // The wall passes through each gap in the ring at which one group ends.
  const gaps = ring.flatMap(([a, from], i) => {
    const [b, to] = ring[(i + 1) % ring.length]
    return areApart(groups, a, b) ? along({ from, to }, 0.5) : []
  })
  const hub = middleOf(gaps)
  const walls = gaps.map(gap => ({ from: hub, to: along({ from: hub, to: gap }, 1.3) }))

  let box
  for (const wall of walls) box ??= room.claim(wall, 0.8, LABEL)
  box ??= room.claimNear(hub, LABEL)

  const label = {
    style: styleOf(box ?? { ...hub, ...LABEL }),
    'aria-label': `partition ${describeGroups(groups)}`,
    onclick: () => player.select({ partition: true }),
  }
  const d = walls.map(wall => pathOf([wall.from, wall.to])).join('')
  return {
    ground: h('svg', { 'aria-hidden': true }, grounds, h('path.wall', { d })),
    label: h('button.partition', label, 'partition'),
  }
}
