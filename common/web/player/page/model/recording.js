// Turns events into frames and flights, and gives the picture at any time. Of a long run, it keeps the end.
/** @import { Cluster, Command, Delivery, Event, Fault, Message, Process, Step, Store, Timer } from './events.js' */
/** @import { Node } from './node.js' */
/** @import { Turn } from './timeline.js' */
import { callsAfter } from './calls.js'
import { fieldsOf, linkOf, nameOf, receivedIn } from './events.js'
import { FLIGHT, Flights } from './flights.js'
import { Highlights } from './highlights.js'
import { byNumber, pushBounded, remember } from './lists.js'
import { isHeartbeat, isReply, labelOf } from './messages.js'
import { afterProcess, afterStep, isCampaigning, isDown, newNode } from './node.js'
import { Routine } from './routine.js'
import { Checker } from './safety.js'
import { sinceOnlyWrite } from './stores.js'
import { isStretched, Timeline } from './timeline.js'
import { Timers } from './timers.js'

/** @typedef {ReturnType<Recording['picture']>} Picture */

// How long the playback takes at least: for a step, a change of a role or a process, and a timer that runs out.
const STEP = 100
const CHANGE = 500
const TIMEOUT = 2500

/** The first step of its kind since a command takes this long, so that its sentence can be read. */
const READING = { milestone: 1200, surprise: 2500 }

/** Of a client's messages with the same words since a command, this many are worth a look. The rest are retries. */
const MAX_REPEATS = 3

/** A message of which we hear no more disappears after this time. */
const PATIENCE = 3000

const MAX_COMMANDS = 400

export class Recording {
  /** @type {Cluster} */
  cluster = { title: 'Raft', features: [] }
  timeline = new Timeline()
  flights = new Flights()
  highlights = new Highlights()
  /** @type {(Command & {at: number, shown: number})[]} */
  commands = []
  /** When the playback shows the latest command begin, or else the process or link that it has changed. */
  latestCause = 0

  #timers = new Timers()
  #routine = new Routine()
  #isRegistering = false
  /** How often a client's message has had these words since the latest command. @type {Map<string, number>} */
  #clientWords = new Map()
  /** One for each cluster ID. @type {Map<string, Checker>} */
  #checkers = new Map()
  /** The latest background message on each link. @type {Map<string, {sent: number, key?: string}>} */
  #background = new Map()

  /** @param {Event} event */
  add({ at, cluster, process, step, message, command, timer, store, caption, faults }) {
    this.timeline.now = Math.max(this.timeline.now, at)

    if (cluster) this.cluster = cluster
    if (process) this.#addProcess(process)
    if (step) this.#addStep(step)
    if (message) this.#addMessage(message)
    if (command) this.#addCommand(command)
    if (timer) this.#addTimer(timer, at)
    if (store) this.#addStore(store)
    if (caption) this.#addCaption(caption)
    if (faults) this.#addFaults(faults)
  }

  /**
   * picture returns all that is drawn at a time of the playback.
   * @param {number} shown
   */
  picture(shown) {
    const { frame, next, part } = this.timeline.around('shown', shown)
    const at = frame.at + part * (next.at - frame.at)
    const nodes = frame.nodes.filter(node => node.state !== 'gone')

    return {
      ...frame,
      at,
      shown,
      nodes,
      features: this.cluster.features,
      flights: this.flights.at(shown),
      timers: new Map(nodes.map(node => [node.name, this.#timers.read(node, at)])),
      stretched: isStretched(frame, next),
    }
  }

  /**
   * outcome is the picture for a whole caption, which isn't about whoever happened to act last. It has the messages
   * that are still on their way, and those that were lost since the last step.
   * @param {number} shown
   * @returns {Picture}
   */
  outcome(shown) {
    const picture = this.picture(shown)
    const since = this.timeline.frames.findLast(frame => frame.shown <= shown && !frame.act.message?.lost)?.shown ?? 0

    const ended = this.flights.all.filter(flight => since < flight.end && flight.end <= shown)
    const flying = picture.flights.filter(flight => flight.end > shown)
    return { ...picture, act: {}, flights: [...flying, ...ended.filter(flight => flight.lost).reverse()] }
  }

  /**
   * quietUntil returns when the next thing after a time of the playback begins that is worth a look.
   * @param {number} shown
   */
  quietUntil(shown) {
    const { frames, end } = this.timeline
    const step = frames.find((f, i) => f.shown > shown && (f.isStop || isStretched(f, frames[i + 1] ?? f)))
    const flights = this.flights.all.filter(flight => flight.start > shown && !flight.quiet)
    return Math.min(step?.shown ?? end, ...flights.map(flight => flight.start))
  }

  /** @param {string} id */
  #node(id) {
    return this.timeline.last.nodes.find(node => node.name === nameOf(id))
  }

  /** @param {Node} node */
  #nodesWith(node) {
    const others = this.timeline.last.nodes.filter(other => other.name !== node.name)
    return [...others, node].sort((a, b) => byNumber(a.name, b.name))
  }

  /** @param {Timer} timer @param {number} at */
  #addTimer(timer, at) {
    const { figure } = this.cluster
    this.#timers.set(nameOf(timer.node), { ...timer, at, running: !figure })

    if (figure) this.timeline.pin(at) // in a script, a tick alone makes a picture
    if (!timer.timeout) this.timeline.add({ hasGaps: true, act: { gap: true }, isStop: false })
  }

  /** @param {string} text */
  #addCaption(text) {
    // The last picture of the previous caption mustn't show messages on their way that have arrived.
    const arriving = this.flights.at(this.timeline.end).filter(flight => flight.arrived)
    if (arriving.length > 0) this.timeline.add({}, Math.max(...arriving.map(flight => flight.end)) + STEP)

    this.#routine.reset()
    this.timeline.add({ caption: { text, shown: this.timeline.end }, act: {}, isStop: false })
  }

  /** @param {Command} command */
  #addCommand(command) {
    if (!command.done) {
      this.#routine.reset()
      this.#clientWords.clear()
      this.highlights.begin(command.line)
    }

    const { at, shown } = this.timeline.add(command.done ? { act: { command }, hold: STEP } : {})
    pushBounded(this.commands, { ...command, at, shown }, MAX_COMMANDS)
    if (!command.done) this.latestCause = shown
  }

  /** @param {Fault[]} faults */
  #addFaults(faults) {
    this.latestCause = this.timeline.add({ faults }).shown
    this.highlights.noteChange()
  }

  /** @param {Process} process */
  #addProcess(process) {
    const before = this.#node(process.node)
    const after = afterProcess(before ?? newNode(process.node), process)
    const nodes = this.#nodesWith(after)

    // Once all disks are lost, what follows is a new cluster, even without a new ID.
    if (nodes.every(node => node.term === 0)) this.#checkers.clear()

    this.#timers.follow(after, this.timeline.now)
    const { shown } = this.timeline.add(before ? { nodes, act: { process }, hold: CHANGE } : { nodes })
    if (process.state !== 'gone') this.latestCause = shown // a node goes only at the end of its removal

    const deed = { running: 'runs', paused: 'is paused', dead: 'dies', gone: 'is gone' }[process.state]
    if (before) this.highlights.add(after.name, { deed, plain: deed, shown })
  }

  /** @param {Store} store */
  #addStore(store) {
    const node = this.#node(store.node) ?? newNode(store.node)
    if (isDown(node)) return

    const { frames, last, now } = this.timeline
    const nodes = this.#nodesWith({ ...node, store })
    const isPolled = node.store && !this.cluster.features.includes('log')
    if (!isPolled) {
      if (last.at === now)
        last.nodes = nodes // it belongs to the step before it
      else this.timeline.add({ nodes })
      return
    }

    const changed = JSON.stringify(node.store) !== JSON.stringify(store)
    const since = changed ? sinceOnlyWrite(frames, node) : []
    for (const frame of since) frame.nodes = frame.nodes.map(n => (n.name === node.name ? { ...n, store } : n))

    const isNews = changed && since.length === 0
    this.timeline.add(isNews ? { nodes, act: { store }, hold: STEP } : { nodes })
  }

  /** @param {Step} step */
  #addStep(step) {
    const before = this.#node(step.node) ?? newNode(step.node)
    const after = afterStep(before, step)
    const turn = { step, before, after }
    const changes = { nodes: this.#nodesWith(after), violations: this.#check(turn) }

    const onlyReports = !before.role && !step.send
    if (onlyReports || !this.#routine.isNews(turn)) {
      this.timeline.add(changes)
      return
    }

    const arriving = receivedIn(step).map(m => this.flights.find(m) ?? this.#bringForward(m))
    const earliest = Math.max(this.#timeoutShown(turn), ...arriving.map(flight => flight.start + FLIGHT))
    const usual = before.role === after.role ? STEP : CHANGE
    const weight = this.highlights.weigh(turn)
    const hold = weight ? READING[weight] : usual
    const { shown } = this.timeline.add({ ...changes, act: { turn }, hold }, earliest)
    this.highlights.addTurn(turn, shown)

    for (const flight of arriving) this.flights.land(flight, shown)
    this.#send(turn, shown)
  }

  /**
   * #check returns all violations up to a step.
   * @param {Turn} turn
   */
  #check({ before, after }) {
    const checker = remember(this.#checkers, after.cluster, new Checker())
    if (this.cluster.features.includes('log')) checker.check(before, after)
    return { ...checker.violations, ...this.timeline.last.violations }
  }

  /**
   * #timeoutShown leaves time to watch the timer run out, if that has caused a step.
   * @param {Turn} turn
   */
  #timeoutShown({ step, after }) {
    const timedOut = isCampaigning(after) && step.because && receivedIn(step).length === 0
    const reset = this.#timers.lastReset(after.name)
    return timedOut && reset !== undefined ? this.timeline.pin(reset) + TIMEOUT : 0
  }

  /**
   * #bringForward gives a flight to a message that has turned out to matter.
   * @param {Message} message
   */
  #bringForward(message) {
    const latest = this.#background.get(linkOf(message))
    const sent = latest && latest.key === message.key ? latest.sent : this.timeline.now
    const caused = isReply(message) ? this.flights.requestArrival(message) : 0
    return this.flights.depart(message, Math.max(this.timeline.pin(sent), caused))
  }

  /** @param {Turn} turn @param {number} shown */
  #send({ step, after }, shown) {
    for (const message of step.send ?? []) {
      if (isHeartbeat(message) && after.reads.count === 0) continue

      const receiver = this.#node(message.to)
      const flight = this.flights.depart(message, shown, PATIENCE)
      if (!receiver || isDown(receiver)) this.flights.land(flight, shown + FLIGHT)
    }
  }

  /** @param {Delivery} message */
  #countRepeats(message) {
    if (message.from !== 'client' && message.to !== 'client') return 0

    const words = labelOf(message)
    const count = (this.#clientWords.get(words) ?? 0) + 1
    this.#clientWords.set(words, count)
    return count
  }

  /** @param {Delivery} message */
  #addMessage(message) {
    const earlier = this.flights.find(message)
    if (earlier?.arrived) this.flights.land(earlier, earlier.end) // this is a repetition

    const flight = this.flights.find(message)
    if (flight && !message.lost) {
      flight.arrived = true
      flight.end = Math.max(this.timeline.end, flight.start + FLIGHT) // the receiver's step may prolong it
      return
    }

    const stepsTellOfIt = [message.from, message.to].every(id => id !== 'client') && this.#node(message.from)?.traced
    const isBackground = message.quiet || stepsTellOfIt || this.#countRepeats(message) > MAX_REPEATS
    if (!flight && isBackground) {
      Object.assign(remember(this.#background, linkOf(message), { sent: 0 }), message)
      this.flights.beat(message, this.timeline.end)
      return
    }

    const ending = flight ?? this.flights.depart(message, this.timeline.pin(message.sent))
    const calls = callsAfter(this.timeline.last.calls ?? [], message)
    const { shown } = this.timeline.add({ act: { message }, calls, hold: STEP }, ending.start + FLIGHT)
    ending.lost = message.lost
    this.flights.land(ending, shown)

    // A client's first write needs a session. That isn't what the reader has asked for, so the playback hurries.
    if (message.from === 'client') {
      if (this.#isRegistering) this.latestCause = ending.start
      this.#isRegistering = fieldsOf(message).op === 'register'
    }
  }
}
