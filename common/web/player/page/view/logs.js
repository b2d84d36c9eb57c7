// The logs as a grid: a row for each node, a column for each index.
/** @import { Entry } from '../model/events.js' */
/** @import { Node } from '../model/node.js' */
/** @import { Picture } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
/** @import { Size } from './dom.js' */
import { actorOf } from '../model/explain.js'
import { byNumber, clamp, range } from '../model/lists.js'
import { isDown, MAX_LOG } from '../model/node.js'
import { heldBack } from '../model/quorum.js'
import { abridger, columnsOf, fitting } from './columns.js'
import { classes, h } from './dom.js'
import { conflictsOf, markedNodes, markingLeader, progressView } from './marks.js'
import { signedName, spellRole, termClass, textWidth } from './parts.js'
import { storeView } from './stores.js'

/** @typedef {ReturnType<typeof gridOf>} Grid */

/** What an entry needs besides its words: margins, borders, and the gap after its term. */
const ENTRY_FRAME = 11

/**
 * logsView leaves the grid to gridView, which needs its width.
 * @param {Player} player
 * @param {Picture} picture
 */
export function logsView(player, picture) {
  return [h('div.logs', { role: 'region', 'aria-label': 'Logs', tabindex: 0 }), legendView(player, picture)]
}

/**
 * lastIndexOf leaves room for the entries to come in a figure, so that its columns stay.
 * @param {Player} player
 * @param {Picture} picture
 */
function lastIndexOf({ compact, recording }, { nodes }) {
  const toCome = compact ? recording.timeline.captionEnds().flatMap(frame => frame.nodes) : []
  const all = [...nodes, ...toCome.filter(node => node.last_index < MAX_LOG)]
  return Math.max(1, ...all.map(node => node.last_index))
}

/** @param {Player} player @param {Picture} picture @param {number} width */
function gridOf(player, picture, width) {
  const { nodes, act } = picture
  const leader = markingLeader(player, picture)

  const last = lastIndexOf(player, picture)
  const first = Math.max(1, last - MAX_LOG + 1)
  const column = (/** @type {number} */ index) => clamp(index, first - 1, last + 1) - first + 2
  const longest = [`${last}`, ...nodes.map(node => `t${node.last_term}`)].sort(byNumber).at(-1) ?? ''
  const columns = columnsOf(width, { count: last - first + 1, longest, compact: player.compact })

  const commands = nodes.flatMap(node => node.log.flatMap(({ index, text = '' }) => (index >= first ? text : [])))
  const termWidth = Math.max(...nodes.map(node => textWidth(`t${node.last_term}`, 'bold 12px')))

  return {
    picture,
    actor: nodes.find(node => node.name === actorOf(act)),
    leader,
    first,
    last,
    columns,
    abridge: abridger(commands, columns.cell - termWidth - ENTRY_FRAME),
    held: leader ? heldBack(leader) : [],
    conflicts: conflictsOf(picture, leader),
    marked: markedNodes(player, picture),
    /**
     * span returns the style of something that covers some indexes. The name's column stands for all before the first.
     * @param {number} from
     */
    span: (from, to = from) => `grid-column:${column(from)}/${column(to) + 1}`,
  }
}

/** @param {Player} player @param {Picture} picture @param {Size} size */
export function gridView(player, picture, { width }) {
  const grid = gridOf(player, picture, width)
  const { first, last, leader, actor } = grid
  const { name, cell, end, hasCommit, hasStore } = grid.columns
  const focus = clamp(leader?.repairs[0]?.next ?? (actor ?? leader)?.last_index ?? last, first, last)

  const head = h(
    'div.row.head',
    {},
    h('span.name', {}, 'index'),
    range(first, last).map(index =>
      h('span.index', { style: grid.span(index), class: classes({ focus: index === focus }) }, index),
    ),
    h('span.end', {}, hasCommit && h('span.commit', {}, 'commit'), hasStore && h('span.store', {}, 'store')),
  )

  return h(
    'div.grid',
    { style: `--name:${name}px;--cell:${cell}px;--end:${end}px;--columns:${last - first + 1}` },
    head,
    picture.nodes.map(node => rowView(player, grid, node)),
  )
}

/** @param {Player} player @param {Grid} grid @param {Node} node */
function rowView(player, grid, node) {
  const { picture, first, columns } = grid

  return h(
    'div.row',
    { 'data-log': node.name, class: classes({ acts: node === grid.actor, dead: isDown(node) }) },
    h(
      'button.name',
      { onclick: () => player.select({ node: node.name }) },
      h('b', {}, signedName(node, picture.nodes)),
      columns.hasRoles && h('small', {}, `${spellRole(node, picture)}, term ${node.term}`),
    ),
    startView(grid, node),
    node.log.filter(entry => entry.index >= first).map(entry => entryView(grid, node, entry)),
    grid.conflicts
      .filter(c => c.name === node.name && c.index > node.last_index)
      .slice(0, 1)
      .map(({ index }) => h('span.missing', { style: grid.span(index) }, fitting(['none', '–'], columns.cell - 6))),
    node.commit_index >= first && h('span.hook', { style: grid.span(first, node.commit_index) }),
    grid.marked.includes(node) && progressView(grid, node),
    h(
      'span.end',
      {},
      columns.hasCommit && h('b.commit', {}, isDown(node) ? '–' : node.commit_index),
      columns.hasStore && storeView(node, picture.nodes),
    ),
  )
}

/**
 * startView stands for the entries that aren't drawn.
 * @param {Grid} grid
 * @param {Node} node
 */
function startView({ first, last, span, columns }, node) {
  if (node.compacted >= first) {
    const cells = columns.scrolls ? 1 : node.compacted - first + 1 // all but its last may be out of view
    const labels = [`snapshot up to ${node.snapshot_index}`, 'snapshot', 'snap', 'S']
    const attributes = { style: span(first, node.compacted), title: labels[0] }
    return h('span.snapshot', attributes, fitting(labels, cells * columns.cell - 7))
  }

  const isUnseen = node.last_index > 0 && !node.log.some(entry => entry.index >= first)
  if (!isUnseen) return undefined
  return h('span.unseen', { style: span(first, last) }, h('span', {}, `the log ends at ${node.last_index}`))
}

/** @param {Grid} grid @param {Node} node @param {Entry} entry */
function entryView(grid, node, { index, term, text = '', config }) {
  const committed = index <= node.commit_index
  const retry = node.retries.includes(index)
  const held = grid.held.some(entry => entry.index === index && entry.term === term)
  const differs = grid.conflicts.some(c => c.name === node.name && c.index === index)

  const words = grid.abridge(config ? phaseOf(config) : text)

  const attributes = {
    class: `${termClass(term)} ${classes({ committed, retry, held, config })}`,
    style: grid.span(index),
    'data-index': index,
    'data-term': term,
    title: `${text} (index ${index}, term ${term}${committed ? ', committed' : ''})`,
  }
  return h(
    'span.entry',
    attributes,
    h('b', {}, `t${term}`),
    words && h('span.text', {}, words),
    differs && h('i.badge', {}, '≠'),
    retry && h('i.badge', {}, '↻'),
  )
}

/** @param {import('../model/events.js').Config} config */
function phaseOf({ joint, next }) {
  if (joint) return 'joint'
  return next ? 'change' : 'voters'
}

/**
 * configsLegend names the members in the logs' configurations, for which an entry has no room.
 * @param {Picture} picture
 */
export function configsLegend({ nodes }) {
  const entries = nodes.flatMap(node => node.log)
  const labels = new Map(
    entries.flatMap(({ config, text, index }) => (config ? [[text, `${phaseOf(config)} at ${index}`]] : [])),
  )
  if (labels.size === 0) return undefined

  return h(
    'p.legend.configs',
    {},
    [...labels].map(([text, label]) => h('span', {}, h('b', {}, label), `: ${text}`)),
  )
}

/** @param {Player} player @param {Picture} picture */
function legendView(player, picture) {
  const leader = markingLeader(player, picture)
  return h(
    'p.legend',
    {},
    markedNodes(player, picture).length > 0
      ? [
          h('span', {}, h('b', {}, '● matchIndex'), `: ${leader?.name} knows it’s equal up to here`),
          h('span', {}, h('b', {}, '▲ nextIndex'), ': its guess at the first missing entry'),
        ]
      : picture.nodes.some(node => node.commit_index > 0) && h('span', {}, h('i.hook'), 'knows it’s committed'),
  )
}

/** @type {WeakMap<Element, string>} */
const scrolledTo = new WeakMap()

/**
 * scrollLogs brings the index of the step into view. While that stays, the reader may scroll.
 * @param {Element} root
 */
export function scrollLogs(root) {
  const logs = root.querySelector('.logs')
  const focus = logs?.querySelector('.focus')
  if (!logs || !(focus instanceof HTMLElement)) return

  const target = `${focus.textContent} ${logs.scrollWidth}`
  if (scrolledTo.get(logs) === target) return

  scrolledTo.set(logs, target)
  logs.scrollLeft = focus.offsetLeft - logs.clientWidth * 0.4 // the style snaps it to a whole column
}
