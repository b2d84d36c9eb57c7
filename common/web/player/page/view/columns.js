// Lays out the log columns: which indexes get a column, how wide each column is, and whether its entries are labeled.
/** @import { Entry } from '../model/events.js' */
/** @import { Node } from '../model/node.js' */
import { nameOf } from '../model/events.js'
import { clamp, range } from '../model/lists.js'
import { replacedIn } from '../model/node.js'
import { count, shorten, tagOf } from '../model/words.js'
import { textWidth } from './parts.js'

/**
 * A Column shows either a single index or a fold, which is a collapsed range of indexes.
 * @typedef {{first: number, last: number, x: number, width: number, isFold: boolean, hasWords: boolean}} Column
 */

/** When space is tight, a log of up to this length drops its labels to show every entry. A longer log is folded. */
const SHORT_LOG = 12
const MAX_COLUMNS = 40

/** The width of a cell's borders and padding, plus the gap to the next cell. */
const CELL_PADDING = 11
const FOLD = 22

/** The maximum extra width that a column gets when there is room to spare. */
const MAX_SPARE = 26

/**
 * wordsOf returns a short label for an entry's contents.
 * @param {Entry} entry
 */
export function wordsOf({ text = '', config }) {
  const short = text.replace(/^put (\S+) /, '$1=').replace(/^append (\S+) /, '$1+=')
  if (!config) return shorten(short.length > 14 ? short.replace(/^(cas \S+) .*/, '$1') : short, 14)

  const { voters = [], next, joint } = config
  if (joint) return 'joint'
  if (!next) return count(voters.length, 'voter')

  const label = replacedIn(config).length > 0 ? tagOf : nameOf
  const added = next.filter(id => !voters.includes(id)).map(id => `+${label(id)}`)
  const removed = voters.filter(id => !next.includes(id)).map(id => `−${label(id)}`)
  return shorten([...added, ...removed].join(' '), 16)
}

/**
 * isInteresting returns false for no-ops, session registrations and entries whose contents are unknown.
 * @param {Entry} entry
 */
export const isInteresting = ({ text = '' }) => !['', 'no-op', 'register'].includes(text)

/**
 * columnsOf fits the logs into the available width, adding columns and labels in priority order until space runs out.
 * @param {Node[]} nodes
 * @param {object} more
 * @param {number[]} more.pointed the indexes that the frame is about
 * @param {number} more.configIndex the index of the latest configuration in the frame
 * @param {number} more.room
 */
export function columnsOf(nodes, { pointed, configIndex, room }) {
  const last = Math.max(1, ...pointed, ...nodes.map(node => node.last_index))
  const entries = Map.groupBy(
    nodes.flatMap(node => node.log),
    entry => entry.index,
  )

  const newest = range(Math.max(1, last - MAX_COLUMNS), last).reverse()
  const ends = [...pointed, last, ...nodes.flatMap(node => [node.last_index, node.compacted])].filter(Boolean)
  // A joint configuration explains the two tallies, unless a later configuration has replaced it.
  const joint = nodes.filter(node => node.joint && node.config_index >= configIndex).map(node => node.config_index)
  const interesting = [...new Set([...joint, ...pointed, ...newest])].filter(index =>
    entries.get(index)?.some(isInteresting),
  )

  // Each wish asks for some indexes to be shown, with or without labels.
  const bare = (/** @type {number} */ index) => ({ indexes: [index], hasWords: false })
  const worded = (/** @type {number} */ index) => ({ indexes: [index], hasWords: true })
  const wishes = [
    ...ends.map(bare),
    ...interesting.slice(0, 2).map(worded),
    ...newest.map(index => (last > SHORT_LOG && interesting.includes(index) ? worded(index) : bare(index))),
    ...interesting.map(worded),
    { indexes: newest, hasWords: true },
  ]

  /** @type {Map<number, {width: number, hasWords: boolean}>} */
  let granted = new Map()
  for (const { indexes, hasWords } of wishes) {
    const more = new Map(granted)
    for (const index of indexes.filter(index => !granted.get(index)?.hasWords)) {
      more.set(index, { hasWords, width: needOf(index, entries.get(index) ?? [], hasWords) })
    }
    if (granted.size > 0 && widthOf(arrange(more, last)) > room) break
    granted = more
  }

  const tight = arrange(granted, last)
  return arrange(granted, last, clamp(Math.floor((room - widthOf(tight)) / tight.length), 0, MAX_SPARE))
}

/** @param {number} index @param {Entry[]} entries @param {boolean} hasWords */
function needOf(index, entries, hasWords) {
  const labels = new Set(entries.map(entry => `t${entry.term}${hasWords ? ` ${wordsOf(entry)}` : ''}`))
  return CELL_PADDING + Math.max(...['t1', `${index}`, ...labels].map(label => textWidth(label, 'bold 12px')))
}

/** The gap between the logs and the column of lost entries. */
export const LOSS_GAP = 8

/**
 * lossWidth returns the width of the column that shows lost entries beside the logs.
 * @param {Entry[]} entries
 */
export const lossWidth = entries =>
  entries.length > 0 ? LOSS_GAP + Math.max(needOf(0, entries, true), textWidth('missing')) + CELL_PADDING : 0

/** @param {Column[]} columns */
export const widthOf = columns => columns.reduce((sum, column) => sum + column.width, 0)

/**
 * arrange positions the columns from left to right, inserting a fold for each run of hidden indexes.
 * @param {Map<number, {width: number, hasWords: boolean}>} granted
 * @param {number} last
 */
function arrange(granted, last, spare = 0) {
  /** @type {Column[]} */
  const columns = []
  for (let first = 1, x = 0; first <= last;) {
    const { width, hasWords } = granted.get(first) ?? { width: FOLD, hasWords: false }
    const isFold = !granted.has(first)
    const next = isFold ? Math.min(last + 1, ...[...granted.keys()].filter(index => index > first)) : first + 1

    columns.push({ first, last: next - 1, x, width: width + spare, isFold, hasWords })
    first = next
    x += width + spare
  }
  return columns
}
