// What the page says about a message.
/** @import { Message } from './events.js' */
import { fieldsOf } from './events.js'
import { entries } from './words.js'

/** @param {Message} m */
export const isHeartbeat = m => m.kind === 'AppendEntries' && fieldsOf(m).entries.length === 0

/** @param {Message} m */
export const isReply = m => Boolean(m.kind?.endsWith('Reply'))

/**
 * isRoutine reports whether an idle cluster sends such a message.
 * @param {Message} m
 */
export const isRoutine = m => isHeartbeat(m) || fieldsOf(m).success

/** @param {Message} m */
export function isRejection(m) {
  const { success, voteGranted, ok } = fieldsOf(m)
  switch (m.kind) {
    case 'AppendEntriesReply':
      return !success
    case 'RequestVoteReply':
    case 'PreVoteReply':
      return !voteGranted
    case 'Response':
      return !ok
    default:
      return false
  }
}

/**
 * plainLabelOf is labelOf for a reader who doesn't know of logs yet.
 * @param {Message} m
 * @param {boolean} commits whether a node learns of a commit from it
 */
export function plainLabelOf(m, commits) {
  if (isHeartbeat(m)) return commits ? 'it’s committed' : 'I still lead'
  if (m.kind === 'AppendEntries') return 'save this'
  return fieldsOf(m).success ? '✓ ok' : labelOf(m)
}

/**
 * labelOf returns a few plain words.
 * @param {Message} m
 */
export function labelOf(m) {
  const f = fieldsOf(m)
  switch (m.kind) {
    case 'AppendEntries':
      if (isHeartbeat(m)) return `heartbeat, commit ${f.leaderCommit}`
      return entries(f.entries[0].first, f.entries[f.entries.length - 1].last)
    case 'AppendEntriesReply':
      return f.success ? `✓ have up to ${f.index}` : '✗ rejected'
    case 'RequestVote':
      return 'vote for me?'
    case 'RequestVoteReply':
      return f.voteGranted ? '✓ my vote' : '✗ no'
    case 'PreVote':
      return 'would you vote?'
    case 'PreVoteReply':
      return f.voteGranted ? 'I would' : 'I wouldn’t'
    case 'InstallSnapshot':
      return `snapshot ${f.offset}–${f.offset + f.bytes} B`
    case 'InstallSnapshotReply':
      return f.done ? '✓ installed' : `have ${f.offset} B`
    case 'TimeoutNow':
      return 'take over'
    default:
      return m.text || 'message'
  }
}
