// The live view, which has a row for each node's role, term, log and store. Messages appear as arcs in the margin, and
// a partition splits the rows into groups. The height stays the same between frames, so the page doesn't shift.
/** @import { Message } from '../model/events.js' */
/** @import { Node } from '../model/node.js' */
/** @import { Scene } from '../model/scene.js' */
/** @import { Sheet } from './sheet.js' */
import { describeGroups } from '../model/groups.js'
import { divergedKeys, oddKeys } from '../model/stores.js'
import { arcsView } from './arcs.js'
import { classes, h } from './dom.js'
import { indexesView, lossHeadView } from './log.js'
import { termClass } from './parts.js'
import { besideView, pollView } from './polls.js'
import { clientView, rowView } from './row.js'
import { sheetOf } from './sheet.js'

/**
 * @typedef {{node?: string, link?: string, partition?: boolean, message?: Message}} Selection at most one of these
 *
 * @typedef {object} Options
 * @property {number} width in pixels
 * @property {number} [height] the height that the rows try to fit into
 * @property {Selection} [selection]
 * @property {(selection: Selection) => void} [select]
 * @property {(line: string) => void} [run] gives each row a button that kills or restarts its node
 * @property {{width: number, view: (node: Node) => unknown}} [end] the caller's own content at the end of each row
 * @property {(node: Node) => unknown} [remark] the caller's own words below each log
 * @property {Node[]} [coming] the nodes in a figure's other frames, for which we reserve room
 * @property {boolean} [showsProgress] shows matchIndex and nextIndex, as if the leader were selected
 * @property {boolean} [isPlain] leaves out logs and terms, which the reader hasn't met yet
 */

/** The minimum row spacing, in pixels, that leaves room for a note below each log. */
const PITCH_WITH_WORDS = 33

/** @param {Scene} scene @param {Options} options */
export function rowsView(scene, options) {
  const sheet = sheetOf(scene, options)
  const { widths, height, pitch, isNarrow } = sheet
  const sizes = Object.entries({ ...widths, height, pitch }).map(([name, pixels]) => `--rows-${name}:${pixels}px`)
  const rows = scene.nodes.map(node => rowView(sheet, node))

  return h(
    'div.rows',
    { style: sizes.join(';'), class: classes({ narrow: isNarrow, tight: pitch < PITCH_WITH_WORDS }) },
    h('div', {}, sheet.groups.length > 0 && partitionView(sheet)),
    headView(sheet),
    h('div', { role: 'group', 'aria-label': 'Nodes', translate: 'no' }, rows),
    sheet.hasClient && clientView(sheet),
    arcsView(sheet),
    !isNarrow && besideView(sheet),
    h('div.foot', { style: `top:${sheet.foot}px` }, isNarrow && sheet.polls.map(pollView), legendView(sheet)),
  )
}

/** @param {Sheet} sheet */
function headView(sheet) {
  const { hasLogs, hasStores, columns, options } = sheet
  return h(
    'div.row.head',
    {},
    h('span.name', {}, hasLogs && 'term'),
    h('div.middle', {}, h('div.cells', {}, hasLogs ? [indexesView(columns), lossHeadView(sheet)] : 'store')),
    hasLogs && hasStores && h('span.store', {}, 'store'),
    options.end && h('div.end'),
    options.run && h('span.switch'),
  )
}

/** @param {Sheet} sheet */
function partitionView({ groups, grounds, walls, options: { select } }) {
  const label = { 'aria-label': `partition ${describeGroups(groups)}`, onclick: () => select?.({ partition: true }) }
  const name = select ? h('button.partition', label, 'partition') : h('b.partition', {}, 'partition')

  return [
    grounds.map(({ group, top, height }) =>
      h('div.group', { style: `top:${top}px;height:${height}px`, 'data-group': group.join() }),
    ),
    walls.map((y, i) => h('div.wall', { style: `top:${y}px` }, i === 0 && name)),
  ]
}

/**
 * legendView explains the symbols that are currently visible. Items that don't fit on one line are hidden.
 * @param {Sheet} sheet
 */
function legendView({ scene, marks, losses, hasLogs }) {
  const { nodes, timers } = scene
  const logs = hasLogs ? nodes : []
  const colour = termClass(Math.max(0, ...logs.map(node => node.last_term)))
  const repeats = marks.some(mark => mark.kind === 'repeated') // the same outline can't mean two things
  const items = [
    ['entry erased bad', 'committed, but missing here', losses.some(loss => loss.wasCommitted)],
    ['entry', 'saved', logs.some(node => node.last_index > node.commit_index)],
    ['entry committed', 'known to be committed', logs.some(node => node.log[0]?.index <= node.commit_index)],
    ['entry compared', 'compared', marks.some(mark => mark.kind === 'compared')],
    ['entry repeated', 'the same request', repeats],
    ['entry counted', 'being counted', marks.some(mark => mark.kind === 'counted') && !repeats],
    ['entry broken', 'breaks a rule', marks.some(mark => mark.kind === 'broken')],
    ['entry retry', 'a retry, not applied again', logs.some(node => node.retries.length > 0)],
    ['wrong', 'diverged, and won’t be repaired', nodes.some(node => divergedKeys(scene, node).length > 0)],
    [
      'differs',
      'differs from other nodes',
      nodes.some(node => oddKeys(scene, node).length > divergedKeys(scene, node).length),
    ],
    ['ring', 'election timer', [...(timers?.values() ?? [])].some(Boolean)],
    ['none', 't1 means term 1', hasLogs],
  ]
  return h(
    'p.legend',
    {},
    items.map(([kind, text, isThere]) => isThere && h('span', {}, h('i', { class: `${kind} ${colour}` }), text)),
  )
}
