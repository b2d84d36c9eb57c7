// Decides what the live view contains and where it goes. All sizes are in pixels.
/** @import { Scene } from '../model/scene.js' */
/** @import { Options } from './rows.js' */
import { notableCalls } from '../model/calls.js'
import { groupsOf } from '../model/groups.js'
import { clamp } from '../model/lists.js'
import { lossesOf, marksOf } from '../model/marks.js'
import { pollsOf } from '../model/quorum.js'
import { keysOf } from '../model/stores.js'
import { columnsOf, lossWidth, widthOf } from './columns.js'

/**
 * @typedef {ReturnType<typeof contentOf>} Content
 * @typedef {Content & ReturnType<typeof across> & ReturnType<typeof down>} Sheet
 */

/** The minimum width at which tallies are drawn beside the logs instead of below the rows. */
export const WIDE_FROM = 560
const MAX_WIDTH = 1040

const WIDTHS = {
  wide: { margin: 56, name: 82, words: 320, poll: 164, store: 84, button: 62 },
  narrow: { margin: 28, name: 62, words: Infinity, poll: 0, store: 58, button: 46 },
}
const GUTTER = 10 // for the client's messages, to the left of all others
const VOTES = 16 // the extra width of a tally of votes, which has the longest label
const KEY = 100 // the width per key when the store is shown in place of the log

// In a narrow view, the foot has room for two tallies, or for one and the legend.
const HEIGHTS = { wide: { pitch: 60, wall: 28, foot: 22 }, narrow: { pitch: 46, wall: 16, foot: 48 } }
const HEAD = 18
const CLIENT = 40
const PADDING = 2 // above and below each group
const MIN_PITCH = 26

/** A row is raised this far above center to make room for the note below it. */
const LIFT = 4

/** @param {Scene} scene @param {Options} options @returns {Sheet} */
export function sheetOf(scene, options) {
  const content = contentOf(scene, options)
  return { ...content, ...across(content), ...down(content) }
}

/** @param {Scene} scene @param {Options} options */
function contentOf(scene, options) {
  const hasLogs = scene.features.includes('log') && !options.isPlain
  const calls = notableCalls(scene)
  return {
    scene,
    options,
    hasLogs,
    hasStores: scene.features.includes('store'),
    isNarrow: options.width < WIDE_FROM,
    everyNode: [...scene.nodes, ...(options.coming ?? [])],
    groups: groupsOf(scene),
    marks: hasLogs ? marksOf(scene) : [],
    losses: hasLogs ? lossesOf(scene) : [],
    polls: pollsOf(scene),
    calls,
    hasClient:
      calls.length > 0 ||
      Boolean(scene.frame?.error) ||
      scene.flights.some(({ message, quiet }) => !quiet && message.from === 'client'),
  }
}

/**
 * across computes the horizontal layout. The logs get the width that is left over from the rest of the row.
 * @param {Content} content
 */
function across({ scene, options, hasLogs, hasStores, isNarrow, everyNode, marks, losses }) {
  const usual = isNarrow ? WIDTHS.narrow : WIDTHS.wide
  const { name } = usual
  const poll = usual.poll + (!isNarrow && scene.features.includes('elections') ? VOTES : 0)
  const gutter = hasStores ? GUTTER : 0
  const margin = usual.margin + gutter
  const width = Math.min(options.width, MAX_WIDTH)
  const store = hasLogs && hasStores ? Math.max(usual.store, width / 8) : 0
  const button = options.run ? usual.button : 0
  const end = options.end?.width ?? 0
  const room = width - margin - name - poll - store - end - button - 4

  const pointed = [...losses.map(loss => loss.entry), ...marks].map(({ index }) => index)
  const lost = lossWidth(losses.map(loss => loss.entry))
  const configIndex = Math.max(...scene.nodes.map(node => node.config_index))
  const columns = columnsOf(everyNode, { pointed, configIndex, room: room - lost })

  const cells = hasLogs ? widthOf(columns) + lost : keysOf(scene.nodes).length * KEY
  const logs = options.remark ? room : Math.min(room, Math.max(usual.words, cells))
  return { columns, widths: { width, margin, gutter, name, logs, lost, poll, store, end, button } }
}

/**
 * down computes the vertical layout, including the center of each row and of each wall between groups. It reserves room
 * for one wall and the client's row even while they aren't shown. Multiple walls share the same room.
 * @param {Content} content
 */
function down({ scene, options, hasStores, isNarrow, everyNode, groups, hasClient }) {
  const usual = isNarrow ? HEIGHTS.narrow : HEIGHTS.wide
  const count = new Set(everyNode.map(node => node.name)).size || 1
  const secondMajority = isNarrow && everyNode.some(node => node.joint) ? usual.foot / 2 : 0
  const rest = HEAD + 2 * PADDING + usual.wall + (hasStores ? CLIENT : 0) + usual.foot + secondMajority
  const pitch = clamp(Math.floor(((options.height ?? Infinity) - rest) / count), MIN_PITCH, usual.pitch)

  const seated = groups.length > 0 ? groups : [scene.nodes.map(node => node.name)]
  const gap = usual.wall / Math.max(1, seated.length - 1)

  /** @type {Map<string, number>} */
  const ys = new Map()
  const grounds = []
  let y = HEAD + PADDING
  for (const group of seated) {
    group.forEach((name, i) => ys.set(name, y + (i + 0.5) * pitch - LIFT))
    grounds.push({ group, top: y - PADDING, height: group.length * pitch + 2 * PADDING })
    y += group.length * pitch + gap
  }
  const walls = grounds.slice(1).map(({ top }) => top + PADDING - gap / 2)

  const bottom = HEAD + 2 * PADDING + usual.wall + scene.nodes.length * pitch
  if (hasClient) ys.set('client', bottom + CLIENT / 2)
  const foot = bottom + (hasClient ? CLIENT : 0)
  return { ys, grounds, walls, pitch, top: HEAD, bottom, foot, height: rest + count * pitch }
}
