// A recording, and the picture of the cluster at any time. The picture depends on nothing else.
import { compactedAfter, logAfter, persistedEntries, positions } from './log.js'
import { Checker, remember } from './safety.js'

// Of a long run, the page remembers the end.
const MAX_MOMENTS = 20_000
const MAX_MESSAGES = 60_000

const SHOWN_COMMANDS = 50

/** isSentence reports whether a command is a comment, which tells the visitor what happens. */
export const isSentence = command => command.line.startsWith('#')

export const positionOf = entry => `${entry.index}@${entry.term}`

/** latest returns the last item of a list that happened at t or before. Lists are in the order of time. */
function latest(list, t) { return list[after(list, t) - 1] }

/** after returns the position of the first item that happened after t. */
function after(list, t) {
  let low = 0
  let high = list.length
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (list[middle].at <= t) low = middle + 1
    else high = middle
  }
  return low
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
    const onlyTime = Object.keys(event).length === 1
    if (onlyTime) return

    const { at, cluster, process, step, store, message, command, faults } = named(event)
    if (cluster) this.cluster = cluster
    if (process) this.node(process.node).processes.push({ at, state: process.state })
    if (step) this.addStep(at, step)
    if (store) this.node(store.node).stores.push({ at, values: store.values })
    if (message) this.addMessage(at, message)
    if (command) this.commands.push({ at, ...command })
    if (faults) this.faults.push({ at, faults })

    const hasBegun = this.moments.length > 0 // before the first step or command, there is nothing to see
    const isMoment = hasBegun ? !message : step || command
    if (isMoment) this.addMoment(at)
  }

  addMoment(at) {
    if (this.moments.length === 0) this.start = at
    if (this.moments.at(-1) !== at) this.moments.push(at)
    if (this.moments.length > MAX_MOMENTS) this.forget()
  }

  /** forget drops what happened in the first half of the moments, but keeps the state after it. */
  forget() {
    this.moments = this.moments.slice(MAX_MOMENTS / 2)
    this.start = this.moments[0]

    const lists = [this.messages, this.commands, this.faults, this.reasons]
    for (const node of this.nodes.values()) lists.push(node.processes, node.steps, node.stores, node.contacts)

    for (const list of lists) {
      const outdated = after(list, this.start) - 1
      if (outdated > 0) list.splice(0, outdated)
    }
  }

  node(name) {
    if (!this.nodes.has(name)) this.nodes.set(name, { name, processes: [], steps: [], stores: [], contacts: [] })
    return this.nodes.get(name)
  }

  addStep(at, step) {
    const persisted = persistedEntries(step.persist)
    for (const e of persisted) remember(this.texts, positionOf(e), e.text, MAX_MOMENTS)
    if (!step.after?.role) return // it only says what some entries hold

    const { steps } = this.node(step.node)
    const previous = steps.at(-1)
    const compacted = compactedAfter(step, previous?.compacted)
    const log = logAfter(step, persisted, previous?.log).filter(e => e.index > compacted)
    const state = { at, ...step.after, compacted, log }
    steps.push(state)

    for (const { index, term } of log) {
      if (index <= state.commit_index) remember(this.committed, index, { term, at })
    }

    // A node that gets no votes tries again and again, for the same reason.
    const again = state.role.endsWith('candidate') && previous?.role === state.role
    if (!again) this.addReason(at, step)

    this.checker.step(state, step.node, positions(step.commit))
  }

  /** addReason keeps the last reason of a step, and prefers those that quote the paper. */
  addReason(at, { node, because = [] }) {
    const text = because.findLast(reason => reason.startsWith('§')) ?? because.at(-1)
    if (text) this.reasons.push({ at, node, text })
  }

  addMessage(at, message) {
    if (message.from === message.to) return // a new node dials its predecessor, whose address it has now

    this.longest = Math.max(this.longest, at - message.sent)
    this.messages.push({ at, ...message })
    if (this.messages.length > MAX_MESSAGES * 1.2) this.messages = this.messages.slice(-MAX_MESSAGES)

    const fromLeader = ['append', 'heartbeat', 'snapshot'].includes(message.type)
    if (fromLeader && !message.lost) this.addContact(at, message)
  }

  /** addContact begins or extends a period in which a node receives messages from a leader. */
  addContact(at, { to, term }) {
    const { contacts } = this.node(to)
    const last = contacts.at(-1)
    if (this.lasts(last, term, at)) {
      last.end = at
    } else {
      contacts.push({ at, end: at, term })
    }
  }

  /** lasts reports whether a contact is with the leader of a term, and hasn't timed out at time t. */
  lasts(contact, term, t) {
    if (!contact) return false
    return contact.term === term && t - contact.end < this.cluster.contact
  }

  /** at returns the picture at time t. Messages stay in it for a while after they have arrived. */
  at(t, stay) {
    const nodes = [...this.nodes.values()].map(node => this.nodeAt(node, t)).filter(node => node.state !== 'gone')
    nodes.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))

    const arriving = this.messages.slice(after(this.messages, t - stay), after(this.messages, t + this.longest))
    const commands = this.commands.slice(0, after(this.commands, t))

    return {
      nodes,
      messages: arriving.filter(m => m.sent <= t),
      faults: latest(this.faults, t)?.faults ?? [],
      reason: latest(this.reasons, t),
      sentence: commands.findLast(isSentence),
      commands: commands.slice(-SHOWN_COMMANDS),
      violations: this.checker.violations.filter(violation => violation.at <= t),
    }
  }

  nodeAt(node, t) {
    const step = latest(node.steps, t) ?? { role: 'running', term: 0, commit_index: 0, log: [] }
    const state = processAt(node, t)

    // A node that has restarted doesn't know yet what is committed, but it's still committed.
    const log = step.log.map(e => ({ ...e, committed: e.index <= step.commit_index || this.isCommitted(e, t) }))

    return {
      ...step,
      name: node.name,
      state,
      role: state === 'running' ? step.role : state,
      log,
      contact: this.lasts(latest(node.contacts, t), step.term, t),
      store: latest(node.stores, t)?.values,
    }
  }

  /** isCommitted reports whether any node has known by time t that an entry is committed. */
  isCommitted(entry, t) {
    const known = this.committed.get(entry.index)
    return known?.term === entry.term && known.at <= t
  }
}

/** processAt returns the state of a node's process. If that isn't recorded, the node runs from its first step on. */
function processAt(node, t) {
  if (node.processes.length > 0) return latest(node.processes, t)?.state ?? 'gone'
  return latest(node.steps, t) ? 'running' : 'gone'
}
