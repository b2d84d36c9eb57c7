// Which moment of a recording is shown, and how that moves.
/** @import { Recording } from './recording.js' */
import { clamp } from './lists.js'

/** LAG is how far a live page stays behind the events, because they come in batches. */
const LAG = 400

/** CATCH_UP is the speed of a live page that is behind, while nothing happens. */
const CATCH_UP = 10

// If a live page is this far behind, it also hurries while something happens, or it skips to the present.
const HURRY = 20_000
const SKIP = 60_000

export class Playback {
  /** The time of the playback. */
  position = 0
  playing = false
  /** Whether it follows a real cluster. */
  live = false
  speed = 1
  /** Whether a step is a whole caption. */
  byCaption = false
  /** Where the preparation of a complete recording ends. */
  #prepared = 0

  /** @param {Recording} recording */
  constructor(recording) {
    this.recording = recording
  }

  get timeline() {
    return this.recording.timeline
  }

  get start() {
    return Math.max(this.#prepared, this.timeline.first.shown)
  }

  /** How much of the playback a live page has to catch up. */
  get backlog() {
    return this.timeline.end - LAG - this.position
  }

  get isBehind() {
    return this.backlog > LAG
  }

  picture() {
    return this.recording.picture(this.position)
  }

  /** stops returns the times at which stepping stops. */
  stops() {
    const { start, timeline } = this
    const frames = this.byCaption ? timeline.captionEnds() : timeline.frames.filter(frame => frame.isStop)
    const times = [...frames, timeline.last].map(frame => frame.shown).filter(time => time >= start)

    const onlyCaptions = this.byCaption && this.recording.cluster.figure
    return onlyCaptions ? times : [start, ...times]
  }

  get nextStop() {
    return this.stops().find(time => time > this.position)
  }

  get previousStop() {
    return this.stops().findLast(time => time < this.position)
  }

  /** open goes to the start of a complete recording. What comes before its first caption is preparation. */
  open() {
    const { frames } = this.timeline
    const caption = frames.find(frame => frame.caption)?.caption
    const opening = frames.filter(frame => frame.caption === caption)
    const beforeFirstStep = opening.find((_, i) => opening[i + 1]?.isStop ?? true)

    this.byCaption = Boolean(caption)
    this.#prepared = beforeFirstStep?.shown ?? 0
    this.pause(this.stops()[0])
  }

  pause(position = this.position) {
    this.position = position
    this.playing = false
    this.live = false
  }

  goLive() {
    this.position = Math.max(this.position, this.timeline.end - LAG)
    this.playing = true
    this.live = true
    this.speed = 1
  }

  /**
   * advance lets some of the reader's time pass. At the end of a caption, it waits.
   * @param {number} passed
   */
  advance(passed) {
    const { first, end } = this.timeline
    const target = this.live ? this.#follow(passed) : this.position + passed * this.speed
    const stop = this.byCaption ? this.nextStop : undefined

    if (stop !== undefined && stop <= target) this.pause(stop)
    else this.position = clamp(target, first.shown, end)
  }

  /**
   * #follow returns the next position of a live page.
   * @param {number} passed
   */
  #follow(passed) {
    const { backlog, position } = this
    if (backlog > SKIP) return position + backlog
    if (backlog < 0) return position + passed / 2

    const steady = position + passed * Math.max(1, backlog / HURRY) ** 2
    if (!this.isBehind || isEventful(this.picture())) return steady

    const { next } = this.timeline.around('shown', position)
    return clamp(position + passed * CATCH_UP, steady, next.shown)
  }
}

/**
 * isEventful reports whether a moment needs its time.
 * @param {import('./recording.js').Picture} picture
 */
export const isEventful = picture => picture.stretched || picture.flights.some(flight => !flight.quiet)
