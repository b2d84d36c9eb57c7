// Draws a puzzle's board: a caption describing the last move, and a row for each node that ends with its move buttons.
/** @import { Game } from './game.js' */
/** @import { Move, Node } from './outcome.js' */
import { h } from '../../../web/player/page/view/dom.js'
import { rowsView } from '../../../web/player/page/view/rows.js'
import { WIDE_FROM } from '../../../web/player/page/view/sheet.js'
import { lastBoard, verbOf } from './outcome.js'
import { sceneOf } from './scene.js'
import { coach, tellEffect, tellMove, votersOf } from './words.js'

/** @type {Record<string, string>} */
const LABELS = { timeout: 'Time out', restart: 'Restart', heartbeat: 'Heartbeat', write: 'Write', change: 'Change to' }

/** The width needed for a leader's three move buttons, in pixels. */
const MOVES_WIDTH = { wide: 240, narrow: 160 }

/** @param {Game} game @param {{teaches: boolean}} options */
export function boardView(game, { teaches }) {
  const steps = game.shown
  const last = steps.length - 1
  const isReplay = game.replayed !== undefined
  const changes = movesOf(game).filter(move => verbOf(move) === 'change')

  return [
    h(
      'div.told',
      { 'aria-live': 'polite' },
      h(
        'p.soft',
        {},
        isReplay && h('span.good', {}, '✓ On the correct code. '),
        last > 0 && `${tellMove(steps, last)}.`,
      ),
      h('p', {}, h('b', {}, last > 0 ? tellEffect(steps, last) : isReplay ? 'The start.' : 'Your move.')),
      teaches && !game.outcome.replay && h('p.coach', {}, coach(steps)),
    ),
    h('div.picture.player'),
    // The buttons for membership changes are too wide to fit in a node's row.
    [...Map.groupBy(changes, move => move.node)].map(([node, moves]) =>
      h('p.moves', {}, `${node}’s voters:`, buttonsView(game, moves)),
    ),
  ]
}

/** @param {Game} game @param {number} width */
export function pictureView(game, width) {
  const { nodes } = lastBoard(game.shown)
  const moves = movesOf(game).filter(move => !move.message && verbOf(move) !== 'change')

  /** @param {{name: string}} node */
  const view = ({ name }) =>
    h(
      'p.moves',
      {},
      buttonsView(
        game,
        moves.filter(move => move.node === name),
      ),
    )
  const narrow = game.outcome.replay ? 0 : MOVES_WIDTH.narrow // at the end, the logs get the buttons' room
  const end = { width: width < WIDE_FROM ? narrow : MOVES_WIDTH.wide, view }

  const scene = { ...sceneOf(game.shown), ignoresLogs: game.level.name === 'vote_ignores_the_log' }
  return rowsView(scene, {
    width,
    end,
    remark: ({ name }) => nodes.filter(node => node.memory.node === name).map(remarksOn),
  })
}

/** @param {Game} game */
const movesOf = game => (game.outcome.replay ? [] : (lastBoard(game.shown).moves ?? []))

/**
 * remarksOn returns notes for a node's row: a vote that isn't on disk, and its voters if its log holds a configuration.
 * @param {Node} node
 */
function remarksOn({ memory, disk }) {
  return [
    memory.voted_for !== disk.voted_for && h('b', {}, `vote for ${memory.voted_for} not on disk`),
    memory.log?.some(entry => entry.config) && h('span', {}, `voters ${votersOf(memory)}`),
  ]
}

/** @param {Game} game @param {Move[]} moves */
function buttonsView(game, moves) {
  return moves.map(({ text }) => {
    const [verb, node, ...voters] = text.split(' ')
    const label = [LABELS[verb], ...voters].join(' ')
    const attributes = { 'data-move': text, 'aria-label': `${node}: ${label}`, onclick: () => game.make(text) }
    return h('button.button', attributes, label)
  })
}
