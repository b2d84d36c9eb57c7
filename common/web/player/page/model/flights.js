// Messages on their way. Times are those of the playback.
/** @import { Message } from './events.js' */
import { linkOf } from './events.js'
import { pushBounded, remember } from './lists.js'
import { isReply } from './messages.js'

/**
 * @typedef {object} Flight
 * @property {Message} message
 * @property {number} start
 * @property {number} end
 * @property {boolean} [arrived] the network has delivered it
 * @property {boolean} [lost]
 * @property {boolean} [quiet] it stays in the background
 */

/** FLIGHT is the least time for which a message travels. */
export const FLIGHT = 600

export const MAX_FLIGHTS = 10_000
const MAX_DRAWN = 40

/** @param {Message} m */
const keyOf = m => `${linkOf(m)} ${m.key}`

export class Flights {
  /** @type {Flight[]} */
  all = []
  /** Those that no step has received yet. @type {Map<string, Flight>} */
  #open = new Map()
  /** When the latest quiet message has left, by link. @type {Map<string, {time: number}>} */
  #beats = new Map()

  /**
   * depart starts a flight. Unless we hear of it again, it ends after duration.
   * @param {Message} message
   * @param {number} start
   */
  depart(message, start, duration = FLIGHT) {
    const repeated = this.find(message)
    if (repeated) this.land(repeated, Math.min(repeated.end, start))

    const flight = remember(this.#open, keyOf(message), { message, start, end: start + duration })
    pushBounded(this.all, flight, MAX_FLIGHTS)
    return flight
  }

  /** @param {Message} message */
  find(message) {
    return this.#open.get(keyOf(message))
  }

  /**
   * requestArrival returns when the message that a reply may answer has arrived, or 0.
   * @param {Message} reply
   */
  requestArrival({ from, to }) {
    const link = linkOf({ from: to, to: from })
    return this.all.findLast(flight => flight.arrived && linkOf(flight.message) === link)?.end ?? 0
  }

  /** @param {Flight} flight @param {number} end */
  land(flight, end) {
    flight.end = end
    this.#open.delete(keyOf(flight.message))
  }

  /**
   * beat shows a message in the background, unless its link has just had one. A reply waits for its request.
   * @param {Message & {lost?: boolean}} message
   * @param {number} time
   */
  beat(message, time) {
    const start = isReply(message) ? time + FLIGHT : time
    const latest = remember(this.#beats, linkOf(message), { time: -Infinity })
    const period = 3 * FLIGHT
    if (Math.floor(time / period) === Math.floor(latest.time / period)) return

    latest.time = time
    pushBounded(this.all, { message, start, end: start + FLIGHT, lost: message.lost, quiet: true }, MAX_FLIGHTS)
  }

  /**
   * at returns the flights at a time. Quiet ones give way to the others.
   * @param {number} time
   */
  at(time) {
    const flying = this.all.filter(flight => flight.start <= time && time <= flight.end)
    const loud = flying.filter(flight => !flight.quiet)
    return (loud.length > 0 ? loud : flying).slice(-MAX_DRAWN)
  }
}
