// The logs as a grid: a row for each node, a column for each index.
/** @import { Entry } from '../model/events.js' */
/** @import { Node } from '../model/node.js' */
/** @import { Picture } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
import { actorOf } from '../model/explain.js'
import { clamp, range } from '../model/lists.js'
import { isDown, leaderOf, MAX_LOG } from '../model/node.js'
import { heldBack } from '../model/quorum.js'
import { classes, h } from './dom.js'
import { conflictsOf, progressView } from './marks.js'
import { signedName, spellRole, termClass } from './parts.js'
import { storeView } from './stores.js'

/** @typedef {ReturnType<typeof gridOf>} Grid */

/** @param {Picture} picture @param {number} length the least number of entries to leave room for */
function gridOf(picture, length) {
  const { nodes, act } = picture
  const actor = nodes.find(node => node.name === actorOf(act))
  const leader = actor?.role === 'leader' ? actor : leaderOf(nodes)

  const last = Math.max(length, ...nodes.map(node => node.last_index)) + 1 // one more for nextIndex
  const first = Math.max(1, last - MAX_LOG)
  const column = (/** @type {number} */ index) => clamp(index, first - 1, last) - first + 3

  return {
    picture,
    actor,
    leader,
    first,
    last,
    held: leader ? heldBack(leader) : [],
    conflicts: conflictsOf(picture, leader),
    /**
     * span returns the style of something that covers some indexes.
     * @param {number} from
     */
    span: (from, to = from) => `grid-column:${column(from)}/${column(to) + 1}`,
  }
}

/** @param {Player} player @param {Picture} picture */
export function logsView(player, picture, length = 0) {
  const grid = gridOf(picture, length)
  const { first, last, leader, actor } = grid
  const hasStore = picture.features.includes('store') && !player.compact
  const focus = clamp(leader?.repairs[0]?.next ?? (actor ?? leader)?.last_index ?? last, first, last)

  const head = h(
    'div.row.head',
    {},
    h('span.name', {}, 'index'),
    range(first, last).map(index =>
      h('span', { style: grid.span(index), class: classes({ focus: index === focus }) }, index),
    ),
    h('span.end', {}, h('span.commit', {}, 'commit'), hasStore && h('span.store', {}, 'store')),
  )

  const attributes = {
    class: classes({ wide: hasStore }),
    role: 'region',
    'aria-label': 'Logs',
    tabindex: 0,
    style: `--columns:${last - first + 1}`,
  }
  return [
    h(
      'div.logs',
      attributes,
      h(
        'div.grid',
        {},
        head,
        picture.nodes.map(node => rowView(player, grid, node, hasStore)),
      ),
    ),
    legendView(grid),
  ]
}

/** @param {Player} player @param {Grid} grid @param {Node} node @param {boolean} hasStore */
function rowView(player, grid, node, hasStore) {
  const { picture, first } = grid
  const role = `${spellRole(node, picture)}, term ${node.term}`

  return h(
    'div.row',
    { 'data-log': node.name, class: classes({ acts: node === grid.actor, dead: isDown(node) }) },
    h(
      'button.name',
      { onclick: () => player.select({ node: node.name }) },
      h('b', {}, signedName(node, picture.nodes)),
      h('small', {}, role),
    ),
    startView(grid, node),
    node.log.filter(entry => entry.index >= first).map(entry => entryView(grid, node, entry)),
    grid.conflicts
      .filter(c => c.name === node.name && c.index > node.last_index)
      .slice(0, 1)
      .map(({ index }) => h('span.missing', { style: grid.span(index) }, 'none')),
    node.commit_index >= first && h('span.hook', { style: grid.span(first, node.commit_index) }),
    progressView(grid, node),
    h(
      'span.end',
      {},
      h('b.commit', {}, isDown(node) ? '–' : node.commit_index),
      hasStore && storeView(node, picture.nodes),
    ),
  )
}

/**
 * startView stands for the entries that aren't drawn.
 * @param {Grid} grid
 * @param {Node} node
 */
function startView({ first, last, span }, node) {
  if (node.compacted >= first) {
    const text = node.compacted - first < 2 ? 'snap' : `snapshot up to ${node.snapshot_index}`
    return h('span.snapshot', { style: span(first, node.compacted) }, text)
  }

  const isUnseen = node.last_index > 0 && !node.log.some(entry => entry.index >= first)
  return isUnseen && h('span.unseen', { style: span(first, last) }, `the log ends at ${node.last_index}`)
}

/** @param {Grid} grid @param {Node} node @param {Entry} entry */
function entryView(grid, node, { index, term, text = '', config }) {
  const committed = index <= node.commit_index
  const retry = node.retries.includes(index)
  const held = grid.held.some(entry => entry.index === index && entry.term === term)
  const differs = grid.conflicts.some(c => c.name === node.name && c.index === index)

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
    h('span.text', {}, config ? phaseOf(config) : text),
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

/** @param {Grid} grid */
function legendView({ picture: { nodes }, leader }) {
  return h(
    'p.legend',
    {},
    leader &&
      leader.progress.length > 1 && [
        h('span', {}, h('b', {}, '● matchIndex'), `: ${leader.name} knows it’s equal up to here`),
        h('span', {}, h('b', {}, '▲ nextIndex'), ': its guess at the first missing entry'),
      ],
    nodes.some(node => node.commit_index > 0) && h('span', {}, h('i.hook'), 'knows it’s committed'),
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
  logs.scrollLeft = focus.offsetLeft - logs.clientWidth * 0.4
}
