// Types for the parts of a recording's events that the page uses. The fields are documented in the Go packages
// recording and trace. Most are omitted when they're zero, false or empty.

/**
 * @typedef {object} Event
 * @property {number} at
 * @property {Cluster} [cluster]
 * @property {Process} [process]
 * @property {Step} [step]
 * @property {Delivery} [message]
 * @property {Command} [command]
 * @property {Timer} [timer]
 * @property {Store} [store]
 * @property {string} [scene]
 * @property {string} [caption]
 * @property {Fault[]} [faults]
 *
 * @typedef {{title: string, features: Feature[], commands?: string[], figure?: boolean}} Cluster
 * @typedef {'store' | 'cluster' | 'log' | 'sessions' | 'elections' | 'snapshots' | 'members'} Feature
 * @typedef {{node: string, state: 'running' | 'paused' | 'dead' | 'gone', wiped?: boolean}} Process
 * @typedef {{node: string, elapsed: number, timeout: number}} Timer
 * @typedef {{line: string, done?: boolean, answer?: string}} Command
 * @typedef {{node: string, pairs: {key: string, value: string}[] | null, more?: boolean, absent?: string[]}} Store
 * @typedef {{from: string, to: string, kind: string, delay?: number}} Fault
 */

/**
 * @typedef {object} Step
 * @property {string} node
 * @property {{kind: string, text?: string, message?: Message}[]} [inputs]
 * @property {Partial<State>} [after]
 * @property {Partial<Detail> & {log?: Run[]}} [detail]
 * @property {{rule?: string, section?: string, text: string}[]} [because]
 * @property {Message[]} [send]
 * @property {string} [persist]
 * @property {Entry[]} [entries]
 * @property {number[]} [retries]
 */

/**
 * @typedef {object} State
 * @property {string} role
 * @property {number} term
 * @property {string} leader
 * @property {number} last_index
 * @property {number} last_term
 * @property {number} commit_index
 * @property {number} applied_index
 */

/**
 * @typedef {object} Detail
 * @property {number} compacted
 * @property {string[]} voters
 * @property {string[]} next
 * @property {boolean} joint
 * @property {number} config_index
 * @property {string} cluster
 * @property {string} voted_for
 * @property {string[]} votes
 * @property {Progress[]} progress
 * @property {{count: number, round: number, index: number}} reads
 * @property {number} snapshot_index
 * @property {number} snapshot_received
 */

/**
 * @typedef {object} Progress
 * @property {string} node
 * @property {number} match_index
 * @property {number} next_index
 * @property {number} [acked_round]
 * @property {number} [snapshot_offset]
 * @property {number} [snapshot_size]
 *
 * @typedef {{first: number, last: number, term: number}} Run
 * @typedef {{voters?: string[], next?: string[], joint?: boolean}} Config
 * @typedef {{index: number, term: number, text?: string, config?: Config, session?: number, seq?: number}} Entry
 */

/**
 * @typedef {object} Message
 * @property {string} from
 * @property {string} to
 * @property {string} [kind]
 * @property {number} [term]
 * @property {Partial<typeof NO_FIELDS>} [fields]
 * @property {string} [key]
 * @property {string} [text]
 *
 * @typedef {Message & {id?: number, sent: number, lost?: boolean, quiet?: boolean, late?: boolean}} Delivery The late
 *   field isn't part of the recording. The page sets it if the client had stopped waiting when the message arrived.
 */

const NO_FIELDS = {
  prevLogIndex: 0,
  prevLogTerm: 0,
  entries: /** @type {Run[]} */ ([]),
  leaderCommit: 0,
  round: 0,
  success: false,
  index: 0,
  hintIndex: 0,
  hintTerm: 0,
  lastLogIndex: 0,
  lastLogTerm: 0,
  voteGranted: false,
  lastIncludedIndex: 0,
  lastIncludedTerm: 0,
  offset: 0,
  bytes: 0,
  done: false,
  ok: false,
  notSwapped: false,
  op: '',
  key: '',
  value: '',
  seq: 0,
  within: '',
  staleness: 0,
}

/**
 * fieldsOf returns a message's fields, filling in zero values for any that were omitted.
 * @param {Message} message
 */
export const fieldsOf = message => ({ ...NO_FIELDS, ...message.fields })

/**
 * nameOf returns a node's short name, such as n1 for n1#5f0c9a17e2b4d638.
 * @param {string} id
 */
export const nameOf = id => id.split('#')[0]

/**
 * linkOf returns a link's name as it's written in lab commands, such as n1>n2.
 * @param {{from: string, to: string}} ends
 */
export const linkOf = ({ from, to }) => `${nameOf(from)}>${nameOf(to)}`

/** @param {Step} step */
export const receivedIn = step => (step.inputs ?? []).flatMap(input => input.message ?? [])

/** @param {Step} step */
export const hasRequest = step => (step.inputs ?? []).some(input => input.kind === 'request')
