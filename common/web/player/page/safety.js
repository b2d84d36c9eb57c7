// The five properties of Figure 3, checked on what the nodes say about themselves. Nodes are recorded one after the
// other, so no check depends on the order of steps of different nodes.

export const PROPERTIES = {
  'Election Safety': 'a term has at most one leader',
  'Leader Append-Only': 'a leader never changes or deletes entries of its log',
  'Log Matching': 'logs that share an entry are the same up to it',
  'Leader Completeness': 'later leaders have all committed entries',
  'State Machine Safety': 'no two nodes apply different entries at an index',
}

const MAX_KNOWN = 2000 // entries and terms that are remembered

export class Checker {
  violations = [] // the first one of each property
  previous = new Map() // last step, by node
  leaders = new Map() // the first step as the leader, by term
  before = new Map() // the term of the entry before, by index@term
  committed = new Map() // by index

  /** step checks the state after a step of a node, which has newly applied the given entries. */
  step(state, node, applied) {
    const previous = this.previous.get(node)
    this.previous.set(node, state)

    if (state.role === 'leader') {
      this.checkLeader(state, node)
      const ledBefore = previous?.role === 'leader' && previous.term === state.term
      if (ledBefore) this.checkAppendOnly(state, node, previous.log)
    }

    this.checkLogMatching(state, node, previous?.log ?? [])
    for (const entry of applied) this.checkApplied(state, node, entry)
  }

  checkLeader(state, node) {
    const first = remember(this.leaders, state.term, { ...state, node })
    if (first.node !== node) {
      this.violated('Election Safety', state.at, `${first.node} and ${node} are both leaders in term ${state.term}`)
    }

    if (first.at === state.at) {
      for (const entry of this.committed.values()) this.checkCompleteness(first, entry, state.at)
    }
  }

  checkAppendOnly(state, node, logBefore) {
    const lost = logBefore.find(entry => lacks(state, entry))
    if (lost) {
      this.violated('Leader Append-Only', state.at, `${node} has changed entry ${lost.index} while it was the leader`)
    }
  }

  checkLogMatching({ at, log }, node, logBefore) {
    for (let i = 1; i < log.length; i++) {
      const entry = log[i]
      const before = log[i - 1]
      const adjacent = before.index === entry.index - 1
      const checked = logBefore.includes(entry) && logBefore.includes(before)
      if (!adjacent || checked) continue

      const known = remember(this.before, `${entry.index}@${entry.term}`, { term: before.term, node })
      if (known.term !== before.term) {
        this.violated('Log Matching', at, `${known.node} and ${node} have the same entry ${entry.index} ` +
          `of term ${entry.term}, but not the same before it`)
      }
    }
  }

  checkApplied({ at, term }, node, entry) {
    const known = remember(this.committed, entry.index, { ...entry, node, during: term })
    if (known.term !== entry.term) {
      this.violated('State Machine Safety', at,
        `${known.node} and ${node} have applied different entries at index ${entry.index}`)
    }

    known.during = Math.min(known.during, term)
    for (const leader of this.leaders.values()) this.checkCompleteness(leader, known, at)
  }

  /** checkCompleteness checks that a leader has an entry, if that was committed in an earlier term. */
  checkCompleteness(leader, entry, at) {
    if (entry.during < leader.term && lacks(leader, entry)) {
      this.violated('Leader Completeness', at, `${leader.node}, the leader of term ${leader.term}, ` +
        `lacks entry ${entry.index}, which was committed in term ${entry.during}`)
    }
  }

  violated(property, at, text) {
    if (!this.violations.some(v => v.property === property)) this.violations.push({ property, at, text })
  }
}

/** lacks reports whether a node is known not to have an entry. We see only the end of its log. */
function lacks(state, entry) {
  if (entry.index > state.last_index) return true
  return state.log.some(own => own.index === entry.index && own.term !== entry.term)
}

/** remember returns what a map has for a key, or else stores and returns value. It forgets the oldest beyond most. */
export function remember(map, key, value, most = MAX_KNOWN) {
  if (!map.has(key)) map.set(key, value)
  const known = map.get(key)

  if (map.size > most) {
    const [oldest] = map.keys()
    map.delete(oldest)
  }
  return known
}
