// Tests the highlights, tallies and notes that the live view derives from a frame's turns and messages.
import assert from 'node:assert/strict'
import test from 'node:test'
import { lossesOf, marksOf } from '../page/model/marks.js'
import { pollsOf } from '../page/model/quorum.js'
import { speechOf } from '../page/model/speech.js'
import { election, message, record, step } from './events.js'

/**
 * sceneAfter returns the scene for a frame that contains only the last step and the messages sent in that step.
 * @param {Parameters<typeof record>} events
 */
function sceneAfter(...events) {
  const { timeline, cluster } = record(...events)
  const { turn } = timeline.last.act
  const flights = (turn?.step.send ?? []).map(message => ({ message, progress: 1 }))
  return { ...timeline.last, features: cluster.features, flights, frame: { turns: turn ? [turn] : [] } }
}

/** @param {ReturnType<typeof sceneAfter>} scene */
const marked = scene => [...new Set(marksOf(scene).map(({ name, index, kind }) => `${name} ${index} ${kind}`))].sort()

/** @param {ReturnType<typeof sceneAfter>} scene */
const counted = scene => pollsOf(scene).flatMap(({ what, tallies }) => tallies.map(({ yes }) => `${what}: ${yes}`))

/** @param {number[]} matches the match indexes of n1, n2 and so on */
const progress = (...matches) => matches.map((match, i) => ({ node: `n${i + 1}`, match_index: match, next_index: 9 }))

const request = message('n1>n2', 'RequestVote', 3, { lastLogIndex: 3, lastLogTerm: 1 })
const refusal = message('n2>n1', 'RequestVoteReply', 3)
const candidate = step('n1', { role: 'candidate', term: 3, log: [1, 1, 1] })

test('a refused vote marks the last entry of both logs and gives the reason', () => {
  const scene = sceneAfter(
    candidate,
    step('n2', { term: 2, log: [1, 2] }),
    step('n2', { term: 3, log: [1, 2] }, { recv: request, send: [refusal] }),
  )

  assert.deepEqual(marked(scene), ['n1 3 compared', 'n2 2 compared'])
  assert.equal(speechOf(scene, scene.nodes[1], refusal), '✗ no, my log is newer: t2 > t1')
})

test('a comparison is no longer marked once one of its entries has been replaced', () => {
  const vote = message('n2>n1', 'RequestVoteReply', 3, { voteGranted: true })
  const votes = [
    candidate,
    step('n2', { log: [1, 1] }),
    step('n2', { term: 3, log: [1, 1] }, { recv: request, send: [vote] }),
  ]
  /** @param {number[]} log the voter's log at the end of the frame */
  const markedWith = log =>
    marked({ ...sceneAfter(...votes), nodes: sceneAfter(...votes, step('n2', { term: 4, log })).nodes })

  assert.deepEqual(markedWith([1, 1, 4]), ['n1 3 compared', 'n2 2 compared'])
  assert.deepEqual(markedWith([1, 4]), [])
})

test('a rejection names the newer term, even after its receiver has stepped down', () => {
  const rejection = message('n2>n1', 'AppendEntriesReply', 2)
  const scene = sceneAfter(
    step('n1', { role: 'leader' }),
    step('n2', { term: 2 }),
    step('n1', { term: 2 }, { recv: rejection }),
  )

  assert.equal(speechOf(scene, scene.nodes[1], rejection), '✗ rejected, I’m in term 2')
})

test('the logs aren’t compared if the voter has already voted', () => {
  const detail = { voted_for: 'n3' }
  const scene = sceneAfter(
    candidate,
    step('n2', { term: 3, log: [1, 2] }, { detail }),
    step('n2', { term: 3, log: [1, 2] }, { detail, recv: request, send: [refusal] }),
  )

  assert.deepEqual(marked(scene), [])
  assert.equal(speechOf(scene, scene.nodes[1], refusal), '✗ no, I voted for n3')
})

test('the logs aren’t shown as compared if a bug grants the vote to a log that is behind', () => {
  const vote = message('n2>n1', 'RequestVoteReply', 3, { voteGranted: true })
  const votesWith = (/** @type {number[]} */ log) =>
    sceneAfter(candidate, step('n2', { log }), step('n2', { term: 3, log }, { recv: request, send: [vote] }))

  assert.deepEqual(marked(votesWith([1, 1])), ['n1 3 compared', 'n2 2 compared'])
  assert.deepEqual(marked(votesWith([1, 1, 1, 1])), [])
})

test('a leader that commits its own removal has a tally without itself', () => {
  const voters = ['n2', 'n3', 'n4']
  const recv = message('n4>n1', 'AppendEntriesReply', 1, { success: true, index: 1 })
  const scene = sceneAfter(
    step('n1', { role: 'leader', term: 1, log: [1] }, { detail: { voters, progress: progress(1, 1, 0, 0) } }),
    step('n1', { term: 1, log: [1], commit_index: 1 }, { detail: { voters }, recv }),
  )
  assert.deepEqual(counted(scene), ['confirmed: n2,n4'])
})

test('no reason is invented for a voter that refuses because of a bug', () => {
  const scene = sceneAfter(candidate, step('n2'), step('n2', { term: 3 }, { recv: request, send: [refusal] }))
  assert.equal(speechOf(scene, scene.nodes[1], refusal), '✗ no')
})

test('a voter appears in the tally only once its vote has arrived', () => {
  assert.deepEqual(counted(sceneAfter(...election.slice(0, -1))), ['n1’s votes, t2: n1'])
  assert.deepEqual(counted(sceneAfter(...election)), ['n1’s votes, t2: n1,n2'])
})

test('a joint configuration has separate tallies for the old and the new voters', () => {
  const detail = { joint: true, next: ['n1', 'n4', 'n5'], progress: progress(1, 0, 0, 1, 0) }
  const scene = sceneAfter(step('n1', { role: 'leader', log: [1] }, { detail }))
  assert.deepEqual(counted(scene), ['confirmed: n1', 'confirmed: n1,n4'])
})

test('a majority of copies is not enough for an entry of an earlier term', () => {
  const detail = { progress: progress(2, 1, 0) }
  const [poll] = pollsOf(sceneAfter(step('n1', { role: 'leader', term: 2, log: [1, 2] }, { detail })))
  assert.deepEqual([poll.index, poll.objection], [1, 'but from an old term'])
})

test('an erased entry is marked as wrong only if it was committed', () => {
  const lossAfter = (/** @type {number} */ commit_index) =>
    lossesOf(sceneAfter(step('n2', { log: [1], commit_index }), step('n2', { term: 2, log: [2] })))

  assert.deepEqual(lossAfter(0), [{ name: 'n2', entry: { index: 1, term: 1 }, wasCommitted: false, isErased: true }])
  assert.ok(lossAfter(1)[0].wasCommitted)
})

test('a safety violation marks the log entry involved', () => {
  const applies = step('n1', { log: [1], commit_index: 1, applied_index: 1 })
  const scene = sceneAfter(applies, step('n2', { role: 'leader', term: 2 }))
  assert.deepEqual(marked(scene), ['n2 1 broken'])
})

test('a violation no longer marks an entry once the leader has stepped down', () => {
  const applies = step('n1', { log: [1], commit_index: 1, applied_index: 1 })
  assert.deepEqual(marked(sceneAfter(applies, step('n2', { role: 'leader', term: 2 }), step('n2', { term: 3 }))), [])
})

test('a violation doesn’t mark an entry that has replaced the one that it was about', () => {
  const applied = { commit_index: 1, applied_index: 1 }
  const diverge = [step('n1', { log: [1], ...applied }), step('n2', { term: 2, log: [2], ...applied })]
  assert.deepEqual(marked(sceneAfter(...diverge)), ['n1 1 broken', 'n2 1 broken'])
  assert.deepEqual(marked(sceneAfter(...diverge, step('n1', { term: 3, log: [3], ...applied }))), ['n2 1 broken'])

  const overwrites = [[1], [2]].map(log => step('n1', { role: 'leader', term: 2, log, commit_index: 1 }))
  assert.deepEqual(marked(sceneAfter(...overwrites)), ['n1 1 broken'])
  assert.deepEqual(marked(sceneAfter(...overwrites, step('n1', { term: 3, log: [3] }))), [])

  const mismatch = [step('n1', { log: [1, 3] }), step('n2', { log: [2, 3] })]
  assert.deepEqual(marked(sceneAfter(...mismatch)), ['n1 1 broken', 'n2 1 broken'])
  assert.deepEqual(marked(sceneAfter(...mismatch, step('n2', { log: [4] }))), ['n1 1 broken'])
})

test('a request that is ignored because of a live leader doesn’t mark any entries', () => {
  const because = [{ rule: 'ignored', section: 'D§4.2.3', text: 'there is a live leader' }]
  const follower = { term: 2, log: [1, 2] }
  const scene = sceneAfter(candidate, step('n2', follower), step('n2', follower, { recv: request, because }))
  assert.equal(scene.frame.turns[0].after.name, 'n2')
  assert.deepEqual(marked(scene), [])
})

test('a pre-vote that stays in the background doesn’t mark any entries', () => {
  const messages = [{ ...request, kind: 'PreVote' }, message('n3>n2', 'AppendEntries', 2)]
  const inputs = messages.map(message => ({ kind: 'recv', message }))
  const voter = { term: 2, log: [1, 2] }
  const scene = sceneAfter(
    step('n1', { role: 'precandidate', term: 2, log: [1, 1, 1] }),
    step('n2', voter),
    step('n2', voter, { inputs, send: [message('n2>n1', 'PreVoteReply', 2)] }),
  )

  assert.deepEqual(marked(scene), ['n1 3 compared', 'n2 2 compared'])
  assert.deepEqual(marked({ ...scene, flights: scene.flights.map(flight => ({ ...flight, quiet: true })) }), [])
})

test('a leader’s round of heartbeats isn’t labeled as a read, because a membership command also starts one', () => {
  const progress = [1, 1, 0].map((acked_round, i) => ({
    node: `n${i + 1}`,
    match_index: 0,
    next_index: 1,
    acked_round,
  }))
  const detail = { progress, reads: { count: 1, round: 1, index: 0 } }

  assert.deepEqual(counted(sceneAfter(step('n1', { role: 'leader' }, { detail }))), ['for a request: n1,n2'])
})
