// Generates a puzzle's captions. They're derived from the changes on the board, so they're accurate whatever the bug
// is.
/** @import { Board, NodeState, Message, Node, MoveResult } from './outcome.js' */
import { fieldsOf } from '../../../web/player/page/model/events.js'
import { isHeartbeat, isRejection, labelOf } from '../../../web/player/page/model/messages.js'
import { entries, names } from '../../../web/player/page/model/words.js'
import { lastBoard, memoryOf, messageOf, messagesOf, verbOf } from './outcome.js'

/**
 * nameMove returns what the reader did in a step: "Deliver n1’s vote to n2".
 * @param {MoveResult[]} steps
 * @param {number} i from 1
 */
export function nameMove(steps, i) {
  const { move } = steps[i]
  const message = messageOf(steps, i)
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
 * tellMove is like nameMove, but puts deliveries and drops in the past tense so that they don't read as instructions.
 * @param {MoveResult[]} steps
 * @param {number} i from 1
 */
export const tellMove = (steps, i) =>
  nameMove(steps, i)
    .replace(/^Deliver/, 'You delivered')
    .replace(/^Drop/, 'You dropped')

/**
 * contentOf returns a short label for a message. It shows an entry's own term, which may be older than the message's.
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
 * detailOf describes the log position in a message that the receiver will compare with its own log.
 * @param {Message} m
 */
export function detailOf(m) {
  const f = fieldsOf(m)
  if (m.kind === 'RequestVote') return f.lastLogIndex ? `my log ends at ${f.lastLogIndex}@${f.lastLogTerm}` : ''
  if (m.kind !== 'AppendEntries' || f.prevLogIndex === 0) return ''
  return `follows ${f.prevLogIndex}@${f.prevLogTerm}`
}

/**
 * tellEffect returns what the node did in a step: "n3 adopts term 1 and votes for n1."
 * @param {MoveResult[]} steps
 * @param {number} i from 1
 * @param {Board} [other] the same step on another core, which may have committed more
 */
export function tellEffect(steps, i, other = steps[i].board) {
  const { move, board } = steps[i]
  const before = memoryOf(steps[i - 1].board, move.node)
  const after = memoryOf(board, move.node)

  const known = new Set(messagesOf(steps[i - 1].board).map(({ id }) => id))
  const sent = messagesOf(board).filter(({ id }) => !known.has(id))

  if (verbOf(move) === 'drop') return `${move.node} never gets it.`
  if (verbOf(move) === 'restart') return `${move.node} is a follower, and knows only what’s on its disk.`

  const actions = [...roleActions(before, after), ...logActions(before, after), ...new Set(sent.map(sendingAction))]
  const [ours, theirs] = [after.commit_index, memoryOf(other, move.node).commit_index]
  const omission = ours < theirs && `doesn’t commit ${entries(ours + 1, theirs)}`
  const list = new Intl.ListFormat('en')
  if (omission && sent.some(isRejection)) return `${move.node} ${list.format([...actions, omission])}.`
  if (actions.length > 0) return `${move.node} ${list.format(actions)}${omission ? `, but ${omission}` : ''}.`

  if (verbOf(move) === 'change') return `${move.node} refuses.`
  return `${move.node} does nothing, because ${whyNothing(before, messageOf(steps, i))}.`
}

/**
 * whyNothing explains why a message or timeout had no effect, since the core rarely traces a reason for that. For a
 * vote, a stale term is the last explanation tried, because some buggy cores don't check the term.
 * @param {NodeState} node
 * @param {Message} [m]
 */
function whyNothing({ role, term, votes = [] }, m) {
  if (!m) return 'it isn’t a voter'
  const lateness = `the message is from term ${m.term}, and it’s in term ${term} now`

  switch (m.kind) {
    case 'RequestVoteReply':
      if (role === 'leader') return 'it has already won'
      if (role !== 'candidate') return 'it’s no longer a candidate'
      if (isRejection(m)) return 'only a granted vote counts'
      return votes.includes(m.from) ? `it already has ${m.from}’s vote` : lateness
    case 'AppendEntriesReply':
      if (role !== 'leader') return 'it’s no longer the leader'
      if (m.term !== term) return lateness
      return isRejection(m) ? 'the rejection is out of date' : 'the reply doesn’t let it commit anything new'
    default:
      return role === 'leader' ? 'it’s the leader itself' : 'it rejects the message without a reply'
  }
}

/** @param {NodeState} before @param {NodeState} after */
function* roleActions(before, after) {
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
    yield `adopts term ${after.term}`
  }
}

/** @param {NodeState} before @param {NodeState} after */
function* logActions(before, after) {
  const differs = (before.log ?? []).findIndex((entry, i) => entry.term !== after.log?.[i]?.term)
  const kept = differs < 0 ? before.last_index : differs

  if (kept < before.last_index) yield `deletes ${entries(kept + 1, before.last_index)}`
  if (kept < after.last_index) yield `appends ${entries(kept + 1, after.last_index)}`
  if (currentVotersOf(after) !== currentVotersOf(before)) yield `changes its voters to ${currentVotersOf(after)}`
  else if (after.config.next && !before.config.next) yield 'keeps its voters for now'
  if (after.commit_index > before.commit_index) yield `commits ${entries(before.commit_index + 1, after.commit_index)}`
}

/** @param {Message} m */
function sendingAction(m) {
  if (isHeartbeat(m)) return 'sends a heartbeat'

  switch (m.kind) {
    case 'RequestVote':
      return 'asks for votes'
    case 'RequestVoteReply':
      return isRejection(m) ? `refuses to vote for ${m.to}` : `votes for ${m.to}`
    case 'AppendEntries':
      return `sends entry ${fieldsOf(m).entries[0].first}`
    default:
      return isRejection(m) ? 'rejects the message' : `confirms the log up to entry ${fieldsOf(m).index}`
  }
}

/**
 * votersOf formats the voters in a node's configuration, including any change in progress.
 * @param {NodeState} state
 */
export function votersOf({ config: { voters = [], next, joint } }) {
  if (!next) return voters.join(' ')
  return `${voters.join(' ')} ${joint ? 'jointly with' : '(later:'} ${next.join(' ')}${joint ? '' : ')'}`
}

/**
 * currentVotersOf is like votersOf, but leaves out a change that has only been announced.
 * @param {NodeState} state
 */
const currentVotersOf = state => (state.config.joint ? votersOf(state) : (state.config.voters ?? []).join(' '))

/**
 * tellCommitted describes the committed entries and which nodes lack the last one: "Committed: entry 1. n3 lacks 1@1."
 * @param {MoveResult[]} steps
 */
export function tellCommitted(steps) {
  const { nodes, committed } = lastBoard(steps)
  const termIn = (/** @type {Node} */ { memory }) => memory.log?.[committed - 1]?.term
  const witness = steps.flatMap(step => step.board.nodes).find(node => node.memory.commit_index >= committed)
  const term = witness && termIn(witness)

  const lacking = nodes.filter(node => termIn(node) !== term).map(node => node.memory.node)
  const gap = `${names(lacking)} ${lacking.length === 1 ? 'lacks' : 'lack'} ${committed}@${term}.`
  return `Committed: ${entries(1, committed)}. ${lacking.length > 0 ? gap : ''}`
}

/**
 * coach returns a tip for the current position in the first puzzle. It never tells the reader that the game is lost,
 * because a later term always offers another chance.
 * @param {MoveResult[]} steps
 */
export function coach(steps) {
  const board = lastBoard(steps)
  const messages = messagesOf(board)
  if (board.elected) return coachSecondLeader(board)

  if (messages.some(m => m.kind === 'RequestVoteReply' && !isRejection(m))) {
    return 'The vote is a message too. The candidate doesn’t know about it until you deliver it.'
  }
  if (messages.some(m => m.kind === 'RequestVote')) {
    return 'You are the network, so messages wait for you. Deliver one, or let another node time out.'
  }
  return 'Nothing happens until you make it happen. Press Time out on a node to start an election.'
}

/** @param {Board} board */
function coachSecondLeader({ nodes, elected = [] }) {
  for (const { node, term } of elected) {
    const rival = nodes.find(({ memory }) => memory.role === 'candidate' && memory.term === term)?.memory.node
    if (rival) return `${node} has won term ${term}, but ${rival} is still a candidate in it. It needs one more vote.`
  }
  return 'For two leaders, you need two candidates in the same term. Time out takes a node to its next term.'
}
