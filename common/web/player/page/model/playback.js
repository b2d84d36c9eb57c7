// Controls the playback: which frame of a recording is shown, and how far that frame has played.
/** @import { Frame } from './frames.js' */
/** @import { Recording } from './recording.js' */
import { clamp } from './lists.js'
import { TOP_PRIORITY } from './topics.js'

/** LAG is the maximum time by which the page trails a real cluster when idle. It smooths out the batches of events. */
const LAG = 400

/** The maximum duration of a frame's animation. Longer frames are sped up. */
const MAX_MOTION = 2000

/** The reading time for each character of a caption. */
const READING = 30

/** A frame that no command caused is skipped once it's this old in cluster time, unless it has top priority. */
const STALE = 5000

export class Playback {
  /** The current playback time. */
  position = 0
  /** Whether the playback advances automatically to keep up with the cluster. */
  follows = false
  /** Whether a frame is a single step. */
  everyMessage = false
  /** Whether frames are animated. If not, each one jumps to its end. */
  moves = true

  /** A playback time that identifies the current frame. The position may already be past that frame. */
  #anchor = -1
  #isPlaying = false
  /** How long the frame's caption has been shown. */
  #watched = 0

  /**
   * @param {Recording} recording
   * @param {{waits?: boolean, real?: boolean}} source whether it waits for Next, and whether it runs in real time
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

  /** The time at which the playback starts, after any setup. */
  get start() {
    return Math.max(this.recording.prepared, this.timeline.first.shown)
  }

  get frames() {
    // A live cluster needs no closing frames, because its view returns to the present by itself.
    const frames = this.recording.frames(this.everyMessage)
    return this.waits ? frames : frames.filter(frame => frame.caption)
  }

  /** The current frame. It's undefined once its caption is out of date, or after a command that has no frames. */
  get frame() {
    const frame = this.#latest
    if (!frame || this.#isPlaying) return frame

    const silent = this.recording.lines.findLast(
      line => line.start <= this.#anchor && line.answer && line.frames.length === 0,
    )
    const isSuperseded = silent && silent.start > frame.start
    return !isSuperseded && this.#holdsAt(frame, this.position) ? frame : undefined
  }

  /**
   * #holdsAt reports whether a frame's caption is true at a playback time.
   * @param {Frame} frame
   * @param {number} time
   */
  #holdsAt({ caption, since = 0, phase, end }, time) {
    const phaseAt = (/** @type {number} */ shown) => this.timeline.around('shown', shown).moment.phase
    if (phase) return since <= time && phase === phaseAt(time)
    return !caption || time <= end || phaseAt(end) === phaseAt(time)
  }

  get #latest() {
    return this.frames.findLast(frame => frame.start <= this.#anchor)
  }

  get nextFrame() {
    return this.frames.find(frame => frame.start > this.#anchor)
  }

  /** A figure begins with its first caption. Other recordings begin before their first frame. */
  get canGoBack() {
    const { frame, frames, recording } = this
    return Boolean(this.#latest) && (frame?.start !== frames[0].start || !recording.cluster.figure)
  }

  /** Whether the live view is changing without any input from the reader. */
  get isRunning() {
    return this.#isPlaying || (this.follows && (this.real || Boolean(this.nextFrame)))
  }

  get isPlaying() {
    return this.#isPlaying
  }

  /** @param {boolean} [isPlain] whether the reader hasn't learned about terms yet */
  view(isPlain) {
    const view = this.recording.view(this.position, this.frame, isPlain)
    const isStill = !this.#isPlaying && !(this.follows && this.real)
    return isStill ? { ...view, flights: view.flights.filter(flight => !flight.quiet) } : view
  }

  /** open goes to the beginning of a complete recording. */
  open() {
    const [first] = this.frames
    this.#rest(first?.line.captions.size || first?.line.comment !== undefined ? first : undefined)
  }

  /** next plays the next frame, or skips to the present if there is none. */
  next() {
    const { nextFrame } = this
    if (nextFrame) this.#play(nextFrame)
    else this.skip()

    this.follows = !this.waits && !this.nextFrame
  }

  back() {
    if (!this.canGoBack) return

    const { frame } = this
    this.#rest(frame ? this.frames.findLast(other => other.start < frame.start) : this.#latest)
  }

  again() {
    const { frame } = this
    if (frame) this.#play(frame)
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
   * dropBefore skips the remaining frames, because a new command has started.
   * @param {number} shown
   */
  dropBefore(shown) {
    this.skip()
    this.position = shown
    this.#anchor = shown
  }

  /** toggleEveryMessage switches modes, moving to the frame's first step or to the frame that contains the step. */
  toggleEveryMessage() {
    const first = this.frame?.moments[0]?.shown ?? this.#anchor
    this.everyMessage = !this.everyMessage
    this.#rest(this.frames.find(frame => frame.end >= first))
  }

  /**
   * advance moves the playback forward by the given wall-clock time, in milliseconds.
   * @param {number} passed
   */
  advance(passed) {
    // While events are still coming in, a frame can grow after it has finished playing.
    const latest = this.#latest
    const hasGrown = this.follows && latest && this.position < latest.end && !this.#holdsAt(latest, this.position)
    if (hasGrown && this.moves) this.#isPlaying = true
    else if (hasGrown) this.#arrive(latest)

    const { frame } = this
    this.#watched = this.position < (frame?.since ?? 0) ? 0 : this.#watched + passed

    if (frame && this.#isPlaying) {
      const speed = Math.max(1, (frame.end - frame.start) / MAX_MOTION)
      this.position = Math.min(this.position + passed * speed, frame.end)
      if (this.position === frame.end) this.#arrive(frame)
    } else if (this.follows) {
      this.#follow(passed)
    }
  }

  /**
   * #follow plays the next frame once the reader has had time to read the caption. If there is no next frame, it keeps
   * the position close to the present.
   * @param {number} passed
   */
  #follow(passed) {
    const { frame, timeline } = this
    const { headline = '', detail = '' } = frame?.caption ?? {}
    const comment = frame?.line.introduces && frame === frame.line.frames[0] ? frame.line.comment : ''
    if (this.#watched < READING * (comment + headline + detail).length) return

    const isWorthShowing = (/** @type {Frame} */ { line, priority, moments }) =>
      line.text || priority === TOP_PRIORITY || timeline.now - moments[0].at < STALE
    const next = this.frames.find(other => other.start > this.#anchor && isWorthShowing(other))

    if (next) this.#play(next)
    else this.position = clamp(this.position + passed, timeline.end - LAG, timeline.end)
  }

  /** @param {Frame} frame */
  #play(frame) {
    this.position = frame.start
    this.#anchor = frame.start
    this.#watched = 0
    this.#isPlaying = true
    if (!this.moves) this.#arrive(frame)
  }

  /**
   * #arrive finishes a frame. After the last frame, it moves to the end of the recording if the caption is still true
   * there, unless the cluster runs in real time.
   * @param {Frame} frame
   */
  #arrive(frame) {
    this.#isPlaying = false
    const staysPut = this.nextFrame || this.real || !this.#holdsAt(frame, this.timeline.end)
    this.position = staysPut ? frame.end : this.timeline.end
  }

  /** @param {Frame | undefined} frame the frame to stop at, or undefined for the start of the recording */
  #rest(frame) {
    this.seek(frame?.end ?? this.start)
    this.#anchor = frame?.start ?? -1
  }
}
