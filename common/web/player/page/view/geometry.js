// Where things stand in the picture of the cluster, in pixels.
/** @import { Size } from './dom.js' */
import { clamp } from '../model/lists.js'

/**
 * @typedef {{x: number, y: number}} Point
 * @typedef {Point & Size} Box the point is its centre
 * @typedef {Point & {r: number}} Disc
 * @typedef {Disc & {words: Box, side: 'left' | 'right' | 'above'}} Place of a node, and of the words about it
 * @typedef {{from: Point, to: Point}} Line
 * @typedef {ReturnType<typeof arrange>} Ring
 */

/**
 * arrange puts nodes on a ring, with their words outside, and the client inside.
 * @param {number} count
 * @param {Size} size
 */
export function arrange(count, { width, height }) {
  const rows = Math.max(2, Math.ceil(count / 2))
  const small = width < 520 || height / rows < 66
  const r = clamp(height / rows / 2 - 4, 20, small ? 27 : Math.min(44, 240 / count))
  const words = { width: small ? 84 : 122, height: small ? 32 : Math.min(82, height / rows) }
  const margin = Math.max(r, words.height / 2) + 2

  const places = Array.from({ length: count }, (_, i) => {
    const { across, down } = onRing(i, count)
    const x = width / 2 + across * Math.min(width / 2 - words.width - r - 8, Math.max(1.2 * height, 200))
    const y = margin + down * (height - 2 * margin)
    return beside({ x, y, r }, words, across < -0.01 ? 'left' : 'right')
  })

  const hasCorners = height / 2 >= r + words.height / 2 + 24
  if (count === 5 && hasCorners) widen(places)

  const isTopNear = count % 2 === 1 && count > 1 && height < 340 // the client leaves room for a message to that node
  const client = { x: count === 1 ? 50 : width / 2, y: height * (isTopNear ? 0.68 : 0.5), r: small ? 14 : 22 }
  if (count === 2) client.y = height - margin
  return { places, client, small, width, height }
}

/**
 * onRing goes clockwise from the top. across is from -1 to 1, and down from 0 to 1.
 * @param {number} i
 * @param {number} count
 */
function onRing(i, count) {
  if (count <= 2) return { across: i === count - 1 ? 1 : -1, down: count === 1 ? 0.5 : 0.2 }

  const turn = count % 2 === 1 ? i : (i + count - 0.5) % count // an even ring has two nodes at the top
  const row = Math.floor(Math.min(turn, count - turn))
  const across = Math.sin((2 * Math.PI * turn) / count)
  return { across: count <= 4 ? Math.sign(across) : across, down: row / (Math.ceil(count / 2) - 1) }
}

/** @param {Disc} disc @param {Size} size @param {'left' | 'right'} side @returns {Place} */
function beside(disc, size, side) {
  const distance = disc.r + 6 + size.width / 2
  return { ...disc, side, words: { ...size, x: disc.x + (side === 'left' ? -distance : distance), y: disc.y } }
}

/**
 * widen gives the messages of five nodes more room, by using the empty corners for words.
 * @param {Place[]} places
 */
function widen(places) {
  for (const i of [1, 4]) {
    const { words, y, r } = places[i]
    places[i] = { x: words.x, y, r, side: 'above', words: { ...words, y: y - r - 4 - words.height / 2 } }
  }

  for (const i of [2, 3]) {
    const { x, y, r, words } = places[i]
    places[i] = beside({ x: places[0].x + (x - places[0].x) * 1.6, y, r }, words, i === 2 ? 'right' : 'left')
  }
}

/**
 * filledPart returns the part of a place's box for words that some words fill.
 * @param {Place} place
 * @param {Size} size
 * @returns {Box}
 */
export function filledPart({ words, side }, size) {
  const { x, y, width, height } = words
  if (side === 'above') return { ...size, x, y: y + (height - size.height) / 2 }
  return { ...size, x: x + ((side === 'left' ? 1 : -1) * (width - size.width)) / 2, y }
}

/**
 * way returns the line from one disc to another, a little beside the way back.
 * @param {Disc} a
 * @param {Disc} b
 */
export function way(a, b) {
  const length = Math.hypot(b.x - a.x, b.y - a.y)
  const dx = (b.x - a.x) / length
  const dy = (b.y - a.y) / length

  /** @param {Point} p @param {number} forward */
  const shift = (p, forward) => ({ x: p.x + dx * forward - dy * 6, y: p.y + dy * forward + dx * 6 })
  return { from: shift(a, a.r + 2), to: shift(b, -b.r - 2) }
}

/**
 * along returns the point after a part of a line, from 0 to 1.
 * @param {Line} line
 * @param {number} part
 */
export const along = ({ from, to }, part) => ({
  x: from.x + (to.x - from.x) * part,
  y: from.y + (to.y - from.y) * part,
})

/** @param {Point[]} points */
export const middleOf = points => ({
  x: points.reduce((sum, p) => sum + p.x, 0) / points.length,
  y: points.reduce((sum, p) => sum + p.y, 0) / points.length,
})

/** @param {Point[]} points */
export const pathOf = points => points.map((p, i) => `${i ? 'L' : 'M'}${p.x.toFixed(1)} ${p.y.toFixed(1)}`).join('')

/** @param {Disc} disc @returns {Box} */
export const boxOf = ({ x, y, r }) => ({ x, y, width: 2 * r, height: 2 * r })

/**
 * around returns the box that holds some others.
 * @param {Box[]} boxes
 * @param {number} padding
 * @returns {Box}
 */
export function around(boxes, padding) {
  const left = Math.min(...boxes.map(box => box.x - box.width / 2)) - padding
  const right = Math.max(...boxes.map(box => box.x + box.width / 2)) + padding
  const top = Math.min(...boxes.map(box => box.y - box.height / 2)) - padding
  const bottom = Math.max(...boxes.map(box => box.y + box.height / 2)) + padding
  return { x: (left + right) / 2, y: (top + bottom) / 2, width: right - left, height: bottom - top }
}

/** @param {Box} box */
export function styleOf({ x, y, width, height }) {
  return `translate:${Math.round(x - width / 2)}px ${Math.round(y - height / 2)}px;width:${width}px;height:${height}px`
}

/** @param {Box} a @param {Box} b */
function overlap(a, b) {
  const gap = 2
  return Math.abs(a.x - b.x) < (a.width + b.width) / 2 + gap && Math.abs(a.y - b.y) < (a.height + b.height) / 2 + gap
}

/** Room hands out space for labels, so that none covers another, or a node. */
export class Room {
  /** @param {Box[]} taken @param {Point} middle */
  constructor(taken, middle) {
    this.middle = middle
    this.taken = taken
  }

  /**
   * claim returns the free box on a line that is nearest to a part of it, if there is one.
   * @param {Line} line
   * @param {number} part
   * @param {Size} size
   */
  claim(line, part, size) {
    return this.#first(line, part, size, [...this.taken, boxOf({ ...line.to, r: 6 })]) // the arrow's head too
  }

  /**
   * claimNear returns a free box on the way from a point to the middle of the ring, where there's most room.
   * @param {Point} point
   * @param {Size} size
   */
  claimNear(point, size) {
    return this.#first({ from: point, to: this.middle }, 0, size, this.taken)
  }

  /** @param {Line} line @param {number} part @param {Size} size @param {Box[]} obstacles */
  #first(line, part, size, obstacles) {
    const shifts = [0, size.height / 2, -size.height / 2] // with its edge on the line, it still belongs to it

    for (let distance = 0; distance < 1; distance += 0.02) {
      const points = [part - distance, part + distance].map(p => along(line, clamp(p, 0, 1)))
      const boxes = shifts.flatMap(shift => points.map(({ x, y }) => ({ x, y: y + shift, ...size })))
      const free = boxes.find(box => !obstacles.some(other => overlap(box, other)))
      if (!free) continue

      this.taken.push(free)
      return free
    }
    return undefined
  }
}

/**
 * encloses reports whether a ray from a point crosses a loop an odd number of times.
 * @param {Point[]} loop
 * @param {Point} point
 */
export function encloses(loop, { x, y }) {
  const crossings = loop.filter((a, i) => {
    const b = loop[(i + 1) % loop.length]
    const atHeightOfRay = Math.min(a.y, b.y) <= y && y < Math.max(a.y, b.y)
    return atHeightOfRay && x < a.x + ((b.x - a.x) * (y - a.y)) / (b.y - a.y)
  })
  return crossings.length % 2 === 1
}
