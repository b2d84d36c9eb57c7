// A simulated cluster whose past can be changed. Times are the cluster's, in milliseconds.
//
// The simulation is always a little ahead of the picture, so every command goes back in time. To make that cheap, the
// cluster and its recording have checkpoints. A command costs the way from the latest one before it: a second of
// simulation at most near the present, and ten seconds in the far past.
/** @import { Event } from '../../web/player/page/model/events.js' */
import { Recording } from '../../web/player/page/model/recording.js'

/**
 * @typedef {object} Program what wasm/main.go offers
 * @property {(stage: number) => void} start replaces the cluster
 * @property {(until: number) => void} advance
 * @property {(line: string) => void} run
 * @property {() => string} events returns the new ones, as JSON
 * @property {(id: number) => void} save makes a checkpoint
 * @property {(id: number) => void} restore
 * @property {(id: number) => void} forget
 *
 * @typedef {{id: number, at: number, recording: Recording, lines: number}} Checkpoint lines is how many had run
 */

// The RECENT latest checkpoints are at most NEAR apart. To bound the memory, the older ones are thinned out to FAR.
const RECENT = 10
const NEAR = 1000
const FAR = 10_000

const MICROSECOND = 0.001

export class Simulation {
  recording = new Recording()

  #program
  /** @type {Checkpoint[]} */
  #checkpoints = []
  #nextID = 0
  /** That the reader has run. @type {{at: number, line: string}[]} */
  #lines = []

  /** @param {Program} program */
  constructor(program) {
    this.#program = program
  }

  get #now() {
    return this.recording.timeline.now
  }

  /** @param {number} stage */
  start(stage) {
    this.#program.start(stage)
    this.#receive()
    this.#save()
  }

  /** @param {number} until */
  advance(until) {
    while (this.#now < until) {
      const before = this.#now
      const nextCheckpoint = (Math.floor(before / NEAR) + 1) * NEAR
      this.#program.advance(Math.min(until, nextCheckpoint))
      this.#receive()

      if (this.#now === before) return // it has ended
      if (this.#now === nextCheckpoint) this.#save()
    }
  }

  /**
   * run runs a line right after a moment, and forgets what came later. Each line gets a microsecond of its own, so that
   * the reader can go back to between two of them.
   * @param {string} line
   * @param {number} moment
   */
  run(line, moment) {
    const earliest = this.#checkpoints[0].at // a reset has prepared the cluster until then
    const at = (Math.round(Math.max(moment, earliest) * 1000) + 1) / 1000

    this.#rewind(at)
    this.#runAt({ at, line })
  }

  /**
   * linesAfter returns those that a line at this moment would replace.
   * @param {number} moment
   */
  linesAfter(moment) {
    return this.#lines.filter(({ at }) => at > moment + MICROSECOND / 2)
  }

  /**
   * repeat runs lines again at their times, after all others.
   * @param {{at: number, line: string}[]} lines
   */
  repeat(lines) {
    for (const { at, line } of lines) this.run(line, Math.max(at - MICROSECOND, this.#lines.at(-1)?.at ?? 0))
  }

  /** @param {{at: number, line: string}} timed */
  #runAt(timed) {
    this.advance(timed.at)
    this.#lines.push(timed)
    this.#program.run(timed.line)
    this.#receive()
    this.#save()
  }

  /**
   * #rewind restores the latest checkpoint before a time, and runs the lines between the two again.
   * @param {number} at
   */
  #rewind(at) {
    const index = this.#checkpoints.findLastIndex(checkpoint => checkpoint.at < at)
    const { id, recording, lines } = this.#checkpoints[index]

    this.#forget(index + 1, Infinity)
    this.#program.restore(id)
    this.recording = recording.copy()

    for (const timed of this.#lines.splice(lines)) {
      if (timed.at < at) this.#runAt(timed)
    }
  }

  #receive() {
    /** @type {Event[]} */
    const events = JSON.parse(this.#program.events())

    const isNewCluster = Boolean(events[0]?.cluster)
    if (isNewCluster) {
      this.recording = new Recording()
      this.#lines = []
      this.#forget(0, Infinity)
    }
    for (const event of events) this.recording.add(event)
  }

  #save() {
    const id = this.#nextID++
    this.#program.save(id)
    this.#checkpoints.push({ id, at: this.#now, recording: this.recording.copy(), lines: this.#lines.length })

    const aged = this.#checkpoints.length - RECENT - 1
    const isNeedless = aged > 0 && this.#checkpoints[aged + 1].at - this.#checkpoints[aged - 1].at <= FAR
    if (isNeedless) this.#forget(aged, 1)
  }

  /** @param {number} first @param {number} count */
  #forget(first, count) {
    for (const { id } of this.#checkpoints.splice(first, count)) this.#program.forget(id)
  }
}
