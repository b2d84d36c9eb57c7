// Which moment of a recording is shown, and how that moves.
/** @import { Recording } from './recording.js' */
import { clamp } from './lists.js'

/** LAG is how far a live page stays behind the events, because they come in batches. */
const LAG = 400

/** CATCH_UP is the speed of a live page that is behind, while nothing happens. */
const CATCH_UP = 10

/** If a live page has this much to play, it skips to the present. */
const SKIP = 25_000

/** READING is how long a reader needs for each character of a caption. */
const READING = 40

export class Playback {
  /** The time of the playback. */
  position = 0
  playing = false
  /** Whether it follows a real cluster. */
  live = false
  speed = 1
  /** The factor on the speed while nothing happens. A simulation has only so much time. */
  idleSpeed = 1
  /** Whether a step is a whole caption. */
  byCaption = false
  /** Where the preparation of a complete recording ends. */
  #prepared = 0
  /** How long the time still stands, so that a caption can be read. */
  #reading = 0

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

  /** The time of the next thing that is worth a look. */
  get nextStep() {
    return this.timeline.frames.find(frame => frame.isStop && frame.shown > this.position)?.shown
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
    this.#reading = 0
    this.playing = false
    this.live = false
  }

  goLive() {
    this.position = Math.max(this.position, this.timeline.end - LAG)
    this.playing = true
    this.live = true
    this.speed = 1
  }

  /** stayLive returns to the present, but doesn't skip what a live page has yet to show. */
  stayLive() {
    if (!this.live) this.goLive()
  }

  /**
   * advance lets some of the reader's time pass. At the end of a caption, it waits.
   * @param {number} passed
   */
  advance(passed) {
    const { first, end } = this.timeline
    const target = this.live ? this.#follow(passed) : this.#play(passed * this.speed)
    const stop = this.byCaption ? this.nextStop : undefined

    if (stop !== undefined && stop <= target) this.pause(stop)
    else this.position = clamp(target, first.shown, end)
  }

  /**
   * #play returns the next position in a recording. Unless the reader steps by captions, it leaves time to read them.
   * @param {number} passed
   */
  #play(passed) {
    if (this.#reading > 0) {
      this.#reading -= passed
      return this.position
    }

    const picture = this.picture()
    const target = this.position + passed * (isEventful(picture) ? 1 : this.idleSpeed)

    const { caption } = this.timeline.around('shown', target).frame
    const isNew = caption && caption !== picture.caption
    if (isNew && !this.byCaption) this.waitForReader(caption)
    return target
  }

  /**
   * waitForReader lets the time stand still while a caption is read.
   * @param {{text: string}} [caption]
   */
  waitForReader(caption) {
    this.#reading = READING * (caption?.text.length ?? 0)
  }

  /**
   * #follow returns the next position of a live page.
   * @param {number} passed
   */
  #follow(passed) {
    const { backlog, position } = this
    if (backlog > SKIP) return position + backlog
    if (backlog < 0) return position + passed / 2

    const steady = position + passed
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
