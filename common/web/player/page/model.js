// A recording, and the picture of the cluster at any time. The picture depends on nothing but the recording and the time.
import { Checker, remember } from './safety.js'

const KEPT = 60 // entries of a log that are remembered for each step
const LISTED = 8 // entries that a node lists in a trace
// Of a long run, the page remembers the end.
const MAX_MOMENTS = 20_000
const MAX_MESSAGES = 60_000

/** latest returns the last item of a list that happened at t or before. Lists are in the order of time. */
export function latest(list, t) { return list[after(list, t) - 1] }

/** after returns the position of the first item that happened after t. */
function after(list, t) {
  let low = 0, high = list.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (list[middle].at <= t) low = middle + 1
    else high = middle
  }
  return low
}

/** positions reads entries of a trace: "1..3@1 4@2". Of a long range it returns the end. */
export function positions(text = '') {
  const entries = []
  for (const [, first, last, term] of text.matchAll(/(?:(\d+)\.\.)?(\d+)@(\d+)/g)) {
    for (let index = Math.max(+(first ?? last), +last - KEPT); index <= +last; index++) entries.push({ index, term: +term })
  }
  return entries
}

/** nameOf returns what people call a node: n1 for n1#5f0c9a17e2b4d638. */
function nameOf(id) { return id?.split('#')[0] }

/** named returns an event with names instead of IDs. A node that replaces one of the same name takes its place. */
function named({ process, step, message, ...rest }) {
  return {
    ...rest,
    process: process && { ...process, node: nameOf(process.node) },
    step: step && { ...step, node: nameOf(step.node) },
    message: message && { ...message, from: nameOf(message.from), to: nameOf(message.to) },
  }
}

export class Recording {
  start = 0 // the first step
  end = 0
  cluster = { title: '', contact: 300 }
  nodes = new Map() // by name, what happened to each
  messages = []
  commands = []
  faults = []
  reasons = []
  moments = [] // times at which one can stop
  texts = new Map() // of commands in the log, by index@term
  committed = new Map() // term and time of entries that a node knew to be committed, by index
  checker = new Checker()
  longest = 0 // time that a message took

  add(event) {
    this.end = Math.max(this.end, event.at)
    const { at, cluster, process, step, store, message, command, faults } = named(event)
    if (cluster) this.cluster = cluster
    if (process) this.node(process.node).processes.push({ at, state: process.state })
    const begins = !this.moments.length, visible = step || command
    if (begins && visible) this.start = at
    if (step) this.addStep(at, step)
    if (store) this.node(store.node).stores.push({ at, values: store.values })
    if (message) return this.addMessage(at, message)
    if (command) this.commands.push({ at, ...command })
    if (faults) this.faults.push({ at, faults })
    if (begins && !visible || Object.keys(event).length < 2) return // nothing to see yet, or only the time has passed
    if (this.moments.at(-1) !== at) this.moments.push(at)
    if (this.moments.length > MAX_MOMENTS) this.forget()
  }

  /** forget drops what happened in the first half of the moments, but keeps the state after it. */
  forget() {
    this.moments = this.moments.slice(MAX_MOMENTS / 2)
    this.start = this.moments[0]
    for (const owner of [this, ...this.nodes.values()]) {
      for (const [name, list] of Object.entries(owner)) {
        if (list[0]?.at !== undefined) owner[name] = list.slice(Math.max(0, after(list, this.start) - 1))
      }
    }
  }

  node(name) {
    if (!this.nodes.has(name)) this.nodes.set(name, { name, processes: [], steps: [], stores: [], contacts: [] })
    return this.nodes.get(name)
  }

  addStep(at, { node: name, before, after: state = {}, because = [], persist = '', commit, log }) {
    const node = this.node(name), previous = node.steps.at(-1)
    const persisted = []
    for (const [, index, term, text] of persist.replace(/(up to|after) \d+@\d+/g, '').matchAll(/(\d+)@(\d+) (.*?)(?=,? *\d+@\d+ | and \d+ more|$)/g)) {
      persisted.push({ index: +index, term: +term })
      remember(this.texts, index + '@' + term, text.trim(), MAX_MOMENTS)
    }
    const compacted = before && !log ? state.last_index : beginning(log, state.last_index) ?? previous?.compacted ?? 0
    const step = { at, ...state, compacted, log: extend(before ? previous?.log : [], persisted, positions(log), before?.last_index, state.last_index) }
    step.log = step.log.filter(e => e.index > compacted)
    if (!state.role) return // it isn't a step of a node
    node.steps.push(step)
    for (const { index, term } of step.log) if (index <= state.commit_index) remember(this.committed, index, { term, at })
    // A node that gets no votes tries again and again, for the same reason.
    const again = state.role.endsWith('candidate') && previous?.role === state.role
    if (because.length && !again) this.reasons.push({ at, node: name, text: because.findLast(reason => reason.startsWith('§')) ?? because.at(-1) })
    this.checker.step(step, name, positions(commit))
  }

  addMessage(at, message) {
    if (message.from === message.to) return // a new node dials its predecessor, whose address it has now
    this.longest = Math.max(this.longest, at - message.sent)
    this.messages.push({ at, ...message })
    if (this.messages.length > MAX_MESSAGES * 1.2) this.messages = this.messages.slice(-MAX_MESSAGES)
    if (/^(append|heartbeat|snapshot)$/.test(message.type) && !message.lost) {
      const { contacts } = this.node(message.to), last = contacts.at(-1)
      if (last?.term === message.term && at - last.end < this.cluster.contact) last.end = at
      else contacts.push({ at, end: at, term: message.term })
    }
  }

  /** at returns the picture at time t. Messages stay in it for a while after they have arrived. */
  at(t, stay = 0) {
    const nodes = [...this.nodes.values()].map(node => this.nodeAt(node, t)).filter(node => node.state !== 'gone')
    // A node that has restarted doesn't know yet what is committed, but it's still committed.
    const committed = ({ index, term }) => this.committed.get(index)?.term === term && this.committed.get(index).at <= t
    for (const node of nodes) node.log = node.log.map(e => ({ ...e, committed: e.index <= node.commit_index || committed(e) }))
    return {
      nodes: nodes.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })),
      messages: this.messages.slice(after(this.messages, t - stay), after(this.messages, t + this.longest)).filter(m => m.sent <= t),
      faults: latest(this.faults, t)?.faults ?? [],
      reason: latest(this.reasons, t),
      sentence: this.commands.findLast(({ at, line }) => at <= t && line.startsWith('#')),
      commands: this.commands.slice(Math.max(0, after(this.commands, t) - 50), after(this.commands, t)),
      violations: this.checker.violations.filter(violation => violation.at <= t),
    }
  }

  nodeAt(node, t) {
    const step = latest(node.steps, t), contact = latest(node.contacts, t)
    const state = latest(node.processes, t)?.state ?? (step && !node.processes.length ? 'running' : 'gone')
    return {
      name: node.name, state, term: 0, commit_index: 0, log: [], ...step,
      role: state === 'running' ? step?.role ?? 'running' : state,
      // Does it still receive messages from the leader?
      contact: contact !== undefined && contact.term === step?.term && t - contact.end < this.cluster.contact,
      store: latest(node.stores, t)?.values,
    }
  }
}

/**
 * beginning returns the index before a log, which a snapshot replaces up to there. Long logs are listed from their
 * LISTED-th last entry on, so there it's unknown.
 */
function beginning(log, last) {
  const first = parseInt(log)
  return first && last - first + 1 !== LISTED ? first - 1 : undefined
}

/**
 * extend returns the end of a log after a step: what it was before, up to the first entry that the step has persisted, then
 * these entries, and those that the trace lists.
 */
function extend(log = [], persisted, listed, lastBefore = 0, last) {
  const first = Math.min(lastBefore + 1, last + 1, ...persisted.map(e => e.index), ...listed.slice(0, 1).map(e => e.index))
  const entries = new Map()
  for (const e of [...log.filter(e => e.index < first), ...persisted, ...listed]) if (e.index <= last) entries.set(e.index, e)
  const known = [...entries.values()].sort((a, b) => a.index - b.index), all = []
  for (const e of known) { // terms never fall along a log, so what lies between two entries of a term has this term
    const previous = all.at(-1)
    if (previous?.term === e.term) for (let index = Math.max(previous.index + 1, e.index - KEPT); index < e.index; index++) all.push({ index, term: e.term })
    all.push(e)
  }
  return all.slice(-KEPT)
}
