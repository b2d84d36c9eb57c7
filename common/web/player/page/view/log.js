// The cells in a node's row: its log, the entries that it has lost, and its store.
/** @import { Node } from '../model/node.js' */
/** @import { Column } from './columns.js' */
/** @import { Sheet } from './sheet.js' */
import { fieldsOf } from '../model/events.js'
import { entryAt } from '../model/node.js'
import { differingKeys, divergedKeys, keysOf, oddKeys, reports, savedPuts, valueOf } from '../model/stores.js'
import { entries } from '../model/words.js'
import { cellView } from './cells.js'
import { isInteresting, LOSS_GAP, widthOf, wordsOf } from './columns.js'
import { classes, h } from './dom.js'
import { textWidth } from './parts.js'

/** @param {{x: number, width: number}} column */
const styleOf = ({ x, width }) => `left:${x}px;width:${width - 4}px`

/** @param {Column[]} columns */
export const indexesView = columns =>
  columns.map(column => {
    const titled = column.x === 0 && column.width >= textWidth('log 1') + 8
    return h('span.index', { style: styleOf(column), class: classes({ titled }) }, column.isFold ? '' : column.first)
  })

/** @param {Sheet} sheet @param {Node} node */
export function logView(sheet, node) {
  const [compacted, kept] = [true, false].map(is => sheet.columns.filter(c => c.last <= node.compacted === is))
  return [
    compacted.length > 0 && snapshotView(sheet, node, widthOf(compacted)),
    kept.map(c => placeView(sheet, node, c)),
    lostEntryView(sheet, node),
  ]
}

/** @param {Sheet} sheet @param {Node} node @param {number} width */
function snapshotView({ scene }, node, width) {
  const labels = [`snapshot up to ${node.snapshot_index}`, 'snapshot', 'snap']
  const isNew = scene.frame?.turns.some(({ before }) => before.name === node.name && before.compacted < node.compacted)
  return h(
    'span.snapshot',
    { style: styleOf({ x: 0, width }), class: classes({ counted: isNew }), title: labels[0] },
    labels.find(label => textWidth(label) <= width - 8) ?? 'S',
  )
}

/**
 * placeView draws a node's cell in a column. A position past the end of the log is drawn only if it's highlighted.
 * @param {Sheet} sheet
 * @param {Node} node
 * @param {Column} column
 */
function placeView({ marks }, node, column) {
  const index = column.first
  const style = styleOf(column)
  const kind = marks.find(mark => mark.name === node.name && mark.index === index)?.kind ?? ''
  if (index > node.last_index) return kind && h('span.missing', { style, class: kind, title: `no entry ${index}` }, '–')

  const entry = entryAt(node, index)
  if (column.isFold || !entry) return h('span.fold', { style }, '…')

  const retry = node.retries.includes(index)
  const words = column.hasWords ? wordsOf(entry) : ''
  return cellView(entry, index <= node.commit_index, { words, style, marks: `${kind} ${classes({ retry })}` })
}

/** @param {Sheet} sheet */
const lossStyle = ({ columns, widths }) => styleOf({ x: widthOf(columns) + LOSS_GAP, width: widths.lost - LOSS_GAP })

/** @param {Sheet} sheet */
export function lossHeadView(sheet) {
  const title = sheet.losses.some(loss => loss.wasCommitted) ? 'missing' : 'erased'
  return sheet.losses.length > 0 && h('span', { style: lossStyle(sheet) }, title)
}

/**
 * lostEntryView draws the most important entry that a node has lost, at full size beside its log.
 * @param {Sheet} sheet
 * @param {Node} node
 */
function lostEntryView(sheet, node) {
  const own = sheet.losses.filter(loss => loss.name === node.name)
  const writes = own.filter(loss => isInteresting(loss.entry))
  const loss = writes.find(loss => loss.wasCommitted) ?? writes.at(0) ?? own.at(0)
  if (!loss) return undefined

  const marks = classes({ erased: true, bad: loss.wasCommitted })
  return cellView(loss.entry, false, { words: wordsOf(loss.entry), style: lossStyle(sheet), marks })
}

/**
 * lossesView returns a note about the entries that a node has lost.
 * @param {Sheet} sheet
 * @param {Node} node
 */
export function lossesView({ losses }, node) {
  const own = losses.filter(loss => loss.name === node.name)
  if (own.length === 0) return undefined

  const committed = own.filter(loss => loss.wasCommitted)
  const indexes = (committed.length > 0 ? committed : own).map(loss => loss.entry.index)
  const which = entries(Math.min(...indexes), Math.max(...indexes))
  if (committed.length === 0) return h('b', {}, `erased ${which}`)
  return h('b.bad', {}, `✗ ${committed[0].isErased ? 'erased' : 'missing'} committed ${which}`)
}

/** @param {Sheet['scene']} scene @param {Node} node @param {string} key */
function hasChanged({ frame }, node, key) {
  const earlier = frame?.turns.find(({ before }) => before.name === node.name)?.before
  return earlier && reports(earlier, key) && valueOf(earlier, key) !== valueOf(node, key)
}

/** A key and its value fit in a cell of the usual width if they have at most this many characters together. */
const SHORT_PAIR = 6

/** @param {Node} node */
const hasLongPair = node => node.store?.pairs?.some(({ key, value }) => key.length + value.length > SHORT_PAIR)

/**
 * storeView draws a node's store. If the keys might not all fit, its marked keys come first, followed by those that
 * change in this frame, the key that the client asked for and the keys on which the nodes disagree.
 * @param {Sheet} sheet
 * @param {Node} node
 */
export function storeView({ scene, options, hasLogs }, node) {
  const all = keysOf(scene.nodes)
  const call = scene.calls?.at(-1)
  const asked = all.filter(key => call && key === fieldsOf(call.request).key)
  const changed = all.filter(key => scene.nodes.some(other => hasChanged(scene, other, key)))
  const odd = oddKeys(scene, node)
  const notable = [...odd, ...changed, ...asked, ...differingKeys(scene.nodes)]
  const mightNotFit = hasLogs || all.length > 3 || (all.length > 1 && scene.nodes.some(hasLongPair))
  const keys = mightNotFit ? new Set([...notable, ...all]) : all

  const diverged = divergedKeys(scene, node)
  const staleValue = call?.missed && call.response?.from === node.name && fieldsOf(call.response).value

  const pairs = [...keys].flatMap(key => {
    const value = valueOf(node, key)
    const isAsked = asked.includes(key)
    const wrong = diverged.includes(key) || (isAsked && (value ?? '') === staleValue)
    const differs = !wrong && odd.includes(key) // a write that is under way may still fix it
    if (!reports(node, key) || (value === undefined && !wrong && !differs)) return []

    const fresh = hasChanged(scene, node, key)
    const content = value === undefined ? `no ${key}` : [`${key} = `, h('span', { 'data-key': key }, value)]
    return h('span.pair', { class: classes({ wrong, differs, fresh }) }, wrong && '✗ ', differs && '≠ ', content)
  })

  // The plain view hides the log, so show saved writes here instead.
  const saved = options.isPlain ? savedPuts(node) : []
  pairs.push(...saved.map(text => h('span.pair.saved', {}, text.replace(/^put (\S+) /, 'saved: $1 = '))))

  const nothing = node.store ? 'empty' : ''
  return h('span.store', { 'data-store': node.name }, pairs.length > 0 ? pairs : nothing, node.store?.more && '…')
}
