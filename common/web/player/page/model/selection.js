// Chooses which of a line's topics get a frame, and trims each topic so that its caption describes a single moment.
/** @import { Moment } from './timeline.js' */
/** @import { Kind, Topic } from './topics.js' */
import { canReachMajority } from './quorum.js'
import { lastOf, priorityOf } from './topics.js'

const MAX_TOPICS = 4

/** Topics about a result are ordered by their end, and all others by their start. @type {Kind[]} */
const RESULTS = ['split', 'count', 'commit', 'noOp', 'change', 'read', 'answer', 'learn']

/** @type {Kind[]} */
const ELECTION = ['poll', 'campaign', 'grant', 'deny', 'taken', 'split', 'count']

/** @param {Topic} topic */
const timeOf = topic => (RESULTS.includes(topic.kind) ? lastOf(topic) : topic.moments[0]).shown

/**
 * selectTopics returns the most important topics in chronological order. Each one ends before the next one does.
 * @param {Topic[]} topics
 * @param {string} command the command that caused them, if any
 * @param {boolean} isBrief whether to leave out the routine steps, because a scene has many commands
 */
export function selectTopics(topics, command, isBrief) {
  const candidates = withoutHopelessElections(topics, command)
    .filter(topic => !isIncidental(topic, command) && !(isBrief && isRoutine(topic, topics)))
    .sort((a, b) => timeOf(a) - timeOf(b))
  const ranked = candidates.toReversed().sort((a, b) => priorityOf(b) - priorityOf(a))
  const chosen = candidates.filter(topic => ranked.indexOf(topic) < MAX_TOPICS)

  let limit = Infinity
  for (const topic of chosen.toReversed()) {
    topic.moments = trim(
      topic.kind,
      topic.moments.filter(moment => moment.shown < limit),
    )
    limit = lastOf(topic).shown
  }
  return chosen
}

/**
 * isRoutine reports whether a topic only leads up to a result that gets its own frame, or follows from that result.
 * @param {Topic} topic
 * @param {Topic[]} all
 */
function isRoutine({ kind, moments }, all) {
  const has = (/** @type {Kind} */ kind) => all.some(topic => topic.kind === kind)
  if (kind === 'append') return has('commit') && !moments[0].act.turn?.after.log.at(-1)?.config
  if (kind === 'forward') return has('answer') && !moments.some(moment => moment.act.message?.lost)
  if (kind === 'grant') return has('count')
  if (kind === 'learn') return !has('process')
  return ['reject', 'poll', 'taken'].includes(kind)
}

/**
 * isIncidental reports whether a topic only shows how the lab carries out a command. The lab checks on the cluster with
 * its own reads, and it restarts running nodes by killing one after another. A removed node is ignored again and again,
 * which is only worth a frame while the reader waits for something to happen.
 * @param {Topic} topic
 * @param {string} command
 */
function isIncidental({ kind, request, moments }, command) {
  if (kind === 'read') return !request && command !== '' && !/\b(get|list)\b/.test(command)
  if (kind === 'ignore') return !/^(wait|sleep) /.test(command)
  return command.startsWith('restart ') && moments.length > 1 && moments[0].act.process?.state === 'dead'
}

/**
 * withoutHopelessElections drops the elections that a minority holds over and over, since the summary explains those
 * better. It keeps them if the reader asked for one, or if a bug lets a node win one.
 * @param {Topic[]} topics
 * @param {string} command
 */
function withoutHopelessElections(topics, command) {
  const hopeless = topics.filter(
    ({ kind, moments }) =>
      ELECTION.includes(kind) &&
      moments.every(moment => moment.act.turn && !canReachMajority(moment, moment.act.turn.after)),
  )
  const isWon = hopeless.some(topic => topic.kind === 'count' && lastOf(topic).act.turn?.after.role === 'leader')
  return isWon || command.startsWith('lead ') ? topics : topics.filter(topic => !hopeless.includes(topic))
}

/**
 * trim keeps the moments that can share a frame. A result keeps its last moment and drops the earlier ones that are
 * outdated by then. Any other topic stops before the first of its moments becomes outdated.
 * @param {Kind} kind
 * @param {Moment[]} moments
 */
function trim(kind, moments) {
  if (RESULTS.includes(kind)) return moments.filter(moment => !isOutdated(kind, moment, moments[moments.length - 1]))

  const end = moments.findIndex((now, i) => moments.slice(0, i).some(moment => isOutdated(kind, moment, now)))
  return end < 0 ? moments : moments.slice(0, end)
}

/**
 * isOutdated reports whether the node that acted in a moment has moved on by now.
 * @param {Kind} kind
 * @param {Moment} moment
 * @param {Moment} now
 */
function isOutdated(kind, { act, nodes }, now) {
  const name = (act.turn?.after ?? act.was)?.name
  const [then, node] = [nodes, now.nodes].map(all => all.find(node => node.name === name))
  if (!then || !node) return false
  if (node.state !== then.state) return true
  if (!act.turn) return false
  if (node.term !== then.term) return true

  switch (kind) {
    case 'count':
    case 'change':
      return false // these may end with a new role
    case 'append':
      return node.role !== then.role || node.commit_index >= then.last_index || node.config_index !== then.config_index
    case 'grant':
      return now.nodes.some(other => other.role === 'leader' && other.term === node.term)
    case 'reject':
      return node.last_index !== then.last_index || node.last_term !== then.last_term
    default:
      return node.role !== then.role
  }
}
