// Turns events into moments and flights, and computes the view at any time. It keeps only the end of a long run.
/** @import { Call } from './calls.js' */
/** @import { Cluster, Command, Delivery, Event, Fault, Message, Process, Step, Store, Timer } from './events.js' */
/** @import { Frame } from './frames.js' */
/** @import { Flight } from './flights.js' */
/** @import { Node } from './node.js' */
/** @import { Moment, Turn } from './timeline.js' */
import { Line } from './frames.js'
import { callsAfter, movePast, outcomeOf } from './calls.js'
import { caption } from './claims.js'
import { Client } from './client.js'
import { linkOf, nameOf, receivedIn } from './events.js'
import { FLIGHT, Flights } from './flights.js'
import { areApart, groupsOf } from './groups.js'
import { byNumber, pushBounded, remember } from './lists.js'
import { isHeartbeat, isObsolete, isReply, labelOf } from './messages.js'
import { afterProcess, afterStep, isCampaigning, isDown, newNode } from './node.js'
import { Routine } from './routine.js'
import { Checker } from './safety.js'
import { sinceOnlyWrite } from './stores.js'
import { summarize } from './summary.js'
import { Timeline } from './timeline.js'
import { TIMEOUT, Timers } from './timers.js'
import { endsInTimeout, errorOf, isWrite } from './topics.js'

/** @typedef {ReturnType<Recording['view']>} View */

// The minimum playback time for an ordinary step, and for a change of role or process state.
const STEP = 20
const CHANGE = 500

/** These commands only look at the cluster, so they have no frames. */
const LOOKS = ['status', 'log', 'trace', 'members', 'timeout', 'help']

/** Events more than this many milliseconds after the end of a command start a new Line. */
const AFTERMATH = 2500

/** The number of identically labeled client messages to show per command. Further retries stay in the background. */
const MAX_REPEATS = 3

/** A message that is never reported as delivered or lost disappears after this many milliseconds. */
const PATIENCE = 3000

const MAX_COMMANDS = 400

/** A frame's caption states an outcome, so this stands in for it until the rows show that outcome. */
const PENDING = caption('…')

export class Recording {
  /** @type {Cluster} */
  cluster = { title: 'Raft', features: [] }
  /** The title of the scene being played. */
  scene = ''
  timeline = new Timeline()
  flights = new Flights()
  timers = new Timers()
  /** @type {Line[]} */
  lines = []
  /** @type {(Command & {at: number, shown: number})[]} */
  commands = []
  /** The playback time at which the setup ends, either for an experiment or before a figure's first caption. */
  prepared = 0

  #routine = new Routine()
  #client = new Client()
  /** The scene's latest comment, which introduces the commands that follow it. */
  #comment = ''
  /** @type {Map<boolean, Frame[]>} */
  #frames = new Map()
  /** The links of the client messages that have been shown for this command, by label. @type {Map<string, string[]>} */
  #clientWords = new Map()
  /** Whether the client's latest request went into the background. */
  #hidesRequest = false
  /** The safety checker for each cluster ID. @type {Map<string, Checker>} */
  #checkers = new Map()
  /** The latest background message on each link. @type {Map<string, {sent: number, key?: string}>} */
  #background = new Map()

  constructor() {
    this.timeline.onAdd = moment => this.#addToLine(moment)
  }

  get title() {
    return this.scene || this.cluster.title
  }

  /** @param {Event} event */
  add({ at, cluster, process, step, message, command, timer, store, scene, caption, faults }) {
    this.timeline.now = Math.max(this.timeline.now, at)

    if (cluster) this.cluster = cluster
    if (process) this.#addProcess(process)
    if (step) this.#addStep(step)
    if (message) this.#addMessage(this.#client.addMessage(message))
    if (command) this.#addCommand(command)
    if (timer) this.#addTimer(timer, at)
    if (store) this.#addStore(store)
    if (scene !== undefined) this.#addScene(scene)
    if (caption) this.#addCaption(caption)
    if (faults) this.#addFaults(faults)
  }

  /** endPreparation marks everything so far as setup, which gets no frames. */
  endPreparation() {
    this.lines = []
    this.#frames.clear()
    this.prepared = this.timeline.end
  }

  /** @param {boolean} everyMessage whether each step is a frame */
  frames(everyMessage = false) {
    const frames =
      this.#frames.get(everyMessage) ?? this.lines.flatMap(line => (everyMessage ? line.steps : line.frames))
    this.#frames.set(everyMessage, frames)
    return frames
  }

  /**
   * view returns everything that is drawn at a playback time.
   * @param {number} shown
   * @param {Frame} [frame]
   * @param {boolean} [isPlain] whether the reader hasn't learned about terms yet
   */
  view(shown, frame, isPlain) {
    const { moment } = this.timeline.around('shown', shown)
    const at = this.timeline.clusterTime(shown)
    const nodes = moment.nodes.filter(node => node.state !== 'gone')
    const acts = frame?.moments.filter(moment => moment.shown <= shown).map(moment => moment.act) ?? []

    // An arrow stays after its message has arrived, but only until the nodes have moved on.
    const call = moment.calls?.at(-1)
    const isCurrent = (/** @type {Flight} */ { message, end }) => {
      if (end > shown || this.timeline.around('shown', end).moment.phase === moment.phase) return true
      if (message.from === 'client' || message.to === 'client')
        return !call?.isPast && (message === call?.request || message === call?.response)
      return !isObsolete(message, nodes)
    }

    // The network doesn't report every message that it drops, but none gets through a partition.
    const groups = groupsOf({ nodes, faults: moment.faults })
    const flights = this.flights.at(shown, frame?.flights.filter(isCurrent) ?? [], frame?.end).map(flight => {
      const isBlocked = !flight.arrived && areApart(groups, nameOf(flight.message.from), nameOf(flight.message.to))
      return isBlocked ? { ...flight, lost: true } : flight
    })

    const scene = {
      ...moment,
      at,
      shown,
      nodes,
      features: this.cluster.features,
      flights,
      timers: new Map(nodes.map(node => [node.name, this.timers.read(node, at)])),
      frame: frame && { turns: acts.flatMap(act => act.turn ?? []), error: errorOf(acts.at(-1)?.command) },
    }
    const caption = shown < (frame?.since ?? 0) ? PENDING : frame?.caption
    return { ...scene, caption: caption ?? summarize(scene, isPlain) }
  }

  /** @param {string} text @param {number} start */
  #beginLine(text, start, isSilent = false) {
    const line = new Line(text, start, this.cluster.features, isSilent)
    if (this.scene) {
      line.comment = this.#comment
      line.introduces = this.#comment !== (this.lines.at(-1)?.comment ?? '')
    }
    this.lines.push(line)
    while (this.lines[0].end < this.timeline.moments[0].shown && this.lines.length > 1) this.lines.shift()
    return line
  }

  /**
   * #addToLine adds a moment to the current line, or starts a line with no command if the current line is over. A lab's
   * startup goes into a silent line, which has no frames.
   * @param {Moment} moment
   */
  #addToLine(moment) {
    const line = this.lines.at(-1) ?? this.#beginLine('', 0, Boolean(this.cluster.commands))
    const ended = line.text ? line.answer : line.moments[0]
    const isOver = ended && moment.at - ended.at > AFTERMATH && !moment.caption && !this.scene && moment.isStop
    const current = isOver ? this.#beginLine('', line.end) : line

    current.add(moment)
    this.#frames.clear()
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
    this.timers.set(nameOf(timer.node), { ...timer, at, running: !figure })

    if (figure) this.timeline.pin(at) // in a figure, even a tick gets its own moment
    if (!timer.timeout) this.timeline.add({ hasGaps: true, act: { gap: true } })
  }

  /** @param {string} title is empty at the end of a scene */
  #addScene(title) {
    this.scene = title
    this.#comment = ''
  }

  /**
   * #addCaption handles a comment in a script. A figure's script controls every message, so its comment can serve as a
   * frame's caption. A scene can't know how far the cluster will get, so its commands are narrated like typed ones.
   * @param {string} text
   */
  #addCaption(text) {
    if (this.cluster.commands) {
      this.#comment = text
      return
    }

    this.#endCaption()
    const isFirst = !this.timeline.last.caption
    if (isFirst) this.endPreparation()

    this.#routine.reset()
    this.timeline.add({ caption: { text }, act: {}, isStop: false })
  }

  /** #endCaption lets delivered messages finish their flights, so that the frame doesn't show them under way. */
  #endCaption() {
    const { end } = this.timeline
    const arriving = this.flights.all.filter(flight => flight.arrived && flight.end > end)
    this.timeline.add({}, Math.max(0, ...arriving.map(flight => flight.end)))
  }

  /** @param {Command} command */
  #addCommand(command) {
    this.#client.addCommand(command, this.timeline.now)
    const calls = this.#callsAt(command)

    const moment = this.timeline.add(command.done ? { calls, act: { command }, hold: STEP } : { calls })
    pushBounded(this.commands, { ...command, at: moment.at, shown: moment.shown }, MAX_COMMANDS)

    if (command.done) {
      const line = this.lines.findLast(line => line.text === command.line)
      if (line) line.answer ??= moment
      return
    }

    this.#routine.reset()
    this.#clientWords.clear()

    // In a scene, a command that runs in the background is told as part of the one that it overlaps.
    const current = this.lines.at(-1)
    const overlaps = current?.comment === this.#comment && !current.answer
    if (this.scene && (overlaps || command.line.startsWith('after '))) return
    this.#beginLine(command.line, moment.shown, LOOKS.includes(command.line.replace(/^wait /, '').split(' ')[0]))
  }

  /**
   * #callsAt updates the client's calls when a command starts or ends.
   * @param {Command} command
   */
  #callsAt(command) {
    const { calls = [] } = this.timeline.last
    if (command.done) return this.#endCalls(calls, command)

    // The requests of "run" aren't recorded, so after such a write we no longer know what a read should find.
    if (/\brun (put|append|cas|delete)\b/.test(command.line)) return []

    return movePast(calls)
  }

  /**
   * #endCalls marks the calls that a command has stopped waiting for as done.
   * @param {Call[]} before
   * @param {Command} command
   */
  #endCalls(before, command) {
    const ends = (/** @type {Call} */ call) => !call.isDone && this.#client.hasStoppedWaiting(call.request)
    const calls = before.map(call => (ends(call) ? { ...call, isDone: true } : call))

    // A request isn't recorded until the network delivers or drops it, so a command can time out without having a call.
    // In that case, we mark the earlier calls as past, or one of them would be shown as this command's outcome.
    const last = calls.at(-1)
    const showsTimeout = last && !last.request.late && outcomeOf(last) === 'unknown'
    return endsInTimeout(command) && !showsTimeout ? movePast(calls) : calls
  }

  /** @param {Fault[]} faults */
  #addFaults(faults) {
    const before = this.timeline.last.faults
    if (JSON.stringify(before) !== JSON.stringify(faults)) this.timeline.add({ faults, act: { faults: before } })
  }

  /** @param {Process} process */
  #addProcess(process) {
    const before = this.#node(process.node)
    const after = afterProcess(before ?? newNode(process.node), process)
    const nodes = this.#nodesWith(after)

    // If every disk has been wiped, treat the cluster as new even if its ID is the same.
    if (nodes.every(node => node.term === 0)) this.#checkers.clear()

    this.timers.follow(after, this.timeline.now)
    this.timeline.add(before ? { nodes, act: { process, was: before }, hold: CHANGE } : { nodes })
  }

  /** @param {Store} store */
  #addStore(store) {
    const node = this.#node(store.node) ?? newNode(store.node)
    if (isDown(node)) return

    const { moments, last, now } = this.timeline
    const nodes = this.#nodesWith({ ...node, store })
    const isPolled = node.store && !this.cluster.features.includes('log')
    if (!isPolled) {
      if (last.at === now)
        last.nodes = nodes // the report belongs to the preceding step
      else this.timeline.add({ nodes })
      return
    }

    const changed = JSON.stringify(node.store) !== JSON.stringify(store)
    const since = changed ? sinceOnlyWrite(moments, node) : []
    for (const moment of since) moment.nodes = moment.nodes.map(n => (n.name === node.name ? { ...n, store } : n))

    const isNews = changed && since.length === 0
    this.timeline.add(isNews ? { nodes, act: { store }, hold: STEP } : { nodes })
  }

  /** @param {Step} step */
  #addStep(step) {
    const before = this.#node(step.node) ?? newNode(step.node)
    const after = afterStep(before, step)
    const turn = { step, before, after }
    const changes = { nodes: this.#nodesWith(after), violations: this.#check(turn), calls: this.#callsAfterStep(turn) }

    const onlyReports = !before.role && !step.send
    if (onlyReports || !this.#routine.isNews(turn)) {
      this.timeline.add(changes)
      return
    }

    const received = receivedIn(step).map(m => this.flights.find(m) ?? this.#bringForward(m))
    const earliest = Math.max(this.#timeoutShown(turn), ...received.map(flight => flight.start + FLIGHT))
    const hold = before.role === after.role ? STEP : CHANGE
    const { act, shown } = this.timeline.add({ ...changes, act: { turn, received }, hold }, earliest)

    for (const flight of received) this.flights.land(flight, shown)
    act.sent = this.#send(turn, shown)
  }

  /**
   * #callsAfterStep forgets the finished calls when the leader appends a write from a client that we don't see.
   * @param {Turn} turn
   */
  #callsAfterStep({ before, after }) {
    const { calls = [] } = this.timeline.last
    const writes =
      before.role === 'leader' && after.role === 'leader'
        ? after.log.filter(entry => entry.index > before.last_index && isWrite(entry))
        : []
    const isForeign = writes.some(entry => !calls.some(call => call.request.text === entry.text))
    return isForeign ? calls.filter(call => !call.isDone) : calls
  }

  /**
   * #check runs the safety checks on a step and returns the violations found so far.
   * @param {Turn} turn
   */
  #check({ before, after }) {
    const checker = remember(this.#checkers, after.cluster, new Checker())
    if (this.cluster.features.includes('log')) checker.check(before, after)
    return { ...checker.violations, ...this.timeline.last.violations }
  }

  /**
   * #timeoutShown returns the earliest playback time for a step caused by an election timeout, so that the reader can
   * watch the timer run out. It returns 0 for other steps.
   * @param {Turn} turn
   */
  #timeoutShown({ step, after }) {
    const timedOut = isCampaigning(after) && step.because && receivedIn(step).length === 0
    const reset = this.timers.lastReset(after.name)
    return timedOut && reset !== undefined ? this.timeline.pin(reset) + TIMEOUT : 0
  }

  /**
   * #bringForward creates a flight for a background message that turned out to have an effect.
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
    const messages = (step.send ?? []).filter(message => !isHeartbeat(message) || after.reads.count > 0)
    return messages.map(message => {
      const receiver = this.#node(message.to)
      const flight = this.flights.depart(message, shown, PATIENCE)
      if (!receiver || isDown(receiver)) this.flights.land(flight, shown + FLIGHT)
      return flight
    })
  }

  /**
   * #isRepeat reports whether a client message has been shown often enough. The first attempt at each node is always
   * shown, because the caption may name that node. A response stays with its request, unless it says something new.
   * @param {Delivery} message
   */
  #isRepeat(message) {
    if (message.from !== 'client' && message.to !== 'client') return false

    const links = remember(this.#clientWords, labelOf(message), [])
    const isKnown = links.includes(linkOf(message))
    if (message.from === 'client') this.#hidesRequest = isKnown && links.length >= MAX_REPEATS
    if (isKnown && this.#hidesRequest) return true

    links.push(linkOf(message))
    return false
  }

  /** @param {Delivery} message */
  #addMessage(message) {
    const earlier = this.flights.find(message)
    if (earlier?.arrived) this.flights.land(earlier, earlier.end) // the same message was sent again

    const flight = this.flights.find(message)
    if (flight && !message.lost) {
      flight.arrived = true
      flight.end = Math.max(this.timeline.end, flight.start + FLIGHT) // the receiver's step may extend it
      return
    }

    const isInSteps = [message.from, message.to].every(id => id !== 'client') && this.#node(message.from)?.traced
    const isBackground = message.quiet || isInSteps || this.#isRepeat(message)
    const { calls: earlierCalls = [], nodes, faults, hasGaps } = this.timeline.last
    // A busy cluster's recording misses some writes, so its reads can't be judged by the earlier calls.
    const calls = callsAfter(hasGaps ? earlierCalls.slice(-1) : earlierCalls, message, nodes, faults)
    if (!flight && isBackground) {
      if (!message.quiet && !isInSteps) this.timeline.add({ calls })
      Object.assign(remember(this.#background, linkOf(message), { sent: 0 }), message)
      this.flights.addQuiet(message, this.timeline.end)
      return
    }

    const ending = flight ?? this.flights.depart(message, this.timeline.pin(message.sent))
    const act = { message, received: [ending] }
    const { shown } = this.timeline.add({ act, calls, hold: STEP }, ending.start + FLIGHT)
    ending.lost = message.lost
    ending.wrong = calls.some(call => call.missed && call.response === message)
    this.flights.land(ending, shown)
  }
}
