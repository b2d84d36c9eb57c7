import assert from 'node:assert/strict'
import test from 'node:test'
import { message, record, step } from './events.js'

/** @param {string} line */
const command = line => ({ command: { line } })

/** @param {string} voter */
function reject(voter) {
  const recv = message(`n1>${voter}`, 'RequestVote', 2, { lastLogIndex: 1, lastLogTerm: 1 })
  const send = [message(`${voter}>n1`, 'RequestVoteReply', 2, { voteGranted: false })]
  return step(voter, { term: 2, log: [1, 1] }, { recv, send })
}

const lostElection = [
  step('n1', { log: [1] }),
  step('n2', { log: [1, 1] }),
  step('n3', { log: [1, 1] }),
  command('lead n1'),
  step('n1', { role: 'candidate', term: 2, log: [1] }),
  reject('n2'),
  reject('n3'),
]

test('the highlights are those of the latest command that has any', () => {
  const { line, all } = record(...lostElection, command('log')).highlights
  assert.equal(line, 'lead n1')
  assert.deepEqual(
    all.map(({ nodes, deed }) => `${nodes} ${deed}`),
    ['n1 starts an election in term 2', 'n2,n3 rejects n1: n1’s log is behind its own'],
  )

  const later = record(...lostElection, command('lead n2'), step('n2', { role: 'candidate', term: 3, log: [1, 1] }))
  assert.equal(later.highlights.all.length, 1)
})

test('a fault or a death ends the highlights of an earlier command', () => {
  const afterCut = record(...lostElection, command('cut n1 n2'), { faults: [] }).highlights
  assert.deepEqual([afterCut.line, afterCut.all], ['cut n1 n2', []])

  const afterKill = record(...lostElection, command('kill n2'), { process: { node: 'n2', state: 'dead' } }).highlights
  assert.deepEqual(
    afterKill.all.map(({ deed }) => deed),
    ['dies'],
  )
})

test('a client that retries is shown only a few times', () => {
  const retries = Array.from({ length: 50 }, (_, i) => ({
    message: { from: 'client', to: 'n1', kind: 'Request', text: 'put x 1', key: String(i), sent: 0 },
  }))
  const { frames } = record(step('n1'), command('put x 1'), ...retries).timeline
  assert.equal(frames.filter(frame => frame.isStop && frame.act.message).length, 3)
})

test('the first rejection stays long enough to be read, and the next one doesn’t', () => {
  const { frames } = record(...lostElection).timeline
  const [first, second] = frames.filter(frame => frame.act.turn?.step.send).map(frame => frame.hold)
  assert.ok(first >= 2000 && second < 1000, `${first} and ${second} ms`)
})
