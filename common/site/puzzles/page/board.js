// The nodes: a row for each, with its memory beside its disk, its log and its moves.
/** @import { Game } from './game.js' */
/** @import { Knowledge, Move, Node } from './outcome.js' */
import { range } from '../../../web/player/page/model/lists.js'
import { classes, h } from '../../../web/player/page/view/dom.js'
import { termClass } from '../../../web/player/page/view/parts.js'
import { lastBoard, verbOf } from './outcome.js'
import { votersOf } from './words.js'

/** @type {Record<string, string>} */
const LABELS = { timeout: 'Time out', restart: 'Restart', heartbeat: 'Heartbeat', write: 'Write', change: 'Change to' }

/** @param {Game} game */
export function boardView(game) {
  const { nodes } = lastBoard(game.shown)
  const length = Math.max(...nodes.map(node => node.memory.last_index))
  const indexes = range(1, length).map(index => h('i', {}, index))
  const isReplay = game.replayed !== undefined

  return [
    h('div.network', { 'aria-hidden': true, class: classes({ solved: game.outcome.replay }) }),
    h(
      'section.card.nodes',
      { 'aria-label': 'Nodes', style: `--length: ${Math.max(length, 1)}` },
      h(
        'div.row.heading',
        {},
        h('b', { class: classes({ good: isReplay }) }, isReplay ? '✓ correct code' : 'node'),
        h('span.index', {}, length > 0 && 'entry'),
        h('span.log', { 'aria-hidden': true }, h('span.cells', {}, length > 0 ? indexes : 'log')),
      ),
      nodes.map(node => rowView(game, node)),
    ),
    length > 0 &&
      h(
        'p.legend',
        {},
        h('span', {}, 't1 is term 1'),
        h('span', {}, '2@1 is entry 2, of term 1'),
        h('span', {}, h('i.known'), 'the node knows that it’s committed'),
      ),
  ]
}

/** @param {Game} game @param {Node} node */
function rowView(game, { memory, disk }) {
  const name = memory.node
  const { move, board } = game.shown[game.shown.length - 1]
  const moves = game.outcome.replay ? [] : (board.moves ?? []).filter(m => m.node === name && !m.message)
  const acts = move.node === name && verbOf(move) !== 'drop'
  const selected = game.selected === name
  const hasConfig = memory.log?.some(entry => entry.config)
  const voters = hasConfig && h('small.voters', {}, `voters ${votersOf(memory)}`)

  return h(
    'div.row',
    { class: classes({ acts, selected }), 'data-node': name },
    h('span.who', {}, h('b', {}, memory.role === 'leader' ? `★ ${name}` : name), ' ', memory.role, voters),
    h('button.select', {
      'aria-label': `Memory, disk and all moves of ${name}`,
      'aria-expanded': selected,
      onclick: () => (game.selected = selected ? '' : name),
    }),
    h('span.term', {}, `term ${memory.term}`),
    logView(memory),
    h('dl', {}, hardState('memory', memory, false), hardState('disk', disk, disk.voted_for !== memory.voted_for)),
    h(
      'span.actions',
      {},
      moves.map(m => moveButton(game, m)),
    ),
  )
}

/** @param {string} place @param {Knowledge} knowledge @param {boolean} differs */
function hardState(place, { term, voted_for }, differs) {
  const vote = voted_for ? `voted for ${voted_for}` : 'no vote'
  return [h('dt', {}, place), h('dd', {}, `term ${term}, `, differs ? h('b.bad', {}, vote) : vote)]
}

/** @param {Knowledge} memory */
function logView({ log = [], commit_index }) {
  const cells = log.map(({ index, term, config }) => {
    const known = index <= commit_index
    return h('i.chip', { class: `${termClass(term)} ${classes({ known, config })}` }, `t${term}`)
  })

  const terms = log.map(entry => entry.term).join(', ') || 'none'
  const label = `Terms of the entries: ${terms}. Committed: ${commit_index}.`
  return h('span.log', { role: 'img', 'aria-label': label }, h('span.cells', {}, log.length > 0 ? cells : 'empty'))
}

/** @param {Game} game @param {Move} move */
function moveButton(game, move) {
  const [verb, node, ...voters] = move.text.split(' ')
  const label = [LABELS[verb], ...voters].join(' ')
  const attributes = { 'data-move': move.text, 'aria-label': `${node}: ${label}`, onclick: () => game.make(move.text) }
  return h('button.button', attributes, label)
}
