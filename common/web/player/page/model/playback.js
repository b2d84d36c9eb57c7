// The one clock: which beat of a recording is shown, and how far it has played.
/** @import { Beat } from './beats.js' */
/** @import { Recording } from './recording.js' */
import { clamp } from './lists.js'
import { HEAVIEST } from './topics.js'

/** LAG is how far a live page stays behind the events of a real cluster, because they come in batches. */
const LAG = 400

/** No beat moves for longer than this. */
const MAX_MOTION = 2000

/** A reader needs this long for each character of a beat. */
const READING = 30

/** Without a command, only elections and faults are still told once they are this old in the cluster's time. */
const STALE = 5000

export class Playback {
  /** The time of the playback. */
  position = 0
  /** Whether it goes on by itself, up to the cluster's present. */
  follows = false
  /** Whether a beat is a single step. */
  everyMessage = false
  /** Whether beats move. Otherwise they only show their ends. */
  moves = true

  /** A time in the beat that is shown. The position may be past that beat. */
  #anchor = -1
  #isPlaying = false
  /** For how long the beat has been shown. */
  #watched = 0

  /**
   * @param {Recording} recording
   * @param {{waits?: boolean, real?: boolean}} source whether it waits for Next, and whether its time runs by itself
   */
  constructor(recording, { waits = false, real = false } = {}) {
    this.recording = recording
    this.waits = waits
    this.real = real
    this.follows = !waits
  }

  get timeline() {
    return this.recording.timeline
  }

  /** What comes before the first caption is preparation. */
  get start() {
    return Math.max(this.recording.prepared, this.timeline.first.shown)
  }

  get beats() {
    return this.recording.beats(this.everyMessage)
  }

  /** A command without beats, such as one that only looks, ends the beat before it. */
  get beat() {
    const beat = this.#latest
    const untold = this.recording.lines.findLast(
      line => line.start <= this.#anchor && line.answer && line.beats.length === 0,
    )
    return beat && untold && untold.start > beat.start ? undefined : beat
  }

  get #latest() {
    return this.beats.findLast(beat => beat.start <= this.#anchor)
  }

  get nextBeat() {
    return this.beats.find(beat => beat.start > this.#anchor)
  }

  /** A figure begins with its first caption. Other recordings begin before their first beat. */
  get canGoBack() {
    const { beat, beats, recording } = this
    return Boolean(this.#latest) && (beat?.start !== beats[0].start || !recording.cluster.figure)
  }

  /** Whether the picture changes as the reader's time passes. */
  get isRunning() {
    return this.#isPlaying || (this.follows && (this.real || Boolean(this.nextBeat)))
  }

  get isPlaying() {
    return this.#isPlaying
  }

  picture() {
    const picture = this.recording.picture(this.position, this.beat)
    const isStill = !this.#isPlaying && !(this.follows && this.real)
    return isStill ? { ...picture, flights: picture.flights.filter(flight => !flight.quiet) } : picture
  }

  /** open goes to the beginning of a complete recording. */
  open() {
    const [first] = this.beats
    this.#rest(first?.line.captions.size ? first : undefined)
  }

  /** next plays the next beat. Without one, it goes to the present. */
  next() {
    const { nextBeat } = this
    if (nextBeat) this.#play(nextBeat)
    else this.skip()

    this.follows = !this.waits && !this.nextBeat
  }

  back() {
    const start = this.beat?.start ?? this.#anchor
    if (this.canGoBack) this.#rest(this.beats.findLast(beat => beat.start < start))
  }

  again() {
    const { beat } = this
    if (beat) this.#play(beat)
  }

  /** @param {number} position */
  seek(position) {
    this.position = clamp(position, this.start, this.timeline.end)
    this.#anchor = this.position
    this.#isPlaying = false
    this.follows = false
  }

  /** skip goes to the present. */
  skip() {
    this.seek(this.timeline.end)
    this.#watched = Infinity
    this.follows = !this.waits
  }

  /**
   * dropBefore leaves out the beats that are left, because a new command has begun.
   * @param {number} shown
   */
  dropBefore(shown) {
    this.skip()
    this.position = shown
    this.#anchor = shown
  }

  /** toggleEveryMessage goes to the first step of the beat, or to the end of the beat that a step is in. */
  toggleEveryMessage() {
    const first = this.beat?.frames[0]?.shown ?? this.#anchor
    this.everyMessage = !this.everyMessage
    this.#rest(this.beats.find(beat => beat.end >= first))
  }

  /**
   * advance lets some of the reader's time pass.
   * @param {number} passed
   */
  advance(passed) {
    const { beat } = this
    this.#watched += passed

    if (beat && this.#isPlaying) {
      const speed = Math.max(1, (beat.end - beat.start) / MAX_MOTION)
      this.position = Math.min(this.position + passed * speed, beat.end)
      if (this.position === beat.end) this.#arrive(beat)
    } else if (this.follows) {
      this.#follow(passed)
    }
  }

  /**
   * #follow goes on once the sentence has been read. Without a beat to play, it stays close to the present.
   * @param {number} passed
   */
  #follow(passed) {
    const { beat, timeline } = this
    if (beat && this.#watched < READING * (beat.sentence + beat.remark).length) return

    const isWorthTelling = (/** @type {Beat} */ { line, weight, frames }) =>
      line.text || weight === HEAVIEST || timeline.now - frames[0].at < STALE
    const next = this.beats.find(other => other.start > this.#anchor && isWorthTelling(other))

    if (next) this.#play(next)
    else this.position = clamp(this.position + passed, timeline.end - LAG, timeline.end)
  }

  /** @param {Beat} beat */
  #play(beat) {
    this.position = beat.start
    this.#anchor = beat.start
    this.#watched = 0
    this.#isPlaying = true
    if (!this.moves) this.#arrive(beat)
  }

  /**
   * #arrive ends a beat. After the last one, the picture is the present, unless that goes on changing.
   * @param {Beat} beat
   */
  #arrive(beat) {
    this.#isPlaying = false
    this.position = this.nextBeat || this.real ? beat.end : this.timeline.end
  }

  /** @param {Beat | undefined} beat without one, it goes to the start */
  #rest(beat) {
    this.seek(beat?.end ?? this.start)
    this.#anchor = beat?.start ?? -1
  }
}
