// Which moment of a recording is shown, and how that moves.
/** @import { Picture, Recording } from './recording.js' */
import { clamp } from './lists.js'

/** LAG is how far a live page stays behind the events of a real cluster, because they come in batches. */
const LAG = 400

/** CATCH_UP is the speed while nothing happens, of a playback that has to reach the present. */
const CATCH_UP = 10

/** What came before the latest command passes at the speed that would leave none of it after this time. */
const HURRY = 100

/** If a real cluster is this far ahead, the page skips to the present. */
const SKIP = 25_000

/** READING is how long a reader needs for each character of a caption. */
const READING = 40

export class Playback {
  /** The time of the playback. */
  position = 0
  playing = false
  /** Whether it follows a cluster to its present. */
  live = false
  speed = 1
  /** Whether a step is a whole caption. */
  byCaption = false
  /** Where the preparation of a complete recording ends. */
  #prepared = 0
  /** How long the time still stands, so that a caption can be read. */
  #reading = 0

  /**
   * @param {Recording} recording
   * @param {boolean} virtual whether the cluster's time stands still between commands
   */
  constructor(recording, virtual = false) {
    this.recording = recording
    this.virtual = virtual
  }

  get timeline() {
    return this.recording.timeline
  }

  get start() {
    return Math.max(this.#prepared, this.timeline.first.shown)
  }

  /** As far as a live playback goes. */
  get present() {
    return this.virtual ? this.timeline.end : this.timeline.end - LAG
  }

  /** Whether the picture is the cluster's past. */
  get isBehind() {
    if (this.virtual) return this.position < this.present
    return !this.live || this.position < this.present - LAG
  }

  /** Whether all has been shown, and nothing will happen before the next command. */
  get isAtRest() {
    return this.virtual && !this.isBehind
  }

  get isRunning() {
    return this.playing && !this.isAtRest
  }

  get isSlowMotion() {
    const hurries = this.live && this.position < this.recording.latestCause
    return this.isRunning && !hurries && isEventful(this.picture())
  }

  /** @returns {Picture} */
  picture() {
    const picture = this.recording.picture(this.position)
    return this.isAtRest ? { ...picture, act: { rest: true }, flights: [] } : picture
  }

  /** stops returns the times at which stepping stops. */
  stops() {
    const { start, timeline } = this
    const frames = this.byCaption ? timeline.captionEnds() : timeline.frames.filter(frame => frame.isStop)
    const last = this.virtual ? timeline.end : timeline.last.shown
    const times = [...frames.map(frame => frame.shown), last].filter(time => time >= start)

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
    this.#reading = 0
    this.playing = false
    this.live = false
  }

  goLive() {
    this.position = Math.max(this.position, this.present)
    this.playing = true
    this.live = true
    this.speed = 1
  }

  /** stayLive returns to the present, but doesn't skip what a live page has yet to show. */
  stayLive() {
    if (!this.live) this.goLive()
  }

  /** replay shows the latest command again. */
  replay() {
    this.goLive()
    this.position = this.recording.latestCause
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

    const target = this.virtual ? this.#catchUp(passed) : this.position + passed

    const { caption } = this.timeline.around('shown', target).frame
    const isNew = caption && caption !== this.picture().caption
    if (isNew && !this.byCaption) this.#reading = READING * caption.text.length
    return target
  }

  /**
   * #follow returns the next position of a live playback. Slow motion is only for what the latest command has caused.
   * @param {number} passed
   */
  #follow(passed) {
    const { position, present } = this
    if (!this.virtual && present - position > SKIP) return present

    const { latestCause } = this.recording
    if (position < latestCause) {
      const speed = Math.max(CATCH_UP, (latestCause - position) / HURRY)
      return Math.min(position + passed * speed, latestCause)
    }

    if (position > present) return position + passed / 2
    return this.isBehind ? Math.min(this.#catchUp(passed), present) : position + passed
  }

  /**
   * #catchUp returns the next position, and loses no time on moments in which nothing happens.
   * @param {number} passed
   */
  #catchUp(passed) {
    const { position } = this
    const steady = position + passed
    if (isEventful(this.picture())) return steady
    return clamp(position + passed * CATCH_UP, steady, this.recording.quietUntil(position))
  }
}

/**
 * isEventful reports whether a moment needs its time.
 * @param {Picture} picture
 */
const isEventful = picture => picture.stretched || picture.flights.some(flight => !flight.quiet)
