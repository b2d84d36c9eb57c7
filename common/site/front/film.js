// The first screen's cluster, which needs no WebAssembly. One recording has the crash of a follower and of a leader,
// for each number of dead nodes. A click chooses among those, and the recorded nodes take the seats that fit.
/** @import { Event } from '../../web/player/page/model/events.js' */
/** @import { Node } from '../../web/player/page/model/node.js' */
import { nameOf } from '../../web/player/page/model/events.js'
import { countUpTo } from '../../web/player/page/model/lists.js'
import { afterProcess, afterStep, isDown, leaderOf, newNode } from '../../web/player/page/model/node.js'
import { Timers } from '../../web/player/page/model/timers.js'

/** @typedef {ReturnType<Film['picture']>} Picture */

/** With this many of five nodes dead, the others aren't a majority. */
export const TOO_MANY = 3

/** A cluster with a leader repeats this many milliseconds at the end of a crash. It's a whole number of heartbeats. */
const LOOP = 2000

/** The speed while votes travel, so that the eye can follow them. */
const VOTING_SPEED = 0.08

/** A heartbeat is drawn for this many milliseconds before it arrives. It's really faster. */
const HEARTBEAT_FLIGHT = 400

export class Film {
  /** @type {{at: number, nodes: Node[]}[]} */
  #frames = []
  /** @type {{victim: string, start: number, end: number}[]} */
  #crashes = []
  #timers = new Timers()
  #messages

  #time = 0
  #end = 0
  /** The recorded node in each seat. @type {string[]} */
  #seats = []
  /** What is added to the recorded terms, so that they go on from those of the crash before. */
  #termShift = 0
  /** Whether the latest crash was a leader's. */
  #hitLeader = false

  /** @param {Event[]} events */
  constructor(events) {
    /** @type {Map<string, Node>} */
    const nodes = new Map()
    for (const { at, process, step, timer } of events) {
      const name = nameOf((process ?? step)?.node ?? '')
      const node = nodes.get(name) ?? newNode(name)
      if (process) nodes.set(name, afterProcess(node, process))
      if (step) nodes.set(name, afterStep(node, step))
      if (name) this.#frames.push({ at, nodes: [...nodes.values()] })
      if (timer) this.#timers.set(timer.node, { ...timer, at, running: true })
    }

    const commands = events.filter(event => event.command?.done)
    for (const [i, { at, command }] of commands.entries()) {
      if (!command?.line.startsWith('kill')) continue
      const victim = events.findLast(event => event.process && event.at <= at)?.process?.node ?? ''
      this.#crashes.push({ victim, start: at, end: commands[i + 1].at - 1 })
    }

    this.#messages = events.flatMap(({ at, message }) => {
      if (message?.kind === 'AppendEntries') return { ...message, sent: at - HEARTBEAT_FLIGHT, at, isVoting: false }
      return message?.kind?.startsWith('RequestVote') ? { ...message, at, isVoting: true } : []
    })
    this.begin()
  }

  /** begin shows five running nodes. */
  begin() {
    this.#end = this.#crashes[0].start - 1
    this.#time = this.#end - LOOP
    this.#seats = this.#nodesAt(this.#time).map(node => node.name)
    this.#seats.sort()
    this.#termShift = 0
    this.#hitLeader = false
  }

  /**
   * crash kills the node in a seat.
   * @param {number} seat
   */
  crash(seat) {
    const { nodes, dead, leader, mayCrash } = this.picture()
    if (!mayCrash || !leader || isDown(nodes[seat])) return

    this.#hitLeader = nodes[seat] === leader
    const { victim, start, end } = this.#crashes[(this.#hitLeader ? TOO_MANY : 0) + dead]
    const recorded = this.#nodesAt(start - 1)

    const cast = byPart(recorded, victim)
    const parts = byPart(nodes, nodes[seat].name)
    this.#seats = nodes.map(node => cast[parts.indexOf(node)].name)
    this.#termShift = leader.term - (leaderOf(recorded)?.term ?? 0)
    this.#time = start
    this.#end = end
  }

  /** @param {number} passed the reader's time */
  advance(passed) {
    const { flights, mayCrash } = this.picture()
    const speed = flights.some(flight => flight.isVoting) ? VOTING_SPEED : 1

    // A step mustn't jump over the moment in which the votes leave.
    const voting = this.#messages.find(message => message.isVoting && message.sent > this.#time)
    this.#time = Math.min(this.#time + passed * speed, voting?.sent ?? Infinity, this.#end)
    if (this.#time === this.#end && mayCrash) this.#time -= LOOP
  }

  /** skip goes to the outcome of the latest crash. */
  skip() {
    this.#time = this.#end
  }

  /** picture has the nodes in the order of the seats, with the seats' names. */
  picture() {
    const time = this.#time
    const recorded = this.#nodesAt(time)
    const rename = (/** @type {string} */ id) => `n${this.#seats.indexOf(id) + 1}`

    const nodes = recorded.map(node => ({
      ...node,
      name: rename(node.name),
      term: node.term + this.#termShift,
      voters: node.voters.map(rename),
      votes: node.votes.map(rename),
      timer: isDown(node) ? undefined : this.#timers.read(node, time),
    }))
    nodes.sort((a, b) => a.name.localeCompare(b.name))

    const flights = this.#messages
      .filter(m => m.sent <= time && time < m.at && (m.isVoting || m.from === leaderOf(recorded)?.name))
      .map(m => ({
        ...m,
        from: this.#seats.indexOf(m.from),
        to: this.#seats.indexOf(m.to),
        progress: (time - m.sent) / (m.at - m.sent),
      }))

    const dead = nodes.filter(isDown).length
    const leader = nodes.find(node => node.role === 'leader')
    const mayCrash = Boolean(leader) && dead < TOO_MANY
    return {
      nodes,
      flights,
      dead,
      leader,
      mayCrash,
      hitLeader: this.#hitLeader,
      isOver: !mayCrash && time === this.#end,
    }
  }

  /** @param {number} time */
  #nodesAt(time) {
    return this.#frames[countUpTo(this.#frames, 'at', time) - 1].nodes
  }
}

/**
 * byPart sorts nodes by their parts in a crash: the victim, the leader, the followers, and the dead.
 * @template {Node} N
 * @param {N[]} nodes
 * @param {string} victim
 */
function byPart(nodes, victim) {
  /** @param {Node} node */
  const part = node => [node.name === victim, node.role === 'leader', !isDown(node), true].indexOf(true)
  return nodes.toSorted((a, b) => part(a) - part(b))
}
