// The five properties of Figure 3, checked on what the nodes say about themselves. Nodes are recorded one after the other, so
// no check depends on the order of steps of different nodes.

export const properties = [
  ['Election Safety', 'a term has at most one leader'],
  ['Leader Append-Only', 'a leader never changes or deletes entries of its log'],
  ['Log Matching', 'logs that share an entry are the same up to it'],
  ['Leader Completeness', 'later leaders have all committed entries'],
  ['State Machine Safety', 'no two nodes apply different entries at an index'],
]

const MAX_KNOWN = 2000 // entries and terms that are remembered

export class Checker {
  violations = []
  previous = new Map() // last step, by node
  leaders = new Map() // the first step as the leader, by term
  before = new Map() // the term of the entry before, by index@term
  committed = new Map() // by index

  violated(property, at, text) {
    if (!this.violations.some(v => v.property === property)) this.violations.push({ property, at, text })
  }

  /** step checks the state after a step of a node, which has newly applied the given entries. */
  step(state, node, applied) {
    const { at, role, term, log } = state, previous = this.previous.get(node)
    this.previous.set(node, state)
    if (role === 'leader') this.leader(state, node, previous?.role === 'leader' && previous.term === term ? previous : undefined)
    log.forEach((e, i) => {
      if (i === 0 || log[i - 1].index !== e.index - 1 || previous?.log.includes(e) && previous.log.includes(log[i - 1])) return
      const key = e.index + '@' + e.term, known = remember(this.before, key, { term: log[i - 1].term, node })
      if (known.term !== log[i - 1].term) {
        this.violated(2, at, `${known.node} and ${node} have the same entry ${e.index} of term ${e.term}, but not the same before it`)
      }
    })
    for (const e of applied) {
      const known = remember(this.committed, e.index, { ...e, node, during: term })
      if (known.term !== e.term) this.violated(4, at, `${known.node} and ${node} have applied different entries at index ${e.index}`)
      known.during = Math.min(known.during, term)
      for (const leader of this.leaders.values()) this.complete(leader, known, at)
    }
  }

  leader(state, node, previous) {
    const first = remember(this.leaders, state.term, { ...state, node })
    if (first.node !== node) this.violated(0, state.at, `${first.node} and ${node} are both leaders in term ${state.term}`)
    if (first.at === state.at) for (const e of this.committed.values()) this.complete(first, e, state.at)
    const changed = previous?.log.find(e => e.index > state.last_index || state.log.some(f => f.index === e.index && f.term !== e.term))
    if (changed) this.violated(1, state.at, `${node} has changed entry ${changed.index} while it was the leader`)
  }

  /** complete checks that a leader has an entry that was committed in an earlier term. */
  complete(leader, entry, at) {
    if (entry.during >= leader.term) return
    const own = leader.log.find(e => e.index === entry.index)
    if (entry.index > leader.last_index || own && own.term !== entry.term) {
      this.violated(3, at, `${leader.node}, the leader of term ${leader.term}, lacks entry ${entry.index}, which was committed in term ${entry.during}`)
    }
  }
}

/** remember returns what a map has for a key, and stores value if there is nothing. It forgets the oldest beyond most. */
export function remember(map, key, value, most = MAX_KNOWN) {
  if (!map.has(key)) map.set(key, value)
  const known = map.get(key)
  if (map.size > most) map.delete(map.keys().next().value)
  return known
}
