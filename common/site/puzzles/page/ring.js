// The picture of the nodes, with a letter for each message between them. It shows nothing that the lists don't have.
/** @import { Game } from './game.js' */
/** @import { Knowledge, Message } from './outcome.js' */
import { count } from '../../../web/player/page/model/words.js'
import { h } from '../../../web/player/page/view/dom.js'
import { termClass } from '../../../web/player/page/view/parts.js'
import { lastBoard, lettersOf, messagesOf } from './outcome.js'

/** @typedef {{x: number, y: number}} Point */

const WIDTH = 600
const HEIGHT = 220
const RADIUS = 30

/** An arrow has room for so many letters. */
const LETTERS = 4

/** Where the nodes are, by their number, clockwise. Each is x and y. @type {Record<number, number[][]>} */
// prettier-ignore
const PLACES = {
  3: [[130, 40], [470, 40], [300, 184]],
  4: [[130, 36], [470, 36], [470, 184], [130, 184]],
  5: [[300, 32], [490, 84], [410, 188], [190, 188], [110, 84]],
}

/** @param {Game} game */
export function ringView(game) {
  const board = lastBoard(game.shown)
  const places = PLACES[board.nodes.length].map(([x, y]) => ({ x, y }))
  const placeOf = (/** @type {string} */ name) => places[board.nodes.findIndex(node => node.memory.node === name)]

  const links = Map.groupBy(messagesOf(board), m => `${m.from} ${m.to}`)
  const arrows = [...links.values()].map(messages => ({
    messages,
    along: lane(placeOf(messages[0].from), placeOf(messages[0].to)),
  }))

  return h(
    'svg.network',
    { width: WIDTH, height: HEIGHT, 'aria-hidden': true },
    h(
      'marker',
      { id: 'head', refX: 8, refY: 4, markerWidth: 8, markerHeight: 8, orient: 'auto' },
      h('path', { d: 'M0 0L8 4L0 8z' }),
    ),
    board.nodes.map((node, i) => discView(node.memory, places[i])),
    h(
      'g',
      {},
      arrows.map(({ along }) => arrowView(along)),
      arrows.map(({ messages, along }) => lettersView(game, messages, along)),
    ),
  )
}

/**
 * lane returns the point at each part of the way, from 0 to 1. It keeps to the right of the other direction.
 * @param {Point} from
 * @param {Point} to
 * @returns {(part: number) => Point}
 */
function lane(from, to) {
  const length = Math.hypot(to.x - from.x, to.y - from.y)
  const dx = (to.x - from.x) / length
  const dy = (to.y - from.y) / length
  const aside = 13

  return part => {
    const distance = RADIUS + part * (length - 2 * RADIUS)
    return { x: from.x + dx * distance - dy * aside, y: from.y + dy * distance + dx * aside }
  }
}

/** @param {(part: number) => Point} along */
function arrowView(along) {
  const [from, to] = [along(0), along(1)]
  return h('line', { x1: from.x, y1: from.y, x2: to.x, y2: to.y, 'marker-end': 'url(#head)' })
}

/**
 * lettersView has the oldest messages of a link, the oldest in front. A click delivers one.
 * @param {Game} game
 * @param {Message[]} messages
 * @param {(part: number) => Point} along
 */
function lettersView(game, messages, along) {
  const letters = lettersOf(game.shown)
  const moves = lastBoard(game.shown).moves ?? []
  const shown = messages.slice(0, LETTERS)

  return shown.map((message, i) => {
    const { x, y } = along((0.8 * (shown.length - i)) / (shown.length + 1))
    const deliver = moves.find(move => move.message === message.id)?.text ?? ''
    return h(
      'g.letter',
      { transform: `translate(${x} ${y})`, 'data-move': '', onclick: () => game.make(deliver) },
      h('title', {}, 'Deliver'),
      h('rect', { x: -11, y: -11, width: 22, height: 22, rx: 5 }),
      h('text', { y: 4 }, letters.get(message.id)),
    )
  })
}

/** @param {Knowledge} memory @param {Point} place */
function discView({ node, role, term, votes = [] }, { x, y }) {
  const side = x < WIDTH / 2 ? -1 : 1
  const beside = { x: side * (RADIUS + 10), class: side < 0 ? 'left' : 'right' }

  return h(
    'g.disc',
    { class: `${role} ${termClass(term)}`, transform: `translate(${x} ${y})` },
    h('circle', { r: RADIUS - 2 }),
    h('text.name', { y: -1 }, role === 'leader' ? `★ ${node}` : node),
    h('text', { y: 14 }, `term ${term}`),
    h('text.beside', { ...beside, y: 0 }, role),
    h('text.beside', { ...beside, y: 16 }, role === 'candidate' && count(votes.length, 'vote')),
  )
}
