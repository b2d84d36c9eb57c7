import assert from 'node:assert/strict'
import test from 'node:test'
import { election, message, record, step } from './events.js'

/** @param {string} line */
const begin = line => ({ command: { line } })

/** @param {string} line */
const end = line => ({ command: { line, done: true } })

/** @param {Parameters<typeof record>} events */
const headlinesOf = (...events) =>
  record(...events)
    .frames()
    .map(frame => frame.caption?.headline)

/** @param {string} node @returns {{process: import('../page/model/events.js').Process}} */
const dies = node => ({ process: { node, state: 'dead' } })

/** @param {number[]} matches the leader's matchIndex of each node */
const knowing = (...matches) => ({
  progress: matches.map((match, i) => ({ node: `n${i + 1}`, match_index: match, next_index: match + 1 })),
})

const entries = [{ index: 1, term: 1, text: 'put x 1' }]
const append = message('n1>n2', 'AppendEntries', 1, { entries: [{ first: 1, last: 1, term: 1 }] })
const saved = message('n2>n1', 'AppendEntriesReply', 1, { success: true, index: 1 })

/** The client sends a write to n1, which appends it to its log. */
const write = [
  step('n1', { role: 'leader' }),
  step('n2'),
  begin('put x 1'),
  { message: { ...message('client>n1', 'Request', 0, { op: 'put' }), text: 'put x 1', sent: 0 } },
  step('n1', { role: 'leader', log: [1] }, { entries, send: [append], detail: knowing(1, 0, 0) }),
]

test('a write gets one frame each for saving it, committing it and telling the followers', () => {
  const headlines = headlinesOf(
    ...write,
    step('n2', { log: [1] }, { entries, recv: append, send: [saved] }),
    step('n1', { role: 'leader', log: [1], commit_index: 1 }, { recv: saved, detail: knowing(1, 1, 0) }),
    step('n2', { log: [1], commit_index: 1 }),
  )

  assert.deepEqual(headlines, [
    'n1 saves “put x 1” and copies it to n2.',
    'Two of three nodes have confirmed “put x 1”, so it’s committed.',
    'n2 learns that “put x 1” is committed.',
  ])
})

test('the caption for a timed-out write says how many nodes have confirmed it', () => {
  assert.equal(
    headlinesOf(...write, end('put x 1')).at(-1),
    'Only one of three nodes has confirmed “put x 1”, so it isn’t committed.',
  )
})

test('the caption doesn’t claim a majority when a leader commits without one', () => {
  const commits = step('n1', { role: 'leader', log: [1], commit_index: 1 }, { detail: knowing(1, 0, 0) })
  assert.equal(
    headlinesOf(...write, commits).at(-1),
    'n1 commits, although only one of three nodes has confirmed “put x 1”.',
  )
})

test('the voters that reject a candidate for the same reason share a frame', () => {
  const rejections = ['n2', 'n3'].map(voter => {
    const recv = message(`n1>${voter}`, 'RequestVote', 2, { lastLogIndex: 1, lastLogTerm: 1 })
    const send = [message(`${voter}>n1`, 'RequestVoteReply', 2, { voteGranted: false })]
    return step(voter, { term: 2, log: [1, 1] }, { recv, send })
  })

  const headlines = headlinesOf(step('n2', { log: [1, 1] }), step('n3', { log: [1, 1] }), ...rejections)
  assert.deepEqual(headlines, ['n2 and n3 refuse to vote for n1, whose log is behind.'])
})

test('a line has at most four frames, and keeps the most important ones', () => {
  const cut = { faults: [{ from: 'n1', to: 'n3', kind: 'cut' }] }
  const headlines = headlinesOf(step('n3'), begin('a line'), dies('n3'), cut, ...election)

  assert.deepEqual(headlines, [
    'n3 dies.',
    'From now on, messages from n1 to n3 are dropped.',
    'n1’s timer runs out, so it asks for votes.',
    'n1 has received two of three votes, so it’s the leader.',
  ])
})

test('without a majority, the caption says so instead of narrating each timeout', () => {
  const timeouts = [2, 3, 4].map(term => step('n3', { role: 'candidate', term }))
  const cluster = [step('n1', { role: 'leader' }), step('n2'), step('n3')]
  const frames = record(...cluster, begin('kill n1 n2'), dies('n1'), dies('n2'), ...timeouts).frames()

  assert.equal(frames.length, 1)
  assert.match(frames[0].caption?.detail ?? '', /^Only one of three nodes is running, too few to form a majority\.$/)
})

test('a command that only inspects the cluster has no frames, whatever happens while it runs', () => {
  assert.deepEqual(headlinesOf(begin('status'), ...election, end('status')), [])
})

test('events that happen long after a command start a new line', () => {
  const recording = record(step('n1'), begin('status'), end('status'), { at: 60_000, ...dies('n1') })
  assert.deepEqual(
    recording.frames().map(frame => [frame.line.text, frame.caption?.headline]),
    [['', 'n1 dies.']],
  )
})

test('a scene’s commands get the same captions as typed ones, below the comment that introduces them', () => {
  const lab = { cluster: { title: '', features: [], commands: ['kill'] } }
  const looks = [{ caption: 'Look.' }, begin('status'), end('status')]
  const kills = [{ caption: 'n1 will die.' }, begin('kill n1'), dies('n1'), end('kill n1')]
  const scene = [{ scene: 'A title' }, ...looks, ...kills, { scene: '' }]
  const frames = record(lab, step('n1'), step('n2'), ...scene, begin('kill n2'), dies('n2')).frames()

  assert.deepEqual(
    frames.map(frame => [frame.line.comment, frame.caption?.headline]),
    [
      ['Look.', 'The server is waiting for requests.'],
      ['n1 will die.', 'n1 dies.'],
      [undefined, 'n2 dies.'],
    ],
  )
})

test('the followers don’t learn of a commit in a frame before the one that counts the majority', () => {
  const headlines = headlinesOf(
    ...write,
    step('n2', { log: [1] }, { entries, recv: append, send: [saved] }),
    step('n1', { role: 'leader', log: [1], commit_index: 1 }, { recv: saved, detail: knowing(1, 1, 0) }),
    step('n2', { log: [1], commit_index: 1 }),
    { message: { ...message('n1>client', 'Response', 0, { ok: true }), text: 'ok', sent: 0 } },
  )

  assert.equal(headlines[1], 'Two of three nodes have confirmed “put x 1”, so it’s committed.')
})
