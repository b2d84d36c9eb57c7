// Draws the margin beside the rows, with an arc for each message and a dashed arc for each faulty link.
/** @import { Sheet } from './sheet.js' */
import { nameOf } from '../model/events.js'
import { areApart, faultyLinks } from '../model/groups.js'
import { clamp } from '../model/lists.js'
import { isSuccess } from '../model/messages.js'
import { isDown } from '../model/node.js'
import { mostRelevant } from '../model/speech.js'
import { readsDivergedCopy } from '../model/stores.js'
import { classes, h } from './dom.js'

/**
 * @typedef {object} Arc the route of a message; a "part" is a fraction of the route, from 0 to 1
 * @property {(part: number) => {x: number, y: number}} at
 * @property {(part: number) => string} path the SVG path up to a part
 * @property {number} breach the part at which a lost message ends
 * @property {number} tip the part that an arrowhead covers
 */

/** The fraction of its route that a newly sent message already covers, so that it's visible from the start. */
const START = 0.2

// The client's messages run this many pixels from the left edge, and meet a node this far above its middle.
const CLIENT_X = 3
const CLIENT_LIFT = 12

/** @param {Sheet} sheet */
export function arcsView(sheet) {
  const { scene, options } = sheet

  const links = faultyLinks(scene).map(({ from, to, text, mutual }) => {
    const arc = arcOf(sheet, from, to, true)
    const attributes = { 'data-link': `${from}>${to}`, onclick: () => options.select?.({ link: `${from}>${to}` }) }
    return (
      arc &&
      h('g.link', attributes, pathView(arc, 1), !mutual && headView(arc, 1), text.includes('cut') && crossView(arc))
    )
  })

  // We draw one message for each pair of nodes, so a reply replaces its request. Likewise, we draw only one client
  // message, and one message per sender across a partition. Waiting messages are drawn for each direction separately.
  const pairs = Map.groupBy(scene.flights, flight => {
    const { message, waits } = flight
    const [from, to] = [message.from, message.to].map(nameOf)
    if (!flight.quiet && [from, to].includes('client')) return 'client'
    if (waits) return `${from}>${to}`
    return areApart(sheet.groups, from, to) ? from : [from, to].sort().join()
  })
  const flights = [...pairs.values()].flatMap(flights => mostRelevant(flights) ?? [])

  return h(
    'svg.arcs',
    { 'aria-hidden': true },
    h('g', {}, links),
    h(
      'g',
      {},
      flights.map(f => flightView(sheet, f)),
    ),
  )
}

/** @param {Sheet} sheet @param {Sheet['scene']['flights'][number]} flight */
function flightView(sheet, flight) {
  const { message, progress, quiet, waits } = flight
  const receiver = sheet.scene.nodes.find(node => node.name === nameOf(message.to))
  const lost = flight.lost || (receiver && isDown(receiver))

  const arc = arcOf(sheet, nameOf(message.from), nameOf(message.to), lost)
  if (!arc) return undefined

  const isSuspect = sheet.calls.some(
    call => call.response?.key === message.key && (call.missed || readsDivergedCopy(sheet.scene, call)),
  )
  const isLate = (message.term ?? Infinity) < (receiver?.term ?? 0)
  const good = isSuccess(message) && !isSuspect && !isLate && !quiet && !lost
  const heavy = message.kind === 'InstallSnapshot'
  const part = (START + (1 - START) * progress) * (lost ? arc.breach : 1)

  const attributes = {
    class: classes({ quiet, lost, waits, heavy, good }),
    'data-kind': message.kind,
    onpointerdown: () => sheet.options.select?.({ message }), // the arrow may move before a click completes
  }
  const tip = lost && progress === 1 ? crossView(arc) : headView(arc, part)
  return h(
    'g.message',
    attributes,
    pathView(arc, part),
    tip,
    !quiet && progress < 1 && h('g.ahead', {}, pathView(arc, 1)),
  )
}

/**
 * arcOf returns half an ellipse from one row to another. It reaches further out for rows that are further apart.
 * @param {Sheet} sheet
 * @param {string} from
 * @param {string} to
 * @param {boolean} isBroken
 * @returns {Arc | undefined}
 */
function arcOf({ ys, walls, widths: { margin, gutter }, pitch }, from, to, isBroken = false) {
  const [a, b] = [ys.get(from), ys.get(to)]
  if (a === undefined || b === undefined || a === b) return undefined
  if (from === 'client' || to === 'client') return clientRoute(a, b, margin)

  // Each direction has its own lane. A faulty link and its lost messages use a third lane in between.
  const lane = isBroken ? 0 : Math.sign(a - b)
  const [start, end] = [a, b].map(y => y - 5 * lane)
  const middle = (start + end) / 2
  const half = (end - start) / 2
  const depth = (margin - gutter - 6) * Math.sqrt(Math.abs(b - a) / (pitch * ys.size)) + 3 * lane

  const wall = walls.find(y => Math.min(a, b) < y && y < Math.max(a, b)) ?? middle
  /** @param {number} part */
  const at = part => ({ x: margin - depth * Math.sin(Math.PI * part), y: middle - half * Math.cos(Math.PI * part) })
  return {
    at,
    path: part => `M${margin} ${start}A${depth} ${Math.abs(half)} 0 0 ${a < b ? 0 : 1} ${at(part).x} ${at(part).y}`,
    breach: Math.acos((middle - wall) / half) / Math.PI,
    tip: 0.08,
  }
}

/**
 * clientRoute runs along the gutter, around the end of any partition, because a partition only separates the nodes.
 * @param {number} from the y of the sender's row
 * @param {number} to the y of the receiver's row
 * @param {number} margin
 * @returns {Arc}
 */
function clientRoute(from, to, margin) {
  // The client's row is at the bottom. At the node's end, the route stays above the arrows between nodes.
  const [start, end] = from < to ? [from - CLIENT_LIFT, to] : [from, to - CLIENT_LIFT]
  const across = margin - CLIENT_X
  const down = Math.abs(end - start)
  const length = 2 * across + down
  const corners = [across / length, (across + down) / length]

  /** @param {number} part */
  const at = part => ({
    x: CLIENT_X + length * Math.max(0, corners[0] - part, part - corners[1]),
    y: start + Math.sign(end - start) * clamp(part * length - across, 0, down),
  })
  /** @param {number} part */
  const path = part => {
    const points = [0, ...corners.filter(corner => corner < part), part].map(at)
    return `M${points.map(({ x, y }) => `${x} ${y}`).join('L')}`
  }
  const nearClient = across / 2 / length
  return { at, path, breach: from < to ? 1 - nearClient : nearClient, tip: 1 / length }
}

/** @param {Arc} arc @param {number} part */
const pathView = (arc, part) => h('path', { d: arc.path(part) })

/** @param {Arc} arc @param {number} part */
function headView({ at, tip }, part) {
  const [behind, { x, y }] = [at(part - tip), at(part)]
  const degrees = (Math.atan2(y - behind.y, x - behind.x) * 180) / Math.PI
  return h('path.head', { d: 'M1 0L-7 4V-4Z', transform: `translate(${x} ${y}) rotate(${degrees})` })
}

/** @param {Arc} arc */
function crossView({ at, breach }) {
  const { x, y } = at(breach)
  return h('path.cross', { d: `M${x - 4} ${y - 4}l8 8m0 -8l-8 8` })
}
