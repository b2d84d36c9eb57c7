// The picture: a row for each node, with its role, term, log and store. Messages are arcs in the margin, and a partition
// is groups of rows. Its height doesn't depend on what happens, so that nothing around it moves.
/** @import { Message } from '../model/events.js' */
/** @import { Node } from '../model/node.js' */
/** @import { Poll } from '../model/quorum.js' */
/** @import { Scene } from '../model/scene.js' */
import { notableCalls } from '../model/calls.js'
import { nameOf } from '../model/events.js'
import { describeGroups, groupsOf } from '../model/groups.js'
import { byNumber, clamp } from '../model/lists.js'
import { lossesOf, marksOf } from '../model/marks.js'
import { pollsOf, verdictOf } from '../model/quorum.js'
import { divergedKeys, keysOf } from '../model/stores.js'
import { arcsView } from './arcs.js'
import { slotsView } from './cells.js'
import { columnsOf, widthOf } from './columns.js'
import { classes, h } from './dom.js'
import { indexesView } from './log.js'
import { termClass } from './parts.js'
import { clientView, rowView } from './row.js'

/**
 * @typedef {{node?: string, link?: string, partition?: boolean, message?: Message}} Selection at most one of these
 *
 * @typedef {object} Options
 * @property {number} width in pixels
 * @property {number} [height] that the rows try to fit into
 * @property {Selection} [selection]
 * @property {(selection: Selection) => void} [select]
 * @property {(line: string) => void} [run] gives each row a button that kills or restarts its node
 * @property {{width: number, view: (node: Node) => unknown}} [end] the caller's own content at the end of each row
 * @property {(node: Node) => unknown} [remark] the caller's own words below each log
 * @property {Node[]} [coming] the nodes of a story's other pictures, for which room is kept
 * @property {boolean} [showsProgress] shows matchIndex and nextIndex, as if the leader were selected
 * @property {boolean} [isPlain] leaves out logs and terms, which the reader hasn't met yet
 *
 * @typedef {ReturnType<typeof sheetOf>} Sheet
 */

// Sizes in pixels. A narrow picture has its majorities below the rows, and a wide one beside the logs.
const WIDE = { margin: 60, name: 82, poll: 148, store: 84, button: 62, words: 220, pitch: 60, wall: 28, foot: 22 }
const NARROW = { margin: 30, name: 62, poll: 0, store: 58, button: 46, words: 0, pitch: 46, wall: 16, foot: 48 }
export const WIDE_FROM = 560
const MAX_WIDTH = 1040
const MIN_PITCH = 26
const HEAD = 18
const CLIENT = 40
const KEY = 100

/** A row sits this far above the middle of its place, because words hang below it. */
const LIFT = 4

/** From this distance between two rows on, there's room for words below a log. */
const PITCH_WITH_WORDS = 33

/** @param {Scene} scene @param {Options} options */
export function rowsView(scene, options) {
  const sheet = sheetOf(scene, options)
  const { sizes, pitch, isNarrow, hasLogs, hasStores, columns } = sheet
  const style = Object.entries({
    ...sizes,
    pitch,
    width: sheet.width,
    height: sheet.height,
    end: options.end?.width ?? 0,
  })
    .map(([name, pixels]) => `--rows-${name}:${pixels}px`)
    .join(';')

  return h(
    'div.rows',
    {
      style,
      class: classes({ narrow: isNarrow, tight: pitch < PITCH_WITH_WORDS }),
      role: 'group',
      'aria-label': 'Nodes',
    },
    h('div', {}, groundsView(sheet)),
    h(
      'div.row.head',
      {},
      h('span.name', {}, hasLogs && 'log'),
      h('div.middle', {}, h('div.cells', {}, hasLogs ? indexesView(columns) : 'store')),
      hasLogs && hasStores && h('span.store', {}, 'store'),
      options.end && h('div.end'),
      options.run && h('span.switch'),
    ),
    h(
      'div',
      {},
      scene.nodes.map(node => rowView(sheet, node)),
    ),
    sheet.calls.length > 0 && clientView(sheet),
    arcsView(sheet),
    !isNarrow && besideView(sheet),
    h('div.foot', { style: `top:${sheet.foot}px` }, isNarrow && sheet.polls.map(pollView), legendView(sheet)),
  )
}

/**
 * sheetOf decides what is drawn, and where.
 * @param {Scene} scene
 * @param {Options} options
 */
function sheetOf(scene, options) {
  const { coming = [], run, end } = options
  const width = Math.min(options.width, MAX_WIDTH)
  const isNarrow = width < WIDE_FROM
  const hasLogs = scene.features.includes('log') && !options.isPlain
  const hasStores = scene.features.includes('store')
  const sizes = isNarrow ? NARROW : { ...WIDE, store: Math.max(WIDE.store, width / 8) }

  const marks = marksOf(scene)
  const losses = hasLogs ? lossesOf(scene) : []
  const gone = losses.map(loss => loss.entry)
  const pointed = [...gone, ...marks].map(({ index }) => index)

  const taken = (hasLogs && hasStores ? sizes.store : 0) + (run ? sizes.button : 0) + (end?.width ?? 0)
  const room = width - sizes.margin - sizes.name - sizes.poll - taken - 4
  const columns = columnsOf([...scene.nodes, ...coming], { pointed, gone, room })
  const words = options.remark ? room : sizes.words
  const logs = Math.min(room, Math.max(words, hasLogs ? widthOf(columns) : keysOf(scene.nodes).length * KEY))

  const calls = notableCalls(scene)
  const count = new Set([...scene.nodes, ...coming].map(node => node.name)).size
  const client = hasStores && !isNarrow ? CLIENT : 0 // in a narrow picture, it takes the place of the legend
  const rest = HEAD + sizes.wall + sizes.foot + (hasStores ? client || 16 : 0)
  const pitch = clamp(Math.floor(((options.height ?? Infinity) - rest) / count), MIN_PITCH, sizes.pitch)

  const { ys, walls, groups } = seatsOf(scene, pitch, sizes.wall)
  const bottom = HEAD + sizes.wall + scene.nodes.length * pitch
  if (calls.length > 0) ys.set('client', bottom + CLIENT / 2)

  return {
    ...{ scene, options, isNarrow, hasLogs, hasStores, marks, losses, calls, polls: pollsOf(scene) },
    ...{ sizes: { ...sizes, logs }, margin: sizes.margin, width, height: rest + count * pitch, pitch },
    ...{ columns, ys, walls, groups, bottom, foot: bottom + (calls.length > 0 ? CLIENT : 0) },
  }
}

/**
 * seatsOf returns the middle of each row, and of each wall between two groups. The walls share the room of one.
 * @param {Scene} scene
 * @param {number} pitch
 * @param {number} room
 */
function seatsOf(scene, pitch, room) {
  const groups = groupsOf(scene)
  const seated = groups.length > 0 ? groups : [scene.nodes.map(node => node.name)]
  const gap = room / Math.max(1, seated.length - 1)

  /** @type {Map<string, number>} */
  const ys = new Map()
  const walls = []
  let y = HEAD + (groups.length > 0 ? 0 : 2)
  for (const group of seated) {
    for (const [i, name] of group.entries()) ys.set(name, y + (i + 0.5) * pitch - LIFT)
    y += group.length * pitch + gap
    walls.push(y - gap / 2)
  }
  return { ys, walls: walls.slice(0, -1), groups }
}

/** @param {Sheet} sheet */
function groundsView({ groups, ys, walls, pitch, options: { select } }) {
  const grounds = groups.map(group => {
    const style = `top:${(ys.get(group[0]) ?? 0) - pitch / 2 + LIFT}px;height:${group.length * pitch}px`
    return h('div.group', { style, 'data-group': group.join() })
  })

  const label = { 'aria-label': `partition ${describeGroups(groups)}`, onclick: () => select?.({ partition: true }) }
  const name = select ? h('button.partition', label, 'partition') : h('b.partition', {}, 'partition')
  return [grounds, walls.map((y, i) => h('div.wall', { style: `top:${y}px` }, i === 0 && name))]
}

/**
 * besideView puts each majority next to the row of the node that counts it. Where two would overlap, one gives way.
 * @param {Sheet} sheet
 */
function besideView({ polls, ys, bottom }) {
  const yOf = (/** @type {Poll} */ poll) => ys.get(poll.node.name) ?? 0

  let end = HEAD
  const spaced = polls
    .toSorted((a, b) => yOf(a) - yOf(b))
    .map(poll => {
      const space = Math.max(0, yOf(poll) - 22 - end)
      end += space + (poll.tallies.length > 1 ? 128 : 44)
      return [h('div', { style: `height:${space}px` }), pollView(poll)]
    })
  return h('div.beside', { style: `top:${HEAD}px;height:${bottom - HEAD}px` }, spaced)
}

/** @param {Poll} poll */
function pollView({ node, what, tallies, objection }) {
  const isJoint = tallies.length > 1

  return tallies.map(tally => {
    const good = tally.reached && !objection
    const verdict = objection ? `${tally.yes.length} of ${tally.voters.length}, ${objection}` : verdictOf(tally)
    return h(
      'div.poll',
      { class: `${termClass(node.term)} ${classes({ joint: isJoint })}`, 'data-poll': node.name },
      isJoint && h('span.set', {}, h('b', {}, tally.name), ' ', spanOf(tally.voters)),
      slotsView({ ...tally, yes: tally.yes.toSorted((a, b) => Number(b === node.id) - Number(a === node.id)) }),
      h('span.what', {}, what),
      h('b.verdict', { class: classes({ good }) }, good && '✓ ', verdict),
    )
  })
}

/**
 * spanOf returns "n1 n3 n4", or "n1–n5" if none is missing.
 * @param {string[]} ids
 */
function spanOf(ids) {
  const names = ids.map(nameOf).sort(byNumber)
  const isRun = names.length > 2 && names.every((name, i) => name === `n${Number(names[0].slice(1)) + i}`)
  return isRun ? `${names[0]}–${names.at(-1)}` : names.join(' ')
}

/**
 * legendView explains the marks that are in the picture. What doesn't fit into its line is left out.
 * @param {Sheet} sheet
 */
function legendView({ scene, marks, losses, hasLogs }) {
  const { nodes, timers } = scene
  const logs = hasLogs ? nodes : []
  const items = [
    ['entry erased bad', 'committed, and lost', losses.some(loss => loss.wasCommitted)],
    ['entry', 'saved', logs.some(node => node.last_index > node.commit_index)],
    ['entry committed', 'known to be committed', logs.some(node => node.log[0]?.index <= node.commit_index)],
    ['entry compared', 'compared', hasLogs && marks.some(mark => mark.kind === 'compared')],
    ['entry broken', 'breaks a rule', hasLogs && marks.some(mark => mark.kind === 'broken')],
    ['entry retry', 'a retry, not applied again', logs.some(node => node.retries.length > 0)],
    [
      'wrong',
      'differs from the leader, and nothing will mend it',
      nodes.some(node => divergedKeys(scene, node).length > 0),
    ],
    ['ring', 'election timer', [...(timers?.values() ?? [])].some(Boolean)],
    ['none', 't1 is term 1', hasLogs],
  ]
  return h(
    'p.key',
    {},
    items.map(([kind, text, isThere]) => isThere && h('span', {}, h('i.t0', { class: kind }), text)),
  )
}
