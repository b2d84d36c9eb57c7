/** @import { Event, Message } from '../page/model/events.js' */
import assert from 'node:assert/strict'
import test from 'node:test'
import { pollsOf } from '../page/model/quorum.js'
import { describeOutcome } from '../page/model/speech.js'
import { JUST_NOW, message, record, step } from './events.js'

/** @param {Partial<Event>[]} events */
const captionsOf = (...events) =>
  record(...events)
    .frames()
    .flatMap(({ caption }) => (caption ? `${caption.headline} ${caption.detail}` : []))
    .join('\n')

/** @param {Partial<Event>[]} events */
function lastViewOf(...events) {
  const recording = record(...events)
  const frame = recording.frames().findLast(frame => frame.caption)
  assert.ok(frame)
  return recording.view(frame.end, frame)
}

/** @param {Partial<Event>[]} events */
const arrowsOf = (...events) => lastViewOf(...events).flights.flatMap(({ message, quiet }) => (quiet ? [] : message))

/** @param {string} line @param {Partial<Event>[]} events */
const command = (line, ...events) => [{ command: { line } }, ...events, { command: { line, done: true } }]

/** @param {string} link @param {string} text such as "put x 1" */
function request(link, text) {
  const [op, key, value = ''] = text.split(' ')
  return { message: { ...message(link, 'Request', 0, { op, key, value }), key: undefined, text, sent: JUST_NOW } }
}

/** @param {string} link @param {string} text */
const response = (link, text, { ok = true, lost = false } = {}) => ({
  message: { ...message(link, 'Response', 0, { ok, value: text }), key: undefined, text, sent: JUST_NOW, lost },
})

/** @param {string} node @param {string} text @param {string} result @param {Partial<Event>[]} events */
function call(node, text, result, ...events) {
  const ok = !['timeout', 'not_leader', 'unavailable'].includes(result)
  return command(text, request(`client>${node}`, text), ...events, response(`${node}>client`, result, { ok }))
}

/** @param {string[]} values each node's value of x */
const stores = (...values) =>
  values.map((value, i) => ({ store: { node: `n${i + 1}`, pairs: value ? [{ key: 'x', value }] : [] } }))

/** @param {Message[]} messages */
const batch = (...messages) => messages.map(message => ({ kind: 'recv', message }))

/** A cluster without logs. @type {Partial<Event>[]} */
const naive = [
  { cluster: { title: '', features: ['store', 'cluster'] } },
  ...['leader', 'follower', 'follower'].map((role, i) => ({ step: { node: `n${i + 1}`, after: { role } } })),
]

const stall = { faults: [{ from: 'n1', to: 'n3', kind: 'stall' }] }

test('a read is only called stale if the write can still arrive', () => {
  const events = [
    ...call('n1', 'put x old', 'ok'),
    ...call('n1', 'put x new', 'ok'),
    ...stores('new', 'new', 'old'),
    ...call('n3', 'get x', 'old'),
  ]
  assert.match(captionsOf(...naive, stall, ...events), /n3 responds with “old”, which is stale/)
  assert.match(captionsOf(...naive, ...events), /n3 has diverged and responds with “old”/)
})

test('a read that misses a delete or a cas is wrong too', () => {
  for (const write of ['delete x', 'cas x new']) {
    const captions = captionsOf(
      ...naive,
      ...call('n1', 'put x old', 'ok'),
      ...call('n1', write, 'ok'),
      ...call('n3', 'get x', 'old'),
    )
    assert.match(captions, RegExp(`“${write}” was acknowledged, but`))
  }
})

test('a write that was held up doesn’t look as if it was resent', () => {
  const captions = captionsOf(
    ...naive,
    stall,
    ...call('n1', 'put x 1', 'ok', request('n1>n2', 'put x 1')),
    ...command('heal', { faults: [] }, request('n1>n3', 'put x 1')),
  )
  assert.match(captions, /held up on its way to n3/)
  assert.match(captions, /“put x 1” finally reaches n3/)
})

test('a follower whose reply is lost keeps the write, and gets it again with a retry', () => {
  const forwarded = request('n1>n2', 'append x a')
  const captions = captionsOf(
    ...naive,
    ...call('n1', 'append x a', 'timeout', forwarded, response('n2>n1', 'done', { lost: true })),
    ...call('n1', 'append x a', '1', forwarded, response('n2>n1', 'done')),
  )
  assert.match(captions, /Even so, n2 keeps the write/)
  assert.match(captions, /n2 has now received “append x a” twice/)
})

test('a refusal says what’s wrong with the leader', () => {
  const kill = command('kill n1', { process: { node: 'n1', state: 'dead' } })
  assert.match(captionsOf(...naive, ...kill, ...call('n2', 'put x 1', 'not_leader')), /no other node can take over/)
  assert.match(captionsOf(step('n2'), ...call('n2', 'put x 1', 'unavailable')), /doesn’t know of a leader/)
})

const preVote = message('n3>n2', 'PreVote', 2)
const noPreVote = message('n2>n3', 'PreVoteReply', 1)

test('a pre-vote isn’t described as a vote', () => {
  const refuses = step('n2', { log: [1] }, { recv: preVote, send: [noPreVote] })
  assert.match(captionsOf(step('n1'), step('n2', { log: [1] }), refuses), /n2 wouldn’t vote for n3/)
})

test('a rejection names the right sender and reason when several messages arrive together', () => {
  const inputs = batch(preVote, message('n1>n2', 'AppendEntries', 1, { prevLogIndex: 2, prevLogTerm: 1 }))
  const send = [noPreVote, message('n2>n1', 'AppendEntriesReply', 1, { index: 2 })]
  assert.match(
    captionsOf(step('n2'), step('n2', {}, { inputs, send })),
    /n2 rejects n1’s message, because entry 2 is missing/,
  )
})

test('the reply that confirms a read is counted, even if its step resembles an earlier one', () => {
  /** @param {number} acked the round that n1 has acknowledged @param {number} round of the waiting read, if any */
  const leader = (acked, round) => {
    const progress = [acked, 1, 0].map((acked_round, i) => ({
      node: `n${i + 1}`,
      match_index: 0,
      next_index: 1,
      acked_round,
    }))
    return step(
      'n2',
      { role: 'leader' },
      { recv: preVote, detail: { progress, reads: { count: round, round, index: 0 } } },
    )
  }
  const read = call('n2', 'get x', '1', leader(0, 0), leader(0, 1), leader(1, 0))
  assert.match(captionsOf(leader(0, 0), ...read), /Two of three nodes confirm that n2 still leads, so it responds/)
})

test('an old leader’s late vote doesn’t replay an election that is over', () => {
  const recv = message('n2>n1', 'RequestVote', 2)
  const send = [message('n1>n2', 'RequestVoteReply', 2, { voteGranted: true })]
  const leaders = [step('n1', { role: 'leader' }), step('n2', { role: 'leader', term: 2 })]
  assert.match(
    captionsOf(...leaders, step('n1', { term: 2 }, { recv, send })),
    /^n1 hears about term 2, so it steps down/,
  )
})

test('rejecting a leader that has already stepped down gets no frame', () => {
  const recv = message('n1>n2', 'AppendEntries', 1)
  const send = [message('n2>n1', 'AppendEntriesReply', 2)]
  assert.equal(
    captionsOf(step('n1', { term: 2 }), step('n2', { term: 2 }), step('n2', { term: 2 }, { recv, send })),
    '',
  )
})

test('news of the previous write doesn’t interrupt the current one', () => {
  const entries = [{ index: 2, term: 1, text: 'put x 2' }]
  const captions = captionsOf(
    step('n1', { role: 'leader', log: [1], commit_index: 1 }),
    step('n2', { log: [1] }),
    request('client>n1', 'put x 2'),
    step('n1', { role: 'leader', log: [1, 1], commit_index: 1 }, { entries, inputs: [{ kind: 'request' }] }),
    step('n2', { log: [1], commit_index: 1 }),
    step('n2', { log: [1, 1], commit_index: 1 }, { entries }),
  )
  assert.match(captions, /n1 saves “put x 2” and copies it to n2/)
  assert.doesNotMatch(captions, /learns/)
})

test('a node that has a snapshot restarts from it', () => {
  const captions = captionsOf(
    step('n1', { last_index: 4 }, { detail: { snapshot_index: 4, compacted: 4 } }),
    ...command('kill n1', { process: { node: 'n1', state: 'dead' } }),
    ...command('restart n1', { process: { node: 'n1', state: 'running' } }),
  )
  assert.match(captions, /n1 loads a snapshot from disk/)
})

test('a removed node’s pre-votes are tallied only in the frames that are about it', () => {
  const leads = (/** @type {string[]} */ ...voters) =>
    step('n1', { role: 'leader' }, { detail: { voters, config_index: 1 } })
  const timesOut = [step('n2'), step('n3'), step('n3', { role: 'precandidate' })]
  const later = command('stall n1>n3', stall)

  assert.equal(pollsOf(lastViewOf(leads('n1', 'n2'), ...timesOut)).length, 1)
  assert.equal(pollsOf(lastViewOf(leads('n1', 'n2'), ...timesOut, ...later)).length, 0)
  assert.equal(pollsOf(lastViewOf(leads('n1', 'n2', 'n3'), ...timesOut, ...later)).length, 1)
})

test('when a turn handles several messages, only the ones that the caption is about are drawn', () => {
  const heartbeat = message('n1>n2', 'AppendEntries', 1, { prevLogIndex: 2, prevLogTerm: 1 })
  const rejection = message('n2>n1', 'AppendEntriesReply', 1, { index: 2 })
  const rejects = step('n2', {}, { inputs: batch(preVote, heartbeat), send: [noPreVote, rejection] })
  assert.deepEqual(arrowsOf(step('n2'), rejects), [heartbeat, rejection])

  const saved = message('n2>n1', 'AppendEntriesReply', 1, { success: true })
  const newTerm = message('n3>n1', 'RequestVote', 2)
  const stepsDown = step('n1', { term: 2 }, { inputs: batch(saved, newTerm) })
  assert.deepEqual(arrowsOf(step('n1', { role: 'leader' }), stepsDown), [newTerm])
})

test('a commit doesn’t draw the acknowledgment of an earlier entry', () => {
  const late = message('n2>n1', 'AppendEntriesReply', 1, { success: true, index: 1 })
  const decisive = message('n3>n1', 'AppendEntriesReply', 1, { success: true, index: 2 })
  const leader = { role: 'leader', log: [1, 1], commit_index: 1 }
  const commits = step('n1', { ...leader, commit_index: 2 }, { inputs: batch(late, decisive) })
  assert.deepEqual(arrowsOf(step('n1', leader), commits), [decisive])
})

test('a read from a diverged copy doesn’t get a check mark', () => {
  const writes = [...call('n1', 'put x 1', 'ok'), ...call('n1', 'put x 2', 'timeout'), ...stores('1', '2', '1')]
  /** @param {string} node @param {string} value */
  const outcomeAt = (node, value) => {
    const view = lastViewOf(...naive, ...writes, ...call(node, 'get x', value))
    return view.calls?.map(call => describeOutcome(view, call)).at(-1)
  }

  assert.equal(outcomeAt('n2', '2'), '2')
  assert.equal(outcomeAt('n3', '1'), '✓ 1')
})

test('a refused transfer gets a frame that gives the reason', () => {
  const line = 'transfer n3'
  const captionsAfter = (/** @type {string} */ answer) =>
    captionsOf(step('n1'), { command: { line } }, { command: { line, done: true, answer } })

  assert.equal(
    captionsAfter('error unavailable: there is no leader'),
    '“transfer n3” ends with the error “unavailable”. There is no leader.',
  )
  assert.match(captionsAfter('error unavailable: n3 is down'), / n3 is down\.$/)
  assert.match(
    captionsAfter('error timeout: outcome unknown (gave up after 5s); n1: timed out'),
    /”\. n1: timed out\.$/,
  )
  assert.equal(captionsAfter('n3 leads term 1'), '')
})

test('a cluster without a majority is described, and the reader isn’t told what to do about it', () => {
  const nodes = [step('n1'), step('n2'), step('n3')]
  const kill = command(
    'kill n2 n3',
    ...['n2', 'n3'].map(node => ({ process: { node, state: /** @type {const} */ ('dead') } })),
  )
  const faults = ['n1>n2', 'n2>n1', 'n1>n3', 'n3>n1', 'n2>n3', 'n3>n2'].map(link => {
    const [from, to] = link.split('>')
    return { from, to, kind: 'cut' }
  })

  assert.equal(
    captionsOf(...nodes, ...kill),
    'n2 and n3 die. Only one of three nodes is running, too few to form a majority.',
  )
  const { headline, detail } = record(...nodes, { faults }).view(Infinity).caption
  assert.equal(headline, 'No side of the partition has a running majority.')
  assert.equal(detail, '')
})

test('the client’s row looks the same whether the request or the response is lost', () => {
  const asks = request('client>n1', 'put x 1')
  const requestLost = [{ message: { ...asks.message, lost: true } }]
  const responseLost = [asks, response('n1>client', 'ok', { lost: true })]
  /** @param {Partial<Event>[]} events */
  const outcomeAfter = events => {
    const view = lastViewOf(...naive, ...events)
    return view.calls?.map(call => describeOutcome(view, call)).at(-1)
  }

  for (const events of [requestLost, responseLost]) {
    assert.equal(outcomeAfter([{ command: { line: 'put x 1' } }, ...events]), 'waiting…')
    assert.equal(outcomeAfter(command('put x 1', ...events)), '? timeout')
  }
  assert.equal(outcomeAfter(command('put x 1', asks)), '? timeout')

  // If no session can be opened, the write is never sent, so its error isn't a timeout.
  assert.equal(outcomeAfter(command('put x 1', request('client>n1', 'register'))), '? no response')
})

test('if other nodes still have a write, the caption names the node that has lost it', () => {
  /** @param {string[]} values */
  const readWith = (...values) =>
    captionsOf(...naive, ...call('n1', 'put x 1', 'ok'), ...stores(...values), ...call('n1', 'get x', ''))

  assert.match(readWith('', '1', '1'), /n1 has lost a write, so it responds/)
  assert.match(readWith('', '', ''), /A write has been lost, so n1 responds/)
})

test('a read isn’t expected to reflect a write that another cluster has acknowledged', () => {
  /** @param {Partial<import('../page/model/events.js').Detail>} detail what n3 knows about its cluster */
  const readAt = detail =>
    captionsOf(
      step('n1'),
      step('n3', {}, { detail }),
      ...call('n3', 'put x 5', 'ok'),
      ...call('n1', 'put x 33', 'ok'),
      ...call('n3', 'get x', '5'),
    )

  assert.match(readAt({}), /which is stale/)
  assert.doesNotMatch(readAt({ voters: ['n1', 'n2', 'n3', 'n4', 'n5'] }), /stale/)
  assert.doesNotMatch(readAt({ cluster: 'another' }), /stale/)
})

test('a follower only “learns” of a commit if its leader has the same entry', () => {
  const follower = { term: 2, leader: 'n2', log: [1, 1] }
  const entries = [{ index: 2, term: 1, text: 'put x 1' }]
  /** @param {number[]} log the leader's */
  const commitsUnder = log =>
    captionsOf(
      step('n2', { role: 'leader', term: 2, log, commit_index: 2 }),
      step('n1', { ...follower, commit_index: 1 }, { entries }),
      step('n1', { ...follower, commit_index: 2 }),
    )

  assert.match(commitsUnder([1, 1, 2]), /^n1 learns that “put x 1” is committed/)
  assert.equal(commitsUnder([1, 2]), 'n1 treats “put x 1” as committed. But its leader, n2, doesn’t have that entry.')
})
