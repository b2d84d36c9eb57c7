// The links between the nodes. Each can be clicked, but is drawn only if it's faulty or selected. The cuts that
// make up a partition are drawn as its groups instead.
/** @import { Canvas } from './cluster.js' */
/** @import { Line } from './geometry.js' */
import { linkOf } from '../model/events.js'
import { areApart, describeFaults } from '../model/groups.js'
import { classes, h } from './dom.js'
import { arrowhead } from './flights.js'
import { pathOf, way } from './geometry.js'
import { textWidth } from './parts.js'

/** @param {Canvas} canvas */
export function linksView(canvas) {
  const ends = [...canvas.discs]
  return ends.flatMap(([from, a]) => ends.map(([to, b]) => from !== to && linkView(canvas, { from, to }, way(a, b))))
}

/** @param {Canvas} canvas @param {{from: string, to: string}} ends @param {Line} line */
function linkView({ player, picture, groups, room }, { from, to }, line) {
  const link = linkOf({ from, to })
  const selected = player.selection.link === link
  const faults = describeFaults(picture.faults, link)

  // The same fault in both directions is one line without a head.
  const mutual = faults === describeFaults(picture.faults, linkOf({ from: to, to: from }))
  const faulty = faults !== '' && (!mutual || from < to) && !areApart(groups, from, to)
  const box = faulty && room.claim(line, 0.5, { width: textWidth(faults), height: 16 })

  const attributes = {
    class: classes({ faulty, selected }),
    'data-link': link,
    role: 'img',
    'aria-hidden': !faults,
    'aria-label': `${from} to ${to}: ${faults}`,
    onclick: () => player.select({ link }),
  }
  const d = pathOf([line.from, line.to])
  return h(
    'g.link',
    attributes,
    h('path.hit', { d }),
    h('path', { d }),
    (selected || !mutual) && arrowhead(line),
    box && h('text', { x: box.x, y: box.y + 4 }, faults),
  )
}
