// Groups the moments of a line into topics. Each topic, such as the votes for a candidate, gets one caption.
/** @import { Command, Delivery, Entry, Message } from './events.js' */
/** @import { Node } from './node.js' */
/** @import { Moment, Turn } from './timeline.js' */
import { earlierAttempt, outcomeOf } from './calls.js'
import { objectionIn } from './checks.js'
import { deletedIn } from './actions.js'
import { fieldsOf, hasRequest, nameOf, receivedIn } from './events.js'
import { isHeartbeat, isRejection } from './messages.js'
import { entryAt, isCampaigning } from './node.js'
import { isSplit } from './quorum.js'
import { quote } from './words.js'

/**
 * @typedef {typeof BY_PRIORITY[number][number]} Kind
 * @typedef {[Kind, ...unknown[]]} Key moments with the same key belong to one topic
 *
 * @typedef {object} Topic
 * @property {Kind} kind
 * @property {Moment[]} moments
 * @property {Moment} [request] the arrival of the client request that caused the topic, if any
 */

/** If a line has too many topics, those at the start of this list are left out first. */
const BY_PRIORITY = /** @type {const} */ ([
  ['learn', 'gone'],
  ['noOp', 'poll', 'gap'],
  ['reject', 'taken', 'count'],
  ['append', 'grant'],
  ['campaign'],
  ['snapshot', 'catchUp'],
  ['commit', 'change', 'read', 'forward', 'install', 'deny', 'ignore', 'split'],
  ['process', 'faults', 'answer', 'error', 'stepDown', 'erase', 'refuse'],
])

export const TOP_PRIORITY = BY_PRIORITY.length - 1

/** @param {Topic} topic */
export function priorityOf({ kind, moments }) {
  const isVictory = kind === 'count' && moments.at(-1)?.act.turn?.after.role === 'leader'
  return isVictory ? TOP_PRIORITY : BY_PRIORITY.findIndex(kinds => kinds.some(other => other === kind))
}

/** @param {{moments: Moment[]}} topic */
export const lastOf = ({ moments }) => moments[moments.length - 1]

/** @param {Moment[]} moments */
export function topicsOf(moments) {
  /** @type {Map<string, Topic>} */
  const topics = new Map()
  /** The moment at which the client's pending request arrived. @type {Moment | undefined} */
  let request

  for (const moment of moments) {
    const { message, command } = moment.act
    if (message?.from === 'client') request = moment

    const key = keyOf(moment, request, topics)
    if (key) {
      const topic = topics.get(key.join()) ?? { kind: key[0], moments: [] }
      topic.moments.push(moment)
      if (key[0] === 'answer' || key[0] === 'read' || command || isCausedByClient(moment)) topic.request ??= request
      topics.set(key.join(), topic)
    }

    if (command || (message?.to === 'client' && !message.lost)) request = undefined
  }
  const all = [...topics.values()]
  return all.filter(topic => isWorthShowing(topic, all))
}

/**
 * isWorthShowing returns false for a topic that would only distract from the others.
 * @param {Topic} topic
 * @param {Topic[]} all
 */
function isWorthShowing({ kind, moments, request }, all) {
  const has = (/** @type {Kind} */ kind) => all.some(topic => topic.kind === kind)
  const { turn, message } = moments[moments.length - 1].act

  switch (kind) {
    case 'answer': {
      const { shown } = moments[moments.length - 1]
      const later = all.flatMap(topic => topic.moments).filter(moment => moment.shown > shown)
      return message?.lost || !later.some(moment => moment.act.message?.to === 'client')
    }
    case 'noOp':
      return !turn || turn.before.commit_index === turn.after.commit_index || committedIn(turn).some(isWrite)
    case 'learn': {
      // If the client's request didn't simply succeed, that outcome should be the last word.
      const { calls = [] } = moments[moments.length - 1]
      const call = calls.at(-1)
      const isSurprise =
        call && !call.isPast && (!['ok', 'waiting'].includes(outcomeOf(call)) || earlierAttempt(calls, call))
      // News of the previous write shouldn't interrupt the story of the current one.
      const isOldNews = all.some(topic => {
        const leader = topic.kind === 'append' && topic.request && topic.moments[0].act.turn?.after
        return leader && turn && leader.last_index > turn.after.commit_index
      })
      // A commit's frame waits for the response, and the followers' news must not come before it.
      const isEarly = all.some(topic => topic.kind === 'commit' && lastOf(topic).shown > lastOf({ moments }).shown)
      return !has('answer') && !turn?.step.retries && !isSurprise && !isOldNews && !isEarly
    }
    case 'read':
      return request || !has('change')
    case 'gone':
      return all.length === 1
    default:
      return true
  }
}

/**
 * isAbout reports whether a topic is about one of the messages that a node received or sent in a turn. A turn handles
 * everything that has queued up, so it may include messages that have nothing to do with the caption.
 * @param {Kind} kind
 * @param {Turn} turn
 * @param {Message} m
 */
export function isAbout(kind, { step, before, after }, m) {
  if (receivedIn(step).length + Number(hasRequest(step)) <= 1) return true

  const belongsTo = (/** @type {string} */ rpc) => m.kind === rpc || m.kind === `${rpc}Reply`
  const { success, index } = fieldsOf(m)
  switch (kind) {
    case 'poll':
    case 'campaign':
    case 'deny':
    case 'ignore':
      return belongsTo('PreVote') || belongsTo('RequestVote') || belongsTo('TimeoutNow')
    case 'grant':
    case 'taken':
      return belongsTo('RequestVote')
    case 'count':
    case 'split':
      return m.kind === 'RequestVoteReply'
    case 'stepDown':
      return (m.term ?? 0) > before.term
    case 'append':
      return m.kind === 'AppendEntries' && !isHeartbeat(m)
    case 'commit':
    case 'noOp':
    case 'change':
      return success && index > before.commit_index && index >= after.commit_index
    case 'install':
      return belongsTo('InstallSnapshot') || (belongsTo('AppendEntries') && isRejection(m))
    default:
      return belongsTo('AppendEntries')
  }
}

/** @param {Turn} turn */
export function committedIn({ before, after }) {
  return after.log.filter(({ index }) => before.commit_index < index && index <= after.commit_index)
}

/** @param {Turn} turn */
export const sticksWithLeader = ({ step }) => step.because?.some(r => r.rule === 'ignored' && r.section === 'D§4.2.3')

/** @param {Moment} moment */
const isCausedByClient = ({ act }) => (act.turn ? hasRequest(act.turn.step) : act.message?.kind === 'Request')

/**
 * keyOf returns the key of the topic that a moment belongs to, or undefined if the moment needs no caption.
 * @param {Moment} moment
 * @param {Moment | undefined} request
 * @param {Map<string, Topic>} topics the topics found so far
 * @returns {Key | undefined}
 */
function keyOf(moment, request, topics) {
  const { turn, process, was, faults, gap, message, command } = moment.act
  if (turn) return keyOfTurn(turn, moment.nodes, topics) ?? (sticksWithLeader(turn) ? ['ignore'] : undefined)
  if (process?.state === 'gone') return ['gone']
  if (process) return process.wiped || process.state !== was?.state ? ['process', process.state] : undefined
  if (faults) return ['faults', moment.shown]
  if (gap) return ['gap']

  // A client's repeated attempts stay in the background, but the way they end still needs a caption.
  const call = moment.calls?.findLast(call => message?.to !== 'client' || call.response === message)
  const asked = call && !call.isPast ? call.request : undefined
  const isShown = () =>
    [...topics.values()].some(topic => topic.moments.some(({ act }) => act.message && act.message === call?.response))
  const endsCall = command ? !isShown() : message?.to === 'client' || (message === asked && asked?.lost)
  if (asked && endsCall) return keyOfOutcome(asked, call?.response ?? message, moment, topics)
  if (!asked && errorOf(command)) return ['error']
  if (message?.from === 'client' || message?.to === 'client') return undefined

  // Without a log, nodes send each other requests and responses.
  if (message?.kind === 'Request') return ['forward']
  return message?.kind === 'Response' && request ? ['answer', asked?.text] : undefined
}

/**
 * errorOf returns the error with which a command has ended, if any. It's all we know of a request that wasn't recorded,
 * such as an administrative one, or one for a dead node.
 * @param {Command | undefined} command
 */
export function errorOf(command) {
  const match = command?.answer?.match(/^error (?:(\w+): )?(.+)/)
  return command && match
    ? {
        line: command.line.split(' => ')[0],
        code: match[1],
        reason: match[2].replace(/^.* \(gave up after [^)]*\); /, ''),
      }
    : undefined
}

/** @param {Command | undefined} command */
export const endsInTimeout = command => errorOf(command)?.code === 'timeout'

/**
 * keyOfOutcome returns the key of the topic that explains a request's outcome.
 * @param {Message} request
 * @param {Delivery | undefined} message the response or the lost request, if there is one
 * @param {Moment} moment
 * @param {Map<string, Topic>} topics
 * @returns {Key | undefined}
 */
function keyOfOutcome(request, message, { nodes }, topics) {
  const node = nodes.find(node => node.name === nameOf(request.to))
  const succeeds = message?.to === 'client' && !isRejection(message)
  if (succeeds && !message.lost && fieldsOf(request).op === 'register') return undefined

  const isLost = message?.lost || topics.get(`answer,${request.text}`)?.moments.at(-1)?.act.message?.lost
  if (!node || isLost) return ['answer', request.text]

  /** @type {Key} */
  const read = ['read', node.name]
  if (topics.has(read.join()) && node.role === 'leader') return read

  const index = node.log.findLast(entry => entry.text === request.text)?.index ?? 0
  /** @type {Key} */
  const commit = ['commit', node.name, index]
  const isExplained = node.role === 'leader' && (index > node.commit_index ? !succeeds : topics.has(commit.join()))
  return isExplained ? commit : ['answer', request.text]
}

/**
 * @param {Turn} turn
 * @param {Node[]} nodes
 * @param {Map<string, Topic>} topics
 * @returns {Key | undefined}
 */
function keyOfTurn(turn, nodes, topics) {
  const { step, before, after } = turn
  const sent = (step.send ?? []).filter(m => !isTooLate(m, nodes))

  if (step.because?.some(reason => reason.rule === 'refused')) return ['refuse']
  if (deletedIn(turn)) return ['erase', after.term]
  if (before.role === 'leader' && after.role === 'follower') {
    const hasLeft = before.term === after.term && after.commit_index > before.commit_index
    if (hasLeft) return ['change', after.name, after.commit_index]
    if (!sent.some(m => fieldsOf(m).voteGranted)) return ['stepDown', after.name] // otherwise, it's one of the voters
  }
  if (sent.some(m => m.kind?.startsWith('InstallSnapshot'))) return ['install']
  if (after.snapshot_index > before.snapshot_index) return ['snapshot']

  const election = keyInElection(turn, sent)
  if (election) return election[0] === 'count' && isSplit(nodes, after.term) ? ['split'] : election
  if (after.role === 'leader') return keyOfLeader(turn)

  const rejection = sent.find(m => m.kind === 'AppendEntriesReply' && isRejection(m))
  if (rejection) return ['reject', rejection.to]

  const appended = after.log.filter(entry => entry.index > before.last_index)
  if (appended.length > 0) {
    /** @type {Key} */
    const append = ['append', after.last_index, after.last_term]
    if (appended.length === 1 && topics.has(append.join())) return append
    return appended.length > 1 || isWrite(appended[0]) ? ['catchUp'] : undefined
  }

  return committedIn(turn).some(isWrite) ? ['learn', after.commit_index] : undefined
}

/**
 * isTooLate reports whether a reply can no longer change anything. That's true of a vote for a node that has already
 * won, and of a rejection for a leader that has already stepped down.
 * @param {Message} reply
 * @param {Node[]} nodes
 */
function isTooLate(reply, nodes) {
  const receiver = nodes.find(node => node.id === reply.to && node.term === reply.term)
  if (reply.kind === 'RequestVoteReply') return !isRejection(reply) && receiver?.role === 'leader'
  return reply.kind === 'AppendEntriesReply' && receiver?.role === 'follower'
}

/** @param {Turn} turn @param {Message[]} sent @returns {Key | undefined} */
function keyInElection(turn, sent) {
  const { step, before, after } = turn
  if (after.role === 'leader' && (before.role !== 'leader' || before.term < after.term)) {
    return ['count', after.name, after.term]
  }
  if (after.role === 'candidate' && before.term < after.term) return ['campaign', after.term]
  if (after.role === 'precandidate' && before.role !== 'precandidate') return ['poll', after.term]

  const vote = sent.find(m => m.kind === 'RequestVoteReply' || m.kind === 'PreVoteReply')
  if (vote && isRejection(vote)) {
    const { section } = objectionIn(turn) ?? {}
    if (section === '§5.1' || receivedIn(step).length > 1) return undefined
    return section === '§5.2' ? ['taken', vote.term] : ['deny', vote.kind, section]
  }
  if (vote?.kind === 'RequestVoteReply') return ['grant', vote.term]

  const counts = isCampaigning(after) && receivedIn(step).some(m => m.kind === 'RequestVoteReply')
  return counts ? ['count', after.name, after.term] : undefined
}

/** @param {Turn} turn @returns {Key | undefined} */
function keyOfLeader({ step, before, after }) {
  const acknowledged = receivedIn(step).map(m => (fieldsOf(m).success ? fieldsOf(m).index : 0))
  const index = after.commit_index > before.commit_index ? after.commit_index : Math.max(0, ...acknowledged)
  const entry = index > before.commit_index ? entryAt(after, index) : undefined
  const onlyConfirms = after.reads.count > 0 && after.commit_index === before.commit_index
  if (entry && !onlyConfirms) {
    if (isWrite(entry)) return ['commit', after.name, index]
    if (entry.config) return entry.config.next && !entry.config.joint ? undefined : ['change', after.name, index]
    return entry.session ? undefined : ['noOp', after.name, index]
  }

  const last = after.last_index > before.last_index ? after.log.at(-1) : undefined
  if (last && (isWrite(last) || (last.config && !last.config.joint))) return ['append', last.index, last.term]
  return before.reads.count > 0 || after.reads.count > 0 ? ['read', after.name] : undefined
}

/**
 * isWrite reports whether an entry is a client's write, as opposed to a no-op, a new session or a configuration.
 * @param {Entry} entry
 */
export const isWrite = ({ text, config, session, seq }) => !config && text !== 'no-op' && (!session || Boolean(seq))

/** @param {Entry} entry */
export const describeEntry = entry => (entry.text && isWrite(entry) ? quote(entry.text) : `entry ${entry.index}`)
