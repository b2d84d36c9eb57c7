// Animates the cluster on the front page from a recording, so that no WebAssembly has to load. The recording contains a
// follower crash and a leader crash for each number of nodes already down. A click plays the matching crash, with the
// recorded nodes reassigned to seats (positions on the screen) so that the clicked node is the one that dies.
/** @import { Event } from '../../web/player/page/model/events.js' */
/** @import { Node } from '../../web/player/page/model/node.js' */
import { nameOf } from '../../web/player/page/model/events.js'
import { countUpTo } from '../../web/player/page/model/lists.js'
import { afterProcess, afterStep, isDown, leaderOf, newNode } from '../../web/player/page/model/node.js'
import { Timers } from '../../web/player/page/model/timers.js'

/** @typedef {ReturnType<Film['picture']>} Picture */

/** The number of dead nodes at which a cluster of five loses its majority. */
export const TOO_MANY = 3

/** While there is a leader, the last LOOP milliseconds of a clip repeat. It's a multiple of the heartbeat interval. */
const LOOP = 2000

/** The playback speed while votes are in flight, slow enough for the reader to follow them. */
const VOTING_SPEED = 0.08

/** How long a heartbeat appears to be in flight, in milliseconds. Real heartbeats arrive much sooner. */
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
  /** An offset added to the recorded terms, so that they continue from where the previous crash left off. */
  #termShift = 0
  /** Whether the node that crashed most recently was the leader. */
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
      // The nodes start in a different order in every recording, which must not affect their seats.
      if (name) this.#frames.push({ at, nodes: [...nodes.values()].sort(byName) })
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

  /** begin resets the animation to five running nodes. */
  begin() {
    this.#end = this.#crashes[0].start - 1
    this.#time = this.#end - LOOP
    this.#seats = this.#nodesAt(this.#time).map(node => node.name)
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

  /** @param {number} passed elapsed real time, in milliseconds */
  advance(passed) {
    const { flights, mayCrash } = this.picture()
    const speed = flights.some(flight => flight.isVoting) ? VOTING_SPEED : 1

    // Stop at the next vote message, or a step at full speed could skip over it entirely.
    const voting = this.#messages.find(message => message.isVoting && message.sent > this.#time)
    this.#time = Math.min(this.#time + passed * speed, voting?.sent ?? Infinity, this.#end)
    if (this.#time === this.#end && mayCrash) this.#time -= LOOP
  }

  /** skip goes to the outcome of the latest crash. */
  skip() {
    this.#time = this.#end
  }

  /** picture returns the state to draw at the current time. Nodes are named and ordered by seat. */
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
    nodes.sort(byName)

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

/** @param {Node} a @param {Node} b */
const byName = (a, b) => a.name.localeCompare(b.name)

/**
 * byPart sorts nodes by the part they play in a crash: the victim, the leader, other live nodes, then dead nodes.
 * @template {Node} N
 * @param {N[]} nodes
 * @param {string} victim
 */
function byPart(nodes, victim) {
  /** @param {Node} node */
  const part = node => [node.name === victim, node.role === 'leader', !isDown(node), true].indexOf(true)
  return nodes.toSorted((a, b) => part(a) - part(b))
}
