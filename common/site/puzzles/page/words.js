// The sentences of a puzzle. They come from what has changed on the board, so they're true for any bug.
/** @import { Knowledge, Message, Step } from './outcome.js' */
import { fieldsOf } from '../../../web/player/page/model/events.js'
import { isHeartbeat, isRejection, labelOf } from '../../../web/player/page/model/messages.js'
import { entries, names } from '../../../web/player/page/model/words.js'
import { lastBoard, memoryOf, messagesOf, verbOf } from './outcome.js'

/**
 * nameMove returns what the reader did in a step: "Deliver n1’s vote to n2".
 * @param {Step[]} steps
 * @param {number} i from 1
 */
export function nameMove(steps, i) {
  const { move } = steps[i]
  const message = messagesOf(steps[i - 1].board).find(({ id }) => id === move.message)
  if (message) return `${verbOf(move) === 'drop' ? 'Drop' : 'Deliver'} ${nameMessage(message)} to ${message.to}`

  switch (verbOf(move)) {
    case 'timeout':
      return `${move.node} times out`
    case 'restart':
      return `${move.node} restarts`
    case 'heartbeat':
      return `${move.node} sends heartbeats`
    case 'write':
      return `${move.node} gets a write`
    default:
      return `${move.node} is told to make ${names(move.text.split(' ').slice(2))} the voters`
  }
}

/**
 * contentOf returns a few words for a message. An entry has its own term, which may be older than the message's.
 * @param {Message} m
 */
export function contentOf(m) {
  const [entry] = fieldsOf(m).entries
  return entry ? `entry ${entry.first}@${entry.term}` : labelOf(m)
}

/** @param {Message} m */
function nameMessage(m) {
  const fields = fieldsOf(m)
  if (isRejection(m)) return `${m.from}’s rejection`
  if (isHeartbeat(m)) return `${m.from}’s heartbeat`

  switch (m.kind) {
    case 'RequestVote':
      return `${m.from}’s vote request for term ${m.term}`
    case 'RequestVoteReply':
      return `${m.from}’s vote`
    case 'AppendEntries':
      return `${m.from}’s entry ${fields.entries[0].first}`
    default:
      return `${m.from}’s reply`
  }
}

/**
 * detailOf returns what the receiver of a message compares with its own log.
 * @param {Message} m
 */
export function detailOf(m) {
  const f = fieldsOf(m)
  if (m.kind === 'RequestVote') return f.lastLogIndex ? `my log ends at ${f.lastLogIndex}@${f.lastLogTerm}` : ''
  if (m.kind !== 'AppendEntries' || f.prevLogIndex === 0) return ''
  return `follows ${f.prevLogIndex}@${f.prevLogTerm}`
}

/**
 * tellEffect returns what the node did in a step: "n3 moves to term 1 and votes for n1."
 * @param {Step[]} steps
 * @param {number} i from 1
 */
export function tellEffect(steps, i) {
  const { move, board } = steps[i]
  const before = memoryOf(steps[i - 1].board, move.node)
  const after = memoryOf(board, move.node)

  const known = new Set(messagesOf(steps[i - 1].board).map(({ id }) => id))
  const sent = messagesOf(board).filter(({ id }) => !known.has(id))

  if (verbOf(move) === 'drop') return `${move.node} never gets it.`
  if (verbOf(move) === 'restart') return `${move.node} is a follower, and knows only what’s on its disk.`

  const deeds = [...roleDeeds(before, after), ...logDeeds(before, after), ...new Set(sent.map(sendingDeed))]
  if (deeds.length === 0) return verbOf(move) === 'change' ? `${move.node} refuses.` : `${move.node} does nothing.`
  return `${move.node} ${new Intl.ListFormat('en').format(deeds)}.`
}

/** @param {Knowledge} before @param {Knowledge} after */
function* roleDeeds(before, after) {
  const hasNewTerm = after.term !== before.term
  if (after.role === 'leader' && before.role !== 'leader') {
    yield `becomes the leader of term ${after.term}`
  } else if (after.role === 'candidate' && hasNewTerm) {
    yield `becomes a candidate in term ${after.term}`
  } else if (after.role === 'candidate' && after.votes?.length !== before.votes?.length) {
    yield 'counts the vote'
  } else if (after.role !== before.role) {
    yield `becomes a follower in term ${after.term}`
  } else if (hasNewTerm) {
    yield `moves to term ${after.term}`
  }
}

/** @param {Knowledge} before @param {Knowledge} after */
function* logDeeds(before, after) {
  const differs = (before.log ?? []).findIndex((entry, i) => entry.term !== after.log?.[i]?.term)
  const kept = differs < 0 ? before.last_index : differs

  if (kept < before.last_index) yield `deletes ${entries(kept + 1, before.last_index)}`
  if (kept < after.last_index) yield `appends ${entries(kept + 1, after.last_index)}`
  if (votersOf(after) !== votersOf(before)) yield `has the voters ${votersOf(after)}`
  if (after.commit_index > before.commit_index) yield `commits ${entries(before.commit_index + 1, after.commit_index)}`
}

/** @param {Message} m */
function sendingDeed(m) {
  if (isHeartbeat(m)) return 'sends a heartbeat'

  switch (m.kind) {
    case 'RequestVote':
      return 'asks for votes'
    case 'RequestVoteReply':
      return isRejection(m) ? `refuses to vote for ${m.to}` : `votes for ${m.to}`
    case 'AppendEntries':
      return `sends entry ${fieldsOf(m).entries[0].first}`
    default:
      return isRejection(m) ? 'rejects the message' : `replies that it has up to entry ${fieldsOf(m).index}`
  }
}

/**
 * votersOf returns whose majority decides, for a node.
 * @param {Knowledge} knowledge
 */
export function votersOf({ config: { voters = [], next, joint } }) {
  if (!next) return voters.join(' ')
  return `${voters.join(' ')} ${joint ? 'jointly with' : '(later:'} ${next.join(' ')}${joint ? '' : ')'}`
}

/**
 * coach returns the next thing that the first puzzle teaches.
 * @param {Step[]} steps
 */
export function coach(steps) {
  const messages = messagesOf(lastBoard(steps))
  if (lastBoard(steps).elected) {
    return 'That’s one leader. For two, you need two candidates in one term. If it’s too late for that, Start over.'
  }
  if (messages.some(m => m.kind === 'RequestVoteReply')) {
    return 'The vote is a message too. The candidate knows nothing of it until you deliver it.'
  }
  if (messages.length > 0) {
    return 'You are the network, so the candidate’s requests wait for you. Press Deliver on one of them.'
  }
  return 'Nothing happens until you make it happen. Press Time out on a node, and it starts an election.'
}
