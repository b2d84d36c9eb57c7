// The few steps that tell what a command has caused.
/** @import { Turn } from './timeline.js' */
import { appendOf, milestoneOf, plainDeedOf, surpriseOf } from './deeds.js'

/**
 * @typedef {object} Highlight
 * @property {string} deed
 * @property {string} [plain] the same without terms and logs, if it's worth telling
 * @property {string[]} nodes that have done it
 * @property {number} shown when the first of them does it
 */

const MAX_HIGHLIGHTS = 12

export class Highlights {
  /** The latest command that has changed something. */
  line = ''
  /** @type {Highlight[]} */
  all = []

  /** The latest command, until it changes something. @type {string | undefined} */
  #next

  /** @param {string} line */
  begin(line) {
    this.#next = line
  }

  /** noteChange forgets what an earlier command has caused. */
  noteChange() {
    if (this.#next === undefined) return
    this.line = this.#next
    this.all = []
    this.#next = undefined
  }

  /**
   * weigh says what a step is, if it's the first of its kind since the command.
   * @param {Turn} turn
   */
  weigh(turn) {
    const surprise = surpriseOf(turn)
    const deed = surprise ?? milestoneOf(turn)
    const isRepeated = this.#next === undefined && this.all.some(highlight => highlight.deed === deed)
    if (!deed || isRepeated) return undefined
    return surprise ? 'surprise' : 'milestone'
  }

  /** @param {Turn} turn @param {number} shown */
  addTurn(turn, shown) {
    const { before, after } = turn
    const deed = surpriseOf(turn) ?? milestoneOf(turn) ?? appendOf(turn)
    const plain = before.role === after.role ? undefined : plainDeedOf(turn)
    if (deed) this.add(after.name, { deed, plain, shown })
  }

  /** @param {string} name @param {Omit<Highlight, 'nodes'>} highlight */
  add(name, highlight) {
    this.noteChange()
    const same = this.all.find(({ deed }) => deed === highlight.deed)
    if (same) same.nodes = [...new Set([...same.nodes, name])]
    else if (this.all.length < MAX_HIGHLIGHTS) this.all.push({ ...highlight, nodes: [name] })
  }
}
