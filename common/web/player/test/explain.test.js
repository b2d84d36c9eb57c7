import assert from 'node:assert/strict'
import test from 'node:test'
import { explain } from '../page/model/explain.js'
import { message, record, step } from './events.js'

/** @param {Parameters<typeof record>} events */
const explainLast = (...events) => explain(record(...events).timeline.last.act)

/** @param {boolean} voteGranted */
function askWithStaleLog(voteGranted) {
  const recv = message('n1>n3', 'RequestVote', 2, { lastLogIndex: 1, lastLogTerm: 1 })
  const send = [message('n3>n1', 'RequestVoteReply', 2, { voteGranted })]
  return explainLast(step('n3', { log: [1, 1] }), step('n3', { term: 2, log: [1, 1] }, { recv, send }))
}

test('the list of checks ends with the one that decides the outcome', () => {
  const { headline, checks } = askWithStaleLog(false)
  assert.equal(headline, 'n3 rejects n1, because n1’s log is behind its own.')
  assert.deepEqual(
    checks?.map(check => `${check.section} ${check.ok}`),
    ['§5.1 true', '§5.2 true', '§5.4.1 false'],
  )
})

test('an ordinary commit highlights the majority rather than the entry’s term', () => {
  const leader = { role: 'leader', log: [1, 1] }
  const progress = [2, 2, 1].map((match, i) => ({ node: `n${i + 1}`, match_index: match, next_index: 3 }))
  const recv = message('n2>n1', 'AppendEntriesReply', 1, { success: true, index: 2 })
  const { checks } = explainLast(
    step('n1', { ...leader, commit_index: 1 }),
    step('n1', { ...leader, commit_index: 2 }, { recv, detail: { progress } }),
  )

  assert.deepEqual(
    checks?.map(check => `${check.section} ${check.decides}`),
    ['§5.3 true', '§5.4.2 false'],
  )
})

test('the verdict reports what the node actually did, even if it has a bug', () => {
  assert.equal(askWithStaleLog(true).headline, 'n3 votes for n1, although n1’s log is behind its own.')
})

// A node reports a read until its round is confirmed, even if a bug has made it respond already.
test('the explanation of a read doesn’t claim that the leader waits for the round', () => {
  /** @param {number} count of the reads @param {number[]} acked the round that each node has acknowledged */
  const leader = (count, ...acked) => {
    const progress = acked.map((acked_round, i) => ({ node: `n${i + 1}`, match_index: 0, next_index: 1, acked_round }))
    const detail = { progress, reads: { count, round: count, index: 0 } }
    return step('n1', { role: 'leader' }, { inputs: [{ kind: 'request' }], detail })
  }
  const [idle, asking] = [leader(0, 0, 0, 0), leader(1, 1, 0, 0)]

  assert.equal(explainLast(idle, asking).headline, 'n1 needs to confirm its leadership for a request.')
  assert.equal(
    explainLast(idle, asking, leader(0, 1, 1, 0)).headline,
    'n1 has confirmed its leadership for the request.',
  )
  assert.equal(
    explainLast(idle, asking, leader(0, 1, 0, 0)).headline,
    'n1 hasn’t confirmed its leadership for the request.',
  )
})

test('deleted entries are only called conflicting if an entry from another term replaces them', () => {
  /** @param {number[]} log */
  const headlineWith = log => explainLast(step('n2', { log: [1, 1, 1] }), step('n2', { log })).headline

  assert.equal(headlineWith([1, 2]), 'n2 deletes its conflicting entries 2–3.')
  assert.equal(headlineWith([1]), 'n2 deletes its entries 2–3.')
})

test('a commit index or a matchIndex isn’t stated as a fact, because a bug can make it wrong', () => {
  const commits = explainLast(step('n2', { log: [1] }), step('n2', { log: [1], commit_index: 1 }))
  assert.equal(commits.headline, 'n2 marks its log as committed up to entry 1.')

  const leader = { role: 'leader', log: [1] }
  const recv = message('n2>n1', 'AppendEntriesReply', 1, { success: true, index: 1 })
  const detail = { progress: [{ node: 'n2', match_index: 1, next_index: 2 }] }
  const counts = explainLast(step('n1', leader), step('n1', leader, { recv, detail }))
  assert.equal(counts.headline, 'n1 records that n2’s log matches up to entry 1.')
})

test('a rejection moves nextIndex back', () => {
  const progress = { node: 'n2', match_index: 0, next_index: 7 }
  const recv = message('n2>n1', 'AppendEntriesReply', 1, { index: 5 })
  const { headline } = explainLast(
    step('n1', { role: 'leader' }, { detail: { progress: [progress] } }),
    step('n1', { role: 'leader' }, { recv, detail: { progress: [{ ...progress, next_index: 4 }] } }),
  )

  assert.equal(headline, 'n1 moves n2’s nextIndex back from 7 to 4.')
})

test('a rejected heartbeat reveals a lost batch, even though nextIndex doesn’t change', () => {
  const detail = { progress: [{ node: 'n2', match_index: 1, next_index: 2 }] }
  const recv = message('n2>n1', 'AppendEntriesReply', 1, { index: 3 })
  const { headline } = explainLast(
    step('n1', { role: 'leader' }, { detail }),
    step('n1', { role: 'leader' }, { recv, detail }),
  )

  assert.equal(headline, 'n1 hears that n2’s log doesn’t match at entry 3.')
})

test('a follower’s refusal is shown with its reason', () => {
  const recv = message('n3>n2', 'AppendEntries', 3, { prevLogIndex: 1, prevLogTerm: 1 })
  const because = [{ rule: 'refused', text: '2@3 would replace a committed entry' }]
  const { headline, reasons } = explainLast(
    step('n2', { log: [1, 1] }),
    step('n2', { term: 3, log: [1, 1] }, { recv, because }),
  )

  assert.equal(headline, 'n2 refuses to replace a committed entry.')
  assert.deepEqual(reasons, because)
})

test('a majority is not enough for an entry of an earlier term', () => {
  const leader = { role: 'leader', term: 4, log: [2, 4] }
  const progress = [2, 1, 0].map((match, i) => ({ node: `n${i + 1}`, match_index: match, next_index: 3 }))
  const recv = message('n2>n1', 'AppendEntriesReply', 4, { success: true, index: 1 })
  const { checks } = explainLast(step('n1', leader), step('n1', leader, { recv, detail: { progress } }))

  assert.deepEqual(
    checks?.map(check => `${check.section} ${check.ok}`),
    ['§5.3 true', '§5.4.2 false'],
  )
})

test('a step shows a command’s answer only if it’s a single line', () => {
  /** @param {string} answer */
  const detailOf = answer =>
    record({ command: { line: 'add n4' } }, { command: { line: 'add n4', done: true, answer } })
      .frames(true)
      .at(-1)?.caption?.detail

  assert.equal(detailOf('added n4'), 'added n4')
  assert.equal(detailOf('node  role\nn1    leader'), '')
})

test('without a frame, the caption names the leader and the nodes that are missing its last entry', () => {
  /** @param {Parameters<typeof record>} events */
  const say = (...events) => {
    const { headline, detail } = record(...events).view(Infinity).caption
    return `${headline} ${detail}`
  }
  const leader = step('n1', { role: 'leader', term: 2, log: [1, 2] })

  assert.match(say(leader, step('n2', { log: [1, 2] })), /^n1 is the leader of term 2\. n2 has its last entry/)
  assert.match(
    say(leader, step('n2', { log: [1, 1] }), step('n3', { log: [1] })),
    /\. n2 and n3 are missing n1’s last entry/,
  )
  assert.match(
    say(leader, step('n2', { role: 'leader', log: [1] })),
    /^n1 and n2 each believe that they are the leader\./,
  )
  assert.match(say(leader, step('n2', { log: [1, 2] }), step('n4')), /n4 is not in n1’s configuration/)
})
