// The picture of the nodes, with the messages between them. It shows nothing that the lists don't have.
/** @import { Size } from '../../../web/player/page/view/dom.js' */
/** @import { Box, Disc, Line } from '../../../web/player/page/view/geometry.js' */
/** @import { Game } from './game.js' */
/** @import { Knowledge, Message } from './outcome.js' */
import { count } from '../../../web/player/page/model/words.js'
import { classes, h } from '../../../web/player/page/view/dom.js'
import { arrowhead } from '../../../web/player/page/view/flights.js'
import { boxOf, pathOf, Room } from '../../../web/player/page/view/geometry.js'
import { termClass, textWidth } from '../../../web/player/page/view/parts.js'
import { lastBoard, lettersOf, messagesOf } from './outcome.js'
import { contentOf } from './words.js'

/** @typedef {{message: Message, line: Line, box: Box, text: string}} Label */

const RADIUS = 30

/** The width of the words beside a node. */
const WORDS = 72

/** A label's height, and the width of each of its parts before the words: the letter, and the term. */
const CELL = 24

/** Where the nodes are, by their number, clockwise. Each is x and y, from 0 to 1. @type {Record<number, number[][]>} */
// prettier-ignore
const PLACES = {
  3: [[0, 0], [1, 0], [0.5, 1]],
  4: [[0, 0], [1, 0], [1, 1], [0, 1]],
  5: [[0.5, 0], [1, 0.3], [0.8, 1], [0.2, 1], [0, 0.3]],
}

/** @param {Game} game @param {Size} size */
export function ringView(game, size) {
  const { width, height } = size
  const { nodes } = lastBoard(game.shown)
  const discs = PLACES[nodes.length].map(([x, y]) => ({
    x: WORDS + RADIUS + x * (width - 2 * (WORDS + RADIUS)),
    y: RADIUS + y * (height - 2 * RADIUS),
    r: RADIUS,
  }))

  const isWon = Boolean(lastBoard(game.shown).violation)
  const labels = isWon ? [] : placeLabels(game, discs, size)
  const links = Map.groupBy(labels, ({ message }) => `${message.from} ${message.to}`)

  return h(
    'svg',
    { width, height },
    h('g', {}, [...links.values()].map(arrowView)),
    nodes.map((node, i) => discView(node.memory, discs[i], size)),
    labels.map(label => labelView(game, label)),
  )
}

/**
 * placeLabels puts each message near its sender. A crowded link gets only letters, and in the end nothing more.
 * @param {Game} game
 * @param {Disc[]} discs
 * @param {Size} size
 * @returns {Label[]}
 */
function placeLabels(game, discs, { width, height }) {
  const board = lastBoard(game.shown)
  const discOf = (/** @type {string} */ name) => discs[board.nodes.findIndex(node => node.memory.node === name)]
  const room = new Room(discs.map(boxOf), { x: width / 2, y: height / 2 })

  return messagesOf(board).flatMap(message => {
    const line = lane(discOf(message.from), discOf(message.to))
    const text = contentOf(message)

    const box = room.claim(line, 0.25, { width: 3 * CELL + textWidth(text), height: CELL })
    if (box) return { message, line, box, text }

    const small = room.claim(line, 0.25, { width: CELL, height: CELL })
    return small ? { message, line, box: small, text: '' } : []
  })
}

/**
 * lane returns the way from one node to another. It keeps to the right of the way back.
 * @param {Disc} from
 * @param {Disc} to
 * @returns {Line}
 */
function lane(from, to) {
  const length = Math.hypot(to.x - from.x, to.y - from.y)
  const dx = (to.x - from.x) / length
  const dy = (to.y - from.y) / length
  const aside = CELL / 2 + 2

  /** @param {Disc} disc @param {number} forward */
  const shift = ({ x, y }, forward) => ({ x: x + dx * forward - dy * aside, y: y + dy * forward + dx * aside })
  return { from: shift(from, RADIUS), to: shift(to, -RADIUS) }
}

/** @param {Label[]} labels of one link */
function arrowView([{ line, box }]) {
  return h(
    'g.arrow',
    {},
    h('path', { d: pathOf([line.from, box]) }),
    h('path.ahead', { d: pathOf([box, line.to]) }),
    arrowhead(line),
  )
}

/**
 * labelView has an arrowhead of its own, because it may cover the way back too. A click delivers the message.
 * @param {Game} game
 * @param {Label} label
 */
function labelView(game, { message, line, box, text }) {
  const moves = game.outcome.replay ? [] : lastBoard(game.shown).moves
  const deliver = moves?.find(move => move.message === message.id)
  const degrees = (Math.atan2(line.to.y - line.from.y, line.to.x - line.from.x) * 180) / Math.PI

  return h(
    'g.label',
    {
      transform: `translate(${box.x - box.width / 2} ${box.y})`,
      'data-move': deliver && '',
      onclick: deliver && (() => game.make(deliver.text)),
    },
    deliver && h('title', {}, `Deliver to ${message.to}`),
    h('rect', { y: -CELL / 2, width: box.width, height: CELL, rx: 6 }),
    h('text.name', { x: CELL / 2, y: 4 }, lettersOf(game.shown).get(message.id)),
    text && [
      h('rect.term', { class: termClass(message.term ?? 0), x: CELL - 2, y: -8, width: CELL - 2, height: 16, rx: 4 }),
      h('text.term', { x: 1.5 * CELL - 3, y: 4 }, `t${message.term}`),
      h('text.content', { x: 2 * CELL, y: 4 }, text),
      h('path', { d: 'M-6 0H6M2 -4L6 0L2 4', transform: `translate(${box.width - CELL / 2 - 1}) rotate(${degrees})` }),
    ],
  )
}

/** @param {Knowledge} memory @param {Disc} disc @param {Size} size of the picture */
function discView({ node, role, term, votes = [] }, { x, y }, { width, height }) {
  const isLeft = x < width / 2
  const top = y > height / 2 ? 14 : 0 // clear of the arrows
  const beside = { x: (isLeft ? -1 : 1) * (RADIUS + 6), class: classes({ left: isLeft }) }

  return h(
    'g.disc',
    { class: `${role} ${termClass(term)}`, transform: `translate(${x} ${y})` },
    h('circle', { r: RADIUS - 2 }),
    h('text.name', { y: -1 }, role === 'leader' ? `★ ${node}` : node),
    h('text', { y: 14 }, `term ${term}`),
    h('text.beside', { ...beside, y: top }, role),
    h('text.beside', { ...beside, y: top + 15 }, role === 'candidate' && count(votes.length, 'vote')),
  )
}
