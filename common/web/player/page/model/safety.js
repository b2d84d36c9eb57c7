// Checks the five safety properties in Figure 3 of the Raft paper against the state that a cluster's nodes report.
/** @import { Entry } from './events.js' */
/** @import { Node } from './node.js' */
import { remember } from './lists.js'
import { entryAt } from './node.js'
import { quote } from './words.js'

export const PROPERTIES = {
  'Election Safety': 'a term has at most one leader',
  'Leader Append-Only': 'a leader never changes or deletes entries of its log',
  'Log Matching': 'logs that share an entry are identical up to that entry',
  'Leader Completeness': 'later leaders have all committed entries',
  'State Machine Safety': 'no two nodes apply different entries at the same index',
}

/**
 * @typedef {Partial<Record<string, Violation>>} Violations by property
 *
 * @typedef {object} Violation
 * @property {string} text what has happened
 * @property {string[]} nodes the nodes that violate the property
 * @property {number} [index] the log index of the violation
 * @property {Entry[]} [entries] the entry that each of the nodes had at that index
 * @property {Entry[]} [lost] committed entries that the node lacks
 *
 * @typedef {Entry & {node: string, during: number}} Applied during is the first term in which a node applied it
 */

export class Checker {
  /** The first violation of each property. @type {Violations} */
  violations = {}
  /** The state of each term's leader when it became the leader. @type {Map<number, Node>} */
  #leaders = new Map()
  /**
   * The first entry seen with each index and term.
   * @type {Map<string, {entry: Entry, previous?: Entry, node: string}>}
   */
  #positions = new Map()
  /** @type {Map<number, Applied>} */
  #applied = new Map()

  /** @param {Node} before @param {Node} after */
  check(before, after) {
    if (after.role === 'leader') {
      const ledBefore = before.role === 'leader' && before.term === after.term
      if (ledBefore) this.#checkAppendOnly(before, after)
      else this.#checkNewLeader(after)
    }

    this.#checkLogMatching(after)

    for (const entry of after.log) {
      const applied = before.applied_index < entry.index && entry.index <= after.applied_index
      if (applied) this.#checkApplied(after, entry)
    }
  }

  /** @param {Node} node */
  #checkNewLeader(node) {
    const first = remember(this.#leaders, node.term, node)
    if (first.name !== node.name) {
      const text = `${first.name} and ${node.name} both became the leader of term ${node.term}`
      this.#violated('Election Safety', { text, nodes: [first.name, node.name] })
    }

    this.#checkCompleteness(node, [...this.#applied.values()])
  }

  /** @param {Node} before @param {Node} after */
  #checkAppendOnly(before, after) {
    const lost = before.log.find(entry => lacks(after, entry))
    if (!lost) return

    const text = `${after.name} has changed entry ${lost.index} while it was the leader`
    const replacement = entryAt(after, lost.index)
    const entries = replacement && [replacement]
    this.#violated('Leader Append-Only', { text, nodes: [after.name], index: lost.index, entries })
  }

  /** @param {Node} node */
  #checkLogMatching({ name, log }) {
    log.forEach((entry, i) => {
      const previous = log[i - 1]
      const known = remember(this.#positions, `${entry.index}@${entry.term}`, { entry, previous, node: name })
      if (!differ(known.entry, entry) && !differ(known.previous, previous)) return

      const both = `${known.node} and ${name} both have entry ${entry.index} from term ${entry.term}`
      const text = `${both}, but their logs aren’t identical up to that point`
      const entries = /** @type {Entry[]} */ (
        differ(known.entry, entry) ? [known.entry, entry] : [known.previous, previous]
      )
      this.#violated('Log Matching', { text, nodes: [known.node, name], index: entries[0].index, entries })
    })
  }

  /** @param {Node} node @param {Entry} entry */
  #checkApplied({ name, term }, entry) {
    const known = remember(this.#applied, entry.index, { ...entry, node: name, during: term })
    if (differ(known, entry)) {
      const text = `${known.node} applied ${labelOf(known)} at index ${entry.index}, but ${name} applied ${labelOf(entry)}`
      this.#violated('State Machine Safety', {
        text,
        nodes: [known.node, name],
        index: entry.index,
        entries: [known, entry],
      })
    }

    known.during = Math.min(known.during, term)
    for (const leader of this.#leaders.values()) this.#checkCompleteness(leader, [known])
  }

  /** @param {Node} leader @param {Applied[]} applied */
  #checkCompleteness(leader, applied) {
    const lost = applied.filter(entry => entry.during < leader.term && lacks(leader, entry))
    if (lost.length === 0) return

    const [{ index, during }] = lost
    const entry = `entry ${index}, which was committed in term ${during}`
    const text = `${leader.name} became the leader of term ${leader.term} without ${entry}`
    this.#violated('Leader Completeness', { text, nodes: [leader.name], index, lost })
  }

  /** @param {keyof PROPERTIES} property @param {Violation} violation */
  #violated(property, violation) {
    this.violations[property] ??= violation
  }
}

/** @param {Entry} entry */
const labelOf = ({ text, term }) => `${text ? quote(text) : 'an entry'} from term ${term}`

/**
 * lacks reports whether a node is known not to have an entry.
 * @param {Node} node
 * @param {Entry} entry
 */
export function lacks(node, entry) {
  if (entry.index > node.last_index) return true

  return differ(entryAt(node, entry.index), entry) // we see only the end of the log
}

/**
 * differ reports whether two entries at one index are known to differ.
 * @param {Entry} [a]
 * @param {Entry} [b]
 */
function differ(a, b) {
  if (!a || !b) return false
  if (a.term !== b.term) return true
  return Boolean(a.text && b.text) && a.text !== b.text
}
