// Builds events for the tests.
/** @import { Event, Message, State, Step } from '../page/model/events.js' */
import { Recording } from '../page/model/recording.js'

/**
 * step builds a step event for a node in a three-node cluster. state.log lists the terms of the node's entries.
 * @param {string} node
 * @param {Partial<State> & {log?: number[]}} state
 * @param {Partial<Step> & {recv?: Message}} more
 */
export function step(node, { log = [], ...state } = {}, { recv, ...more } = {}) {
  const runs = log.map((term, i) => ({ first: i + 1, last: i + 1, term }))
  const after = { role: 'follower', term: 1, last_index: log.length, last_term: log.at(-1) ?? 0, ...state }
  const detail = { voters: ['n1', 'n2', 'n3'], log: runs, ...more.detail }
  return { step: { node, inputs: recv && [{ kind: 'recv', message: recv }], ...more, after, detail } }
}

/** @param {string} link @param {string} kind @param {number} term @param {Message['fields']} [fields] */
export function message(link, kind, term, fields) {
  const [from, to] = link.split('>')
  return { from, to, kind, term, fields, key: JSON.stringify([kind, term, fields]) }
}

/** A message that has this as its time of sending is delivered without delay. */
export const JUST_NOW = -1

/**
 * record builds a recording from events. An event without a timestamp happens 0.02 ms after the previous one.
 * @param {Partial<Event>[]} events
 */
export function record(...events) {
  const recording = new Recording()
  recording.add({ at: 0, cluster: { title: '', features: ['store', 'cluster', 'log', 'elections', 'members'] } })
  for (const { at = recording.timeline.now + 0.02, ...event } of events) {
    if (event.message?.sent === JUST_NOW) event.message = { ...event.message, sent: at }
    recording.add({ at, ...event })
  }
  return recording
}

const request = message('n1>n2', 'RequestVote', 2)
const vote = message('n2>n1', 'RequestVoteReply', 2, { voteGranted: true })

/** An election in which n1 times out after 300 ms and wins with n2's vote. */
export const election = [
  step('n1'),
  step('n2'),
  { timer: { node: 'n1', elapsed: 0, timeout: 300 } },
  { at: 300 },
  step(
    'n1',
    { role: 'candidate', term: 2 },
    { because: [{ section: '§5.2', text: 'silence' }], send: [request], detail: { votes: ['n1'] } },
  ),
  step('n2', { term: 2 }, { recv: request, send: [vote], detail: { voted_for: 'n1' } }),
  step('n1', { role: 'leader', term: 2 }, { recv: vote, detail: { votes: ['n1', 'n2'] } }),
]
