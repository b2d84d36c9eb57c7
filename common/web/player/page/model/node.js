// The state of a single node. A Node is immutable, so each event produces a new one.
/** @import { Config, Detail, Entry, Process, State, Step, Store } from './events.js' */
import { fieldsOf, nameOf, receivedIn } from './events.js'
import { range } from './lists.js'

/**
 * @typedef {State & Detail & Derived} Node
 *
 * @typedef {object} Derived
 * @property {string} name
 * @property {string} id
 * @property {Process['state']} state
 * @property {boolean} traced whether it has reported its Detail
 * @property {Entry[]} log the tail of the log
 * @property {number[]} retries the indexes of entries that were skipped as duplicates
 * @property {Repair[]} repairs
 * @property {Store} [store]
 */

/**
 * A Repair records that a follower rejected an index and that the leader moved its nextIndex back.
 * @typedef {{node: string, rejected: number, was: number, next: number}} Repair
 */

/** MAX_LOG is the maximum number of log entries kept for each node. */
export const MAX_LOG = 64

const EMPTY_MEMORY = {
  role: '',
  leader: '',
  commit_index: 0,
  applied_index: 0,
  votes: [],
  progress: [],
  reads: { count: 0, round: 0, index: 0 },
  snapshot_received: 0,
  retries: [],
  repairs: [],
  store: undefined,
}

const EMPTY_DISK = {
  term: 0,
  voted_for: '',
  log: [],
  last_index: 0,
  last_term: 0,
  compacted: 0,
  snapshot_index: 0,
  voters: [],
  next: [],
  joint: false,
  config_index: 0,
  cluster: '',
}

/** @param {string} id @returns {Node} */
export function newNode(id) {
  return { name: nameOf(id), id, state: 'running', traced: false, ...EMPTY_MEMORY, ...EMPTY_DISK }
}

/** @param {{state: string}} node */
export const isDown = node => node.state === 'dead' || node.state === 'gone'

/** @param {Node} node */
export const isVoter = node => membershipOf(node.id, node) === 'follower'

/** @param {Node} node */
export const isCampaigning = node => node.role === 'candidate' || node.role === 'precandidate'

/** @param {Node} node @param {number} index */
export const entryAt = (node, index) => node.log.find(entry => entry.index === index)

/** @param {Node} node @param {string} id */
export const progressOf = (node, id) => node.progress.find(p => p.node === id)

/**
 * clusterOf identifies a node's cluster. Before stage 7, a cluster has no ID, so its list of members serves as one.
 * @param {Node} node
 */
export const clusterOf = ({ cluster, voters }) => cluster || voters.toSorted().join()

/**
 * leaderOf returns the leader with the latest term.
 * @param {Node[]} nodes
 */
export const leaderOf = nodes =>
  nodes
    .filter(node => node.role === 'leader')
    .sort((a, b) => b.term - a.term)
    .at(0)

/**
 * isStale reports whether a node still believes that it's the leader, although a later term has a leader.
 * @param {Node} node
 * @param {Node[]} nodes
 */
export const isStale = (node, nodes) => node.role === 'leader' && node.term < (leaderOf(nodes)?.term ?? 0)

/**
 * replacedIn returns the voters that a configuration replaces by new nodes with the same names.
 * @param {Config} config
 */
export const replacedIn = ({ voters = [], next = [] }) =>
  voters.filter(id => !next.includes(id) && next.some(other => nameOf(other) === nameOf(id)))

/**
 * bestInformed returns the node whose configuration counts as the latest.
 * @param {Node[]} nodes
 */
const bestInformed = nodes => leaderOf(nodes) ?? nodes.toSorted((a, b) => b.config_index - a.config_index)[0]

/**
 * isOutsider reports whether the latest configuration leaves a node out, whatever the node itself believes.
 * @param {Node} node
 * @param {Node[]} nodes
 */
export function isOutsider(node, nodes) {
  const latest = bestInformed(nodes.filter(other => !node.cluster || other.cluster === node.cluster))
  const isInformed = latest.config_index >= node.config_index // a deposed leader may not have heard of a new member
  return node.traced && latest.traced && isInformed && membershipOf(node.id, latest) === 'non-member'
}

/**
 * missedRemoval reports whether a node has been removed, but still finds itself in its own configuration. The leader
 * stops sending to a node as soon as it appends the configuration that leaves it out.
 * @param {Node} node
 * @param {Node[]} nodes
 */
export const missedRemoval = (node, nodes) => isOutsider(node, nodes) && membershipOf(node.id, node) !== 'non-member'

/**
 * namesakeOf returns the ID of the member that had a node's name before the node lost its disk, for as long as the
 * latest configuration lists it as a voter.
 * @param {Node} node
 * @param {Node[]} nodes
 */
export function namesakeOf({ id, name, traced }, nodes) {
  const { voters } = bestInformed(nodes)
  return traced ? voters.find(voter => nameOf(voter) === name && voter !== id) : undefined
}

/** @param {Node} node @param {Process} process @returns {Node} */
export function afterProcess(node, { state, wiped }) {
  if (wiped) return { ...newNode(node.name), state }
  if (isDown({ state })) return { ...node, ...EMPTY_MEMORY, state }
  return { ...node, state }
}

/** @param {Node} node @param {Step} step @returns {Node} */
export function afterStep(node, step) {
  const after = {
    ...newNode(step.node),
    ...step.after,
    ...step.detail,
    traced: Boolean(step.detail),
    store: node.store,
    log: logAfter(node, step),
    retries: [...node.retries, ...(step.retries ?? [])].slice(-MAX_LOG),
    repairs: repairsAfter(node, step),
  }
  return afterProcess(after, { node: node.id, state: node.state })
}

/**
 * logAfter rebuilds the tail of the log from the terms that a step reports and the entry contents seen so far.
 * @param {Node} node
 * @param {Step} step
 */
function logAfter(node, { detail, entries = [] }) {
  const known = new Map([...node.log, ...entries].map(entry => [entry.index, entry]))

  const log = (detail?.log ?? []).flatMap(({ first, last, term }) =>
    range(Math.max(first, last - MAX_LOG), last).map(index => {
      const entry = known.get(index)
      return entry?.term === term ? entry : { index, term }
    }),
  )
  return log.slice(-MAX_LOG)
}

/**
 * repairsAfter returns the leader's repairs after a step. Each repair is kept until the follower's next reply.
 * @param {Node} node
 * @param {Step} step
 * @returns {Repair[]}
 */
function repairsAfter(node, step) {
  return (step.detail?.progress ?? []).flatMap(p => {
    const reply = receivedIn(step).findLast(m => m.from === p.node)
    if (!reply) return node.repairs.filter(repair => repair.node === p.node && p.match_index < repair.next)

    const was = progressOf(node, p.node)?.next_index ?? 0
    const next = p.next_index
    return next < was ? [{ node: p.node, rejected: fieldsOf(reply).index, was, next }] : []
  })
}

/**
 * roleOf returns a one-word label for a node's role or process state.
 * @param {Node} node
 * @param {{nodes: Node[], features: string[]}} scene
 */
export function roleOf(node, { nodes, features }) {
  if (isDown(node)) return 'dead'
  if (node.state === 'paused') return 'paused'

  const knowsMembers = features.includes('members') && node.traced
  if (!knowsMembers || node.role !== 'follower') return node.role || 'running'

  // A new node is a learner as soon as a leader adds it, although it only finds that out once it has caught up.
  const membership = membershipOf(node.id, node)
  const isAdded = nodes.some(other => other.role === 'leader' && membershipOf(node.id, other) === 'learner')
  return membership === 'non-member' && isAdded ? 'learner' : membership
}

/**
 * membershipOf returns a follower's membership status according to a node's configuration.
 * @param {string} id the follower
 * @param {Node} node
 */
function membershipOf(id, { voters, next, joint }) {
  if (voters.includes(id)) return 'follower'
  if (next.includes(id)) return joint ? 'follower' : 'learner'
  return 'non-member'
}

/**
 * erasedBy returns the entries that a step has deleted because of a conflict.
 * @param {Node} before
 * @param {Node} after
 */
export function erasedBy(before, after) {
  const firstSeen = after.log[0]?.index ?? after.last_index + 1
  return before.log.filter(entry => entry.index >= firstSeen && entryAt(after, entry.index)?.term !== entry.term)
}
