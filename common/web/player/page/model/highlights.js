// The few steps that tell what a command has caused.
/** @import { Turn } from './timeline.js' */
import { milestoneOf, repairOf, surpriseOf } from './deeds.js'

/** @typedef {{deed: string, nodes: string[], shown: number}} Highlight shown is when the first of the nodes does it */

const MAX_HIGHLIGHTS = 12

export class Highlights {
  /** The latest command that has any. */
  line = ''
  /** @type {Highlight[]} */
  all = []

  #running = ''
  #hasBegun = false

  /** @param {string} line */
  begin(line) {
    this.#running = line
    this.#hasBegun = false
  }

  /**
   * isSurprise reports whether a step is the first of its kind since the command, and needs time to be read.
   * @param {Turn} turn
   */
  isSurprise(turn) {
    const deed = surpriseOf(turn)
    return deed !== undefined && !(this.#hasBegun && this.all.some(highlight => highlight.deed === deed))
  }

  /** @param {Turn} turn @param {number} shown */
  add(turn, shown) {
    const { name } = turn.after
    const isListed = this.#hasBegun && this.all.some(highlight => highlight.nodes.includes(name))
    const deed = surpriseOf(turn) ?? milestoneOf(turn) ?? (isListed ? repairOf(turn) : undefined)
    if (!deed) return

    if (!this.#hasBegun) {
      this.line = this.#running
      this.all = []
      this.#hasBegun = true
    }

    const same = this.all.find(highlight => highlight.deed === deed)
    if (same) same.nodes = [...new Set([...same.nodes, name])]
    else if (this.all.length < MAX_HIGHLIGHTS) this.all.push({ deed, nodes: [name], shown })
  }
}
