// The five properties of Figure 3, checked on what the nodes of one cluster say about themselves.
/** @import { Entry } from './events.js' */
/** @import { Node } from './node.js' */
import { remember } from './lists.js'
import { entryAt } from './node.js'

export const PROPERTIES = {
  'Election Safety': 'a term has at most one leader',
  'Leader Append-Only': 'a leader never changes or deletes entries of its log',
  'Log Matching': 'logs that share an entry are the same up to it',
  'Leader Completeness': 'later leaders have all committed entries',
  'State Machine Safety': 'no two nodes apply different entries at an index',
}

/**
 * @typedef {Partial<Record<string, string>>} Violations what has happened, by property
 * @typedef {Entry & {node: string, during: number}} Applied during is the first term in which a node applied it
 */

export class Checker {
  /** The first violation of each property. @type {Violations} */
  violations = {}
  /** The leader of each term, as it began. @type {Map<number, Node>} */
  #leaders = new Map()
  /** The term of the entry before each position. @type {Map<string, {term: number, node: string}>} */
  #predecessors = new Map()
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
      this.#violated('Election Safety', `${first.name} and ${node.name} are both leaders in term ${node.term}`)
    }

    for (const entry of this.#applied.values()) this.#checkCompleteness(node, entry)
  }

  /** @param {Node} before @param {Node} after */
  #checkAppendOnly(before, after) {
    const lost = before.log.find(entry => lacks(after, entry))
    if (lost) this.#violated('Leader Append-Only', `${after.name} has changed entry ${lost.index} as the leader`)
  }

  /** @param {Node} node */
  #checkLogMatching({ name, log }) {
    for (let i = 1; i < log.length; i++) {
      const { index, term } = log[i]
      const known = remember(this.#predecessors, `${index}@${term}`, { term: log[i - 1].term, node: name })
      if (known.term === log[i - 1].term) continue

      this.#violated('Log Matching', `${known.node} and ${name} share entry ${index}, but not the one before it`)
    }
  }

  /** @param {Node} node @param {Entry} entry */
  #checkApplied({ name, term }, entry) {
    const known = remember(this.#applied, entry.index, { ...entry, node: name, during: term })
    if (known.term !== entry.term) {
      this.#violated(
        'State Machine Safety',
        `${known.node} and ${name} applied different entries at index ${entry.index}`,
      )
    }

    known.during = Math.min(known.during, term)
    for (const leader of this.#leaders.values()) this.#checkCompleteness(leader, known)
  }

  /** @param {Node} leader @param {Applied} entry */
  #checkCompleteness(leader, entry) {
    if (entry.during < leader.term && lacks(leader, entry)) {
      const text = `${leader.name} leads term ${leader.term} without entry ${entry.index}`
      this.#violated('Leader Completeness', `${text}, which was committed in term ${entry.during}`)
    }
  }

  /** @param {keyof PROPERTIES} property @param {string} text */
  #violated(property, text) {
    this.violations[property] ??= text
  }
}

/**
 * lacks reports whether a node is known not to have an entry.
 * @param {Node} node
 * @param {Entry} entry
 */
function lacks(node, entry) {
  if (entry.index > node.last_index) return true

  const own = entryAt(node, entry.index) // we see only the end of the log
  return own !== undefined && own.term !== entry.term
}
