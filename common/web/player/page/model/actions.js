// Describes what a node did in a step, based on its state before and after the step and on the messages it sent.
/** @import { Message } from './events.js' */
/** @import { Turn } from './timeline.js' */
import { objectionIn } from './checks.js'
import { fieldsOf, hasRequest, nameOf, receivedIn } from './events.js'
import { isRejection } from './messages.js'
import { entryAt, erasedBy, isCampaigning, progressOf } from './node.js'
import { countAcks } from './quorum.js'
import { entries, names } from './words.js'

/**
 * actionsOf describes what the node did in a turn, as verb phrases with the most important one first.
 * @param {Turn} turn
 */
export function actionsOf(turn) {
  const topics = [verdicts, roles, retries, snapshots, commitsAsLeader, log, commits, reads, progress, votes, terms]
  return topics.flatMap(topic => [...topic(turn)])
}

/** @param {Turn} turn */
function* verdicts(turn) {
  if (turn.step.because?.some(reason => reason.rule === 'refused')) yield 'refuses to replace a committed entry'

  const objection = objectionIn(turn)?.objection

  for (const reply of turn.step.send ?? []) {
    const verdict = verdictOf(reply)
    if (!verdict) continue

    if (objection) yield `${verdict}${isRejection(reply) ? ', because' : ', although'} ${objection}`
    else if (!fieldsOf(reply).success) yield verdict // a success is described by its effect on the log
  }
}

/** @param {Message} reply */
function verdictOf(reply) {
  const whom = nameOf(reply.to)
  const no = isRejection(reply)
  switch (reply.kind) {
    case 'RequestVoteReply':
      return no ? `rejects ${whom}` : `votes for ${whom}`
    case 'PreVoteReply':
      return no ? `wouldn’t vote for ${whom}` : `would vote for ${whom}`
    case 'AppendEntriesReply':
      return `${no ? 'rejects' : 'accepts'} ${whom}’s message`
    default:
      return ''
  }
}

/** @param {Turn} turn */
function* roles({ before, after }) {
  if (before.role === after.role && before.term === after.term) return

  if (after.role === 'leader') yield after.term ? `becomes the leader of term ${after.term}` : 'becomes the leader'
  else if (after.role === 'candidate') yield `starts an election in term ${after.term}`
  else if (after.role === 'precandidate') yield 'times out and asks whether it could win'
  else if (before.role === 'leader') yield 'steps down'
  else if (isCampaigning(before)) yield 'gives up its election'
}

/** @param {Turn} turn */
function* retries({ step }) {
  for (const index of step.retries ?? [])
    yield `skips entry ${index}, because it’s a retry and the session already has the response`
}

/** @param {Turn} turn */
function* snapshots({ step, before, after }) {
  if (after.snapshot_index > before.snapshot_index) {
    const verb = after.snapshot_index > before.applied_index && before.role !== 'leader' ? 'installs' : 'takes'
    yield `${verb} a snapshot up to entry ${after.snapshot_index}`
  }
  if (after.snapshot_received > before.snapshot_received)
    yield `has received ${after.snapshot_received} bytes of the snapshot`
  if (after.compacted > before.compacted) yield `discards its log up to entry ${after.compacted}`

  const chunks = (step.send ?? []).filter(m => m.kind === 'InstallSnapshot' && fieldsOf(m).bytes > 0)
  if (chunks.length > 0) yield `sends ${names(chunks.map(m => m.to))} a chunk of its snapshot`
}

/**
 * deletedIn returns the first entry that the node deleted in this turn because of a conflict, if any.
 * @param {Turn} turn
 */
export const deletedIn = ({ before, after }) => erasedBy(before, after).at(0)

/** @param {Turn} turn */
function* log(turn) {
  const { before, after } = turn
  const deleted = deletedIn(turn)
  if (deleted) {
    const isReplaced = entryAt(after, deleted.index) !== undefined
    yield `deletes its ${isReplaced ? 'conflicting ' : ''}${entries(deleted.index, before.last_index)}`
  }

  const first = deleted?.index ?? Math.max(before.last_index, after.compacted) + 1
  if (first > after.last_index) return

  const text = first === after.last_index && entryAt(after, first)?.text
  yield `appends ${entries(first, after.last_index)}${text ? `: ${text}` : ''}`
}

/** @param {Turn} turn */
function* commitsAsLeader({ before, after }) {
  if (before.role === 'leader' && after.commit_index > before.commit_index) {
    yield `commits ${entries(before.commit_index + 1, after.commit_index)}`
  }
}

/** @param {Turn} turn */
function* commits({ step, before, after }) {
  if (before.role !== 'leader' && after.commit_index > before.commit_index) {
    yield `marks its log as committed up to entry ${after.commit_index}`
  }

  const first = Math.max(before.applied_index, after.snapshot_index) + 1
  if (first <= after.applied_index && !step.retries) yield `applies ${entries(first, after.applied_index)}`
}

/** @param {Turn} turn */
function* reads({ before, after }) {
  const { round } = before.reads
  const confirmed = round > 0 && countAcks(after, round).every(tally => tally.reached)

  // A node reports a read until its round is confirmed, so we can't tell whether it has waited before responding.
  // The caption says "request", because the lab also asks for the members, and the reader may not have typed a read.
  if (after.reads.count > before.reads.count) yield 'needs to confirm its leadership for a request'
  else if (before.reads.count > 0) yield `${confirmed ? 'has' : 'hasn’t'} confirmed its leadership for the request`
}

/** @param {Turn} turn */
function* progress({ step, before, after }) {
  const repairs = after.repairs.filter(repair => !before.repairs.includes(repair))
  for (const repair of repairs) {
    yield `moves ${nameOf(repair.node)}’s nextIndex back from ${repair.was} to ${repair.next}`
  }

  for (const reply of receivedIn(step).filter(m => m.kind === 'AppendEntriesReply' && isRejection(m))) {
    const { index } = fieldsOf(reply)
    const isNews = index > (progressOf(after, reply.from)?.match_index ?? Infinity)
    const isRepair = repairs.some(repair => repair.node === reply.from)
    if (isNews && !isRepair) yield `hears that ${nameOf(reply.from)}’s log doesn’t match at entry ${index}`
  }

  for (const { node, match_index: match } of after.progress) {
    const rose = match > (progressOf(before, node)?.match_index ?? 0)
    if (rose && node !== after.id) yield `records that ${nameOf(node)}’s log matches up to entry ${match}`
  }
}

/** @param {Turn} turn */
function* votes({ step, before, after }) {
  const hasReply = receivedIn(step).some(m => m.kind === 'RequestVoteReply' || m.kind === 'PreVoteReply')
  if (hasReply && !isCampaigning(before)) yield 'gets a reply after its election has ended'
  if (!isCampaigning(after)) return

  const noun = after.role === 'candidate' ? 'vote' : 'pre-vote'
  const voters = after.votes.filter(id => id !== after.id && !before.votes.includes(id))
  if (voters.length > 0) yield `counts a ${noun} from ${names(voters)}`

  for (const reply of receivedIn(step).filter(isRejection)) yield `is turned down by ${nameOf(reply.from)}`
}

/** @param {Turn} turn */
function* terms({ step, before, after }) {
  if (hasRequest(step) && after.role !== 'leader') yield 'gets a client’s request, but isn’t the leader'
  if (after.role !== 'follower') return

  if (after.term > before.term) yield `adopts term ${after.term}`
  if (after.leader && after.leader !== before.leader) yield `learns that ${nameOf(after.leader)} is the leader`
}
