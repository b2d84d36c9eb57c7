// Messages: a label on an arrow that is solid behind it and dotted ahead. Without room for the label, a dot.
/** @import { Flight } from '../model/flights.js' */
/** @import { Canvas } from './cluster.js' */
/** @import { Line, Point } from './geometry.js' */
import { linkOf, nameOf } from '../model/events.js'
import { actorOf } from '../model/explain.js'
import { clamp } from '../model/lists.js'
import { isRejection, isReply, labelOf, plainLabelOf } from '../model/messages.js'
import { shorten } from '../model/words.js'
import { classes, h } from './dom.js'
import { along, pathOf, styleOf, way } from './geometry.js'
import { termClass, textWidth } from './parts.js'

/** @param {Canvas} canvas */
export function flightsView(canvas) {
  const { picture, discs } = canvas

  // What the step has sent gets its room first, and then what it has received.
  const rank = (/** @type {Flight} */ flight) => [flight.end, flight.start].indexOf(picture.shown)
  const flights = picture.flights.filter(flight => isVisible(canvas, flight)).sort((a, b) => rank(b) - rank(a))

  return flights.flatMap(flight => {
    const from = discs.get(nameOf(flight.message.from))
    const to = discs.get(nameOf(flight.message.to))
    if (!from || !to) return []
    return from === to ? [] : [flightView(canvas, flight, way(from, to))]
  })
}

/** @param {Canvas} canvas @param {Flight} flight */
function isVisible({ player, picture }, { message, quiet, end }) {
  if (quiet) return player.isMoving && picture.nodes.some(n => n.name === nameOf(message.from) && n.state === 'running')
  if (end > picture.shown) return true

  const back = linkOf({ from: message.to, to: message.from })
  return !picture.flights.some(reply => reply.start === end && linkOf(reply.message) === back)
}

/**
 * partOf returns how far a message is, from 0 to 1. A lost one gets halfway.
 * @param {Canvas} canvas
 * @param {Flight} flight
 */
function partOf({ player, picture }, { start, end, lost }) {
  const part = clamp((picture.shown - start) / (end - start || 1), 0, 1) * (lost ? 0.5 : 1)
  return player.isMoving ? part : 0.4 + 0.3 * part
}

/** @param {Canvas} canvas @param {Flight} flight @param {Line} line */
function flightView(canvas, flight, line) {
  const { player, picture, room, small } = canvas
  const { message, quiet } = flight
  const part = partOf(canvas, flight)
  const colour = termClass(message.term ?? 0)

  const actor = actorOf(picture.act)
  const isNew = flight.start === picture.shown && actor === nameOf(message.from)
  const isOver = flight.end <= picture.shown && (flight.lost || actor === nameOf(message.to))
  const lost = flight.lost && (isOver || (player.isMoving && part > 0.25))
  const bold = isNew || (isOver && !lost)
  const term = message.term ? `t${message.term}` : ''
  const words = canvas.player.isPlain ? plainLabelOf(message) : labelOf(message)
  const text = (lost ? 'lost: ' : '') + shorten(words, small ? 16 : 22)

  const size = { width: textWidth(term + text) + (term ? 26 : 16), height: small ? 22 : 26 }
  let box = quiet ? undefined : room.claim(line, part, size)
  if (bold && isReply(message)) box ??= room.claimNear(along(line, 0.5), size) // the step's verdict is worth a detour
  const place = box ?? dotOf(room, line, part, quiet)

  const tentative = message.kind?.startsWith('PreVote')
  const attributes = {
    class: `${colour} ${classes({ dot: !box, quiet, bold, lost, tentative, bad: lost || isRejection(message) })}`,
    style: styleOf(place),
    tabindex: quiet ? -1 : undefined,
    'data-kind': message.kind,
    'aria-label': `${nameOf(message.from)} to ${nameOf(message.to)}: ${term} ${text}`,
    onpointerdown: () => player.select({ message }), // it may have moved on before the click ends
    onclick: () => player.select({ message }),
  }
  return {
    arrow: !quiet && arrowView(line, place, classes({ bold, lost, arrived: isOver && !lost })),
    label: h('button.message', attributes, box && [term && h('span.chip', {}, term), ' ', text]),
  }
}

/** @param {Canvas['room']} room @param {Line} line @param {number} part */
function dotOf(room, line, part, quiet = false) {
  if (quiet) return { ...along(line, part), width: 8, height: 8 }

  const size = { width: 13, height: 13 }
  return room.claim(line, part, size) ?? { ...along(line, part), ...size }
}

/** @param {Line} line @param {Point} point @param {string} className */
function arrowView(line, point, className) {
  return h(
    'g.arrow',
    { class: className },
    h('path', { d: pathOf([line.from, point]) }),
    h('path.ahead', { d: pathOf([point, line.to]) }),
    arrowhead(line),
  )
}

/** @param {Line} line */
export function arrowhead({ from, to }) {
  const degrees = (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI
  return h('path.head', { d: 'M0 0L-8 4V-4Z', transform: `translate(${to.x} ${to.y}) rotate(${degrees})` })
}
