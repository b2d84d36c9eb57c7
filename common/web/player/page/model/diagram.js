// Computes the contents of the space-time diagram. All times are playback times, which the axis maps to positions.
/** @import { Flight } from './flights.js' */
/** @import { Node } from './node.js' */
/** @import { Recording } from './recording.js' */
/** @import { Moment, Turn } from './timeline.js' */
import { Axis } from './axis.js'
import { fieldsOf, linkOf, nameOf } from './events.js'
import { areApart, groupsOf } from './groups.js'
import { isHeartbeat } from './messages.js'
import { isCampaigning, leaderOf } from './node.js'
import { commitsOwnRemoval, pollsOf } from './quorum.js'
import { endsInTimeout } from './topics.js'

/** @typedef {ReturnType<typeof diagramOf>} Diagram */

/** The minimum widths, in axis units, of a message, a command with its consequences, and an expiring timer. */
const MESSAGE = 1
const COMMAND = 3
const TIMER = 6

/** A message sent within this many milliseconds of another message's arrival is treated as a reaction to it. */
const REACTION = 5

/**
 * diagramOf returns the diagram for the part of a recording that begins at start.
 * @param {Recording} recording
 * @param {number} start
 */
export function diagramOf(recording, start) {
  const { timeline, cluster } = recording
  const { end } = timeline
  const moments = timeline.moments.filter(moment => moment.shown >= start)
  const stops = moments.filter(moment => moment.isStop && !moment.act.command)

  const commands = commandsOf(recording, stops, start)
  const messages = messagesIn(stops).filter(message => message.start >= start)
  const timeouts = cluster.figure ? [] : stops.flatMap(moment => timeoutIn(recording, moment) ?? [])

  const claims = [
    { start, end, width: COMMAND },
    { start: stops.at(-1)?.shown ?? start, end, width: MESSAGE / 2 }, // a margin
    ...stops.map(({ shown }) => ({ start: shown, end: shown, width: 0 })),
    ...messages.map(({ start, end }) => ({ start, end, width: MESSAGE })),
    ...timeouts.map(({ timer, shown }) => ({ start: Math.max(start, timer.start), end: shown, width: TIMER })),
    ...commands.map(({ shown }, i) => ({ start: shown, end: commands[i + 1]?.shown ?? end, width: COMMAND })),
    ...commands.flatMap((command, i) => claimsOfGivingUp(command, commands[i + 1]?.shown ?? end)),
  ]
  const axis = new Axis(claims, shown => timeline.clusterTime(shown))

  // The groups change with the faults, and also when a node is added, because its links aren't cut.
  const faultLists = [...new Set(moments.map(moment => moment.faults))]
  const partitions = periodsOf(moments, ({ faults, nodes }) => `${faultLists.indexOf(faults)} ${nodes.length}`)
  const names = timeline.last.nodes.map(node => node.name)
  const lanes = names.map((name, i) => ({
    name,
    periods: periodsOf(moments, moment => lookOf(nodeIn(moment, name))),
    marks: moments.slice(1).flatMap((moment, j) => markOf(nodeIn(moments[j], name), moment, name, messages) ?? []),
    walls: partitions.filter(({ first }) => areApart(walledGroups(first), name, names[i + 1])),
  }))

  return {
    axis,
    lanes,
    commands,
    timeouts,
    messages: [...heartbeatsOf(recording, messages, axis), ...messages],
    majorities: stops.flatMap(moment => majoritiesIn(moment, cluster.features)),
    leaderless: periodsOf(moments, ({ nodes }) => nodes.some(node => node.term > 0) && !leaderOf(nodes)),
  }
}

/**
 * pageAt returns the range of the axis to draw at a playback time. The axis is split into pages from right to left,
 * each holding as many whole commands as fit in room. A wider command is compressed, to no less than half its width.
 * @param {Diagram} diagram
 * @param {number} shown
 * @param {number} room
 */
export function pageAt({ axis, commands }, shown, room) {
  const breaks = [0, ...commands.map(command => axis.x(command.shown))]

  let right = axis.x(Infinity)
  for (;;) {
    const earlier = breaks.filter(x => x < right)
    const left = earlier.find(x => x >= right - room) ?? Math.max(...earlier, right - 2 * room)
    if (left <= axis.x(shown)) return { left, right }
    right = left
  }
}

/**
 * cursorAt returns the cursor's position. It stays clear of the next event, which the rows don't show yet.
 * @param {Axis} axis
 * @param {number} shown
 */
export function cursorAt(axis, shown) {
  const next = axis.stations.findIndex(station => station.shown > shown)
  if (next < 1) return axis.x(shown)
  return Math.max(axis.stations[next - 1].x, Math.min(axis.x(shown), axis.stations[next].x - MESSAGE / 4))
}

/** @param {Moment} moment @param {string} name */
const nodeIn = (moment, name) => moment.nodes.find(node => node.name === name)

/**
 * walledGroups returns the groups of a partition, provided that each group's lanes are adjacent. Otherwise it returns
 * none, because a wall would separate nodes that can reach each other.
 * @param {Moment} moment
 */
function walledGroups(moment) {
  const groups = groupsOf(moment)
  return groups.flat().every((name, i) => name === moment.nodes[i].name) ? groups : []
}

/**
 * commandsOf returns the commands to draw. It omits commands during which nothing happens, such as status, unless they
 * time out. A request that has timed out may still arrive, so we draw its command and the moment at which the client
 * gives up.
 *
 * A fault that strikes during another command is an aside, because the client's arrows at that time aren't its own.
 * @param {Recording} recording
 * @param {Moment[]} stops
 * @param {number} start
 */
function commandsOf({ commands }, stops, start) {
  const spans = commands.flatMap(({ line, shown, done }, i) => {
    const ending = commands.slice(i).find(other => other.done && other.line === line)
    const timesOut = shown >= start && endsInTimeout(ending)
    return done ? [] : { line, shown, end: ending?.shown ?? Infinity, timesOut }
  })

  return spans.flatMap(({ line, shown, end, timesOut }) => {
    const during = stops.filter(moment => shown <= moment.shown && moment.shown <= end)
    const isFault = during.some(({ act }) => act.faults || act.process)
    const isAside = isFault && spans.some(other => other.shown < shown && shown < other.end)
    const givesUp = timesOut && during.length === 0 ? end : undefined
    return during.length > 0 || timesOut ? { line, shown, isAside, givesUp } : []
  })
}

/**
 * claimsOfGivingUp leaves room for the word "timeout" between a command that gives up and the next command.
 * @param {{shown: number, givesUp?: number}} command
 * @param {number} next
 */
function claimsOfGivingUp({ shown, givesUp }, next) {
  if (givesUp === undefined || givesUp >= next) return []
  return [
    { start: shown, end: givesUp, width: COMMAND },
    { start: givesUp, end: next, width: MESSAGE },
  ]
}

/**
 * messagesIn returns the messages that had an effect or were lost. A message sent in reaction to another starts at the
 * point where the other arrived, even if the playback shows it later.
 * @param {Moment[]} stops
 */
function messagesIn(stops) {
  /** @type {Map<string, Moment>} */
  const arrivals = new Map()

  return stops.flatMap(moment => {
    const { received = [], turn, message } = moment.act
    const cause = message && message.from !== 'client' ? arrivals.get(nameOf(message.from)) : undefined
    const reacts = message && cause && cause.at <= message.sent && message.sent < cause.at + REACTION && !message.term

    const flights = received.filter(flight => !turn || !isLate(flight, turn))
    for (const { message, lost } of flights) if (!lost) arrivals.set(nameOf(message.to), moment)
    return flights.map(flight => ({ ...flight, start: reacts ? cause.shown : flight.start, end: moment.shown }))
  })
}

/**
 * isLate reports whether a message only acknowledges entries that the leader has already committed.
 * @param {Flight} flight
 * @param {Turn} turn
 */
function isLate({ message }, { before }) {
  const { success, index } = fieldsOf(message)
  return success && index <= before.commit_index && before.reads.count === 0
}

/**
 * markOf returns a mark for a node's lane if the node saved entries or advanced its commit index. For a node without a
 * log, a change to the store counts as a commit.
 * @param {Node | undefined} before
 * @param {Moment} moment
 * @param {string} name
 * @param {Flight[]} messages
 */
function markOf(before, moment, name, messages) {
  const after = nodeIn(moment, name)
  if (!before || !after || before === after) return undefined

  const saves = after.last_index > before.last_index || after.last_term > before.last_term
  const commits = after.commit_index > before.commit_index
  const stores = !after.traced && before.store && after.store && !isEqual(before.store, after.store)
  // Such a change is only reported with the node's response, but it happened before the response left.
  const response = stores ? messages.find(m => m.end === moment.shown && m.message.from === name) : undefined
  return saves || commits || stores ? { shown: response?.start ?? moment.shown, term: after.term, saves } : undefined
}

/** @param {unknown} a @param {unknown} b */
const isEqual = (a, b) => JSON.stringify(a) === JSON.stringify(b)

/**
 * majoritiesIn returns the majority with which a node won an election or committed entries at this moment, if any.
 * @param {Moment} moment
 * @param {Recording['cluster']['features']} features
 */
function majoritiesIn({ act: { turn }, shown }, features) {
  if (!turn || (turn.after.role !== 'leader' && !commitsOwnRemoval(turn))) return []

  const wins = isCampaigning(turn.before)
  const commits = turn.after.commit_index > turn.before.commit_index
  const scene = { nodes: [turn.after], features, faults: [], flights: [], frame: { turns: [turn] } }
  const polls = wins || commits ? pollsOf(scene) : []
  return polls.map(poll => ({ ...poll, shown, wins }))
}

/**
 * timeoutIn returns the election timer that expired at this moment, if any, along with its rivals: the timers that had
 * been running for at least half as long.
 * @param {Recording} recording
 * @param {Moment} moment
 */
function timeoutIn({ timeline, timers }, { act: { turn }, nodes, shown, at }) {
  if (!turn || !isCampaigning(turn.after) || turn.step.inputs?.length) return undefined
  if (turn.after.role === 'candidate' && turn.before.term === turn.after.term) return undefined // it only asks again

  const justBefore = at - 0.001
  const running = nodes.flatMap(node => {
    const timer = timers.read(node, justBefore)
    if (!timer) return []

    const elapsed = timer.timeout - timer.left
    // The playback stretches the instant in which a leader steps down, and its timer only starts after that.
    const start = timeline.shownAt(at - elapsed)
    const leads = (/** @type {Moment} */ moment) => moment && nodeIn(moment, node.name)?.role === 'leader'
    const steppedDown = timeline.moments.findLast(
      (moment, i, all) => moment.shown < start || (moment.shown < shown && leads(all[i - 1])),
    )
    return { ...timer, name: node.name, elapsed, start: Math.max(start, steppedDown?.shown ?? 0) }
  })

  const timer = running.find(timer => timer.name === turn.after.name)
  if (!timer || timer.left > timer.timeout / 10) return undefined
  return { shown, timer, rivals: running.filter(other => other !== timer && other.elapsed >= timer.elapsed / 2) }
}

/**
 * heartbeatsOf returns the heartbeats that fit in the gaps between the other messages.
 * @param {Recording} recording
 * @param {Flight[]} others
 * @param {Axis} axis
 */
function heartbeatsOf({ flights }, others, axis) {
  /** @param {Flight} flight */
  const placeOf = flight => Math.round(axis.x(flight.start))
  const taken = new Set(others.map(placeOf))

  const heartbeats = flights.all.filter(flight => flight.quiet && isHeartbeat(flight.message))
  const free = heartbeats.filter(flight => placeOf(flight) > 0 && !taken.has(placeOf(flight)))
  return [...new Map(free.map(flight => [`${linkOf(flight.message)} ${placeOf(flight)}`, flight])).values()]
}

/**
 * lookOf returns a key for the style of a node's lane: its role and term if it's running, or else its process state.
 * @param {Node} [node]
 */
function lookOf(node) {
  if (!node || node.state === 'gone') return undefined
  return node.state === 'running' ? `${node.role} ${node.term}` : node.state
}

/**
 * periodsOf groups consecutive moments for which valueOf returns the same value. It omits periods with a falsy value.
 * @param {Moment[]} moments
 * @param {(moment: Moment) => unknown} valueOf
 */
function periodsOf(moments, valueOf) {
  /** @type {{value: unknown, first: Moment, next?: Moment}[]} */
  const periods = []
  for (const moment of moments) {
    const value = valueOf(moment)
    const last = periods.at(-1)
    if (last && last.value === value) continue

    if (last) last.next = moment
    periods.push({ value, first: moment })
  }
  return periods.filter(period => period.value)
}
