import assert from 'node:assert/strict'
import test from 'node:test'
import { MAX_FLIGHTS } from '../page/model/flights.js'
import { Playback } from '../page/model/playback.js'
import { MAX_MOMENTS } from '../page/model/timeline.js'
import { election, message, record, step } from './events.js'

const TICK = 10

/** @param {string} line */
const begin = line => ({ command: { line } })
const heartbeat = { recv: message('n1>n2', 'AppendEntries', 1) }

/**
 * watch advances the playback by duration and returns the view after each tick.
 * @param {Playback} playback
 * @param {number} duration
 */
function watch(playback, duration) {
  return Array.from({ length: duration / TICK }, () => {
    if (playback.real) playback.recording.add({ at: playback.timeline.now + TICK })
    playback.advance(TICK)
    return playback.view()
  })
}

const ELECTION = [
  'n1’s timer runs out, so it asks for votes.',
  'n2 votes for n1.',
  'n1 has received two of three votes, so it’s the leader.',
]
const lineWithElection = [...election.slice(0, 3), begin('sleep 1s'), ...election.slice(3)]

test('Next plays one frame and then pauses', () => {
  const playback = new Playback(record(...lineWithElection), { waits: true })
  playback.open()
  assert.equal(watch(playback, 5000).at(-1)?.frame, undefined)

  for (const [i, headline] of ELECTION.entries()) {
    playback.next()
    const views = watch(playback, 10_000)
    const expected = i === 0 ? ['…', headline] : [headline] // the first caption has to wait until the timer runs out
    assert.deepEqual([...new Set(views.map(view => view.caption.headline))], expected)
    assert.equal(views.at(-1)?.nodes[0].role, i < 2 ? 'candidate' : 'leader')
    assert.equal(playback.isRunning, false)
  }
  assert.equal(playback.nextFrame, undefined)
})

test('Back returns to the end of the previous frame and shows its messages again', () => {
  const playback = new Playback(record(...lineWithElection), { waits: true })
  playback.moves = false
  playback.next()
  const rest = playback.view()
  assert.deepEqual(
    rest.flights.map(({ message, progress }) => [message.kind, progress]),
    [['RequestVote', 1]],
  )

  playback.next()
  playback.back()
  assert.deepEqual(playback.view(), rest)
})

test('with “Every message” on, each step gets its own frame', () => {
  const playback = new Playback(record(...lineWithElection), { waits: true })
  playback.moves = false
  playback.next()
  playback.next()

  playback.toggleEveryMessage()
  assert.equal(playback.frame?.caption?.headline, 'n2 votes for n1.')
  playback.next()
  assert.equal(playback.frame?.caption?.headline, 'n1 becomes the leader of term 2.')
})

test('a live page plays each frame for long enough to be read, and then catches up', () => {
  const playback = new Playback(record(...lineWithElection), { real: true })
  const views = watch(playback, 15_000)

  const headlines = views.map(view => view.caption.headline)
  assert.deepEqual([...new Set(headlines)], ['…', ...ELECTION])
  for (const headline of ELECTION) assert.ok(headlines.filter(s => s === headline).length * TICK > 2000, headline)

  const halfway = views.findIndex(view => (view.timers.get('n1')?.left ?? 300) <= 150)
  assert.ok(halfway * TICK > 500, 'the timer runs down slowly')
  assert.ok(playback.timeline.now - (views.at(-1)?.at ?? 0) < 500)
})

test('once the rows have moved on, a live view drops the old caption and its arrows', () => {
  const playback = new Playback(record(...lineWithElection.slice(0, -2)), { real: true })
  assert.equal(watch(playback, 10_000).at(-1)?.caption.headline, ELECTION[0])

  for (let term = 3; term <= 42; term++) {
    playback.recording.add({ at: playback.timeline.now, ...step('n1', { role: 'candidate', term }) })
    watch(playback, 500)
  }
  const { caption, flights } = playback.view()
  assert.equal(caption.headline, 'There is no leader.')
  assert.deepEqual(flights, [])
})

test('a new command skips the remaining frames', () => {
  const playback = new Playback(record(...lineWithElection), { real: true })
  watch(playback, 500)

  const { recording, timeline } = playback
  recording.add({ at: timeline.now, ...begin('kill n1') })
  recording.add({ at: timeline.now, process: { node: 'n1', state: 'dead' } })
  playback.dropBefore(recording.lines[recording.lines.length - 1].start)

  const view = watch(playback, 100).at(-1)
  assert.equal(view?.caption.headline, 'The leader, n1, dies.')
  assert.equal(view?.nodes[0].state, 'dead')
})

test('a live page keeps up under load and still shows an election', () => {
  const playback = new Playback(record(step('n1', { role: 'leader' }), step('n2')), { real: true })
  const headlines = new Set()

  for (let second = 1; second <= 60; second++) {
    const log = Array(second).fill(1)
    const role = second > 30 ? 'leader' : 'follower'
    const at = playback.timeline.now
    playback.recording.add({ at, ...step('n1', { role: 'leader', log }) })
    playback.recording.add({ at, ...step('n2', { role, term: second > 30 ? 2 : 1, log }) })
    for (const view of watch(playback, 1000)) headlines.add(view.caption.headline)
  }

  assert.ok(headlines.has('n2 is the new leader.'))
  assert.ok(playback.timeline.now - playback.view().at < 10_000)
})

test('a reply to a heartbeat leaves after the heartbeat has arrived', () => {
  const heartbeat = message('n1>n2', 'AppendEntries', 1, { round: 7 })
  const reply = message('n2>n1', 'AppendEntriesReply', 1, { success: true, round: 7 })
  const { flights } = record(
    step('n2'),
    step('n1', { role: 'leader' }, { send: [heartbeat], detail: { reads: { count: 1, round: 7, index: 0 } } }),
    { message: { ...heartbeat, sent: 0.04, quiet: true } },
    step('n1', { role: 'leader' }, { recv: reply }),
  )

  assert.ok(flights.all[1].start >= flights.all[0].end)
})

test('stepping skips heartbeats and repetitions, but not a new commit index', () => {
  const asks = step('n3', { role: 'precandidate' }, { send: [message('n3>n1', 'PreVote', 1)] })
  const { timeline } = record(
    step('n2'),
    step('n2', {}, heartbeat),
    asks,
    asks,
    step('n2', { commit_index: 1 }, heartbeat),
  )

  assert.deepEqual(
    timeline.moments.filter(moment => moment.isStop).map(moment => moment.act.turn?.after.name),
    ['n3', 'n2'],
  )
})

test('a scripted recording has one frame per caption, and opens at the end of the first frame', () => {
  const recording = record(step('n1'), { caption: 'One. It has two headlines.' }, ...election, { caption: 'Two.' })
  const playback = new Playback(recording, { waits: true })
  playback.open()

  const { caption, nodes } = playback.view()
  assert.deepEqual([caption.headline, caption.detail, nodes[0].role], ['One.', 'It has two headlines.', 'leader'])
  assert.equal(playback.frames.length, 2)
})

test('a caption that follows the last step keeps that step’s messages', () => {
  const [cause, verdict] = record({ caption: 'n2 votes.' }, ...election.slice(0, -1), { caption: 'Wrong.' }).frames()
  assert.ok(cause.flights.length > 0)
  assert.deepEqual(verdict.flights, cause.flights)
})

test('only the end of a long run is kept, but it includes every node’s state', () => {
  const recording = record(step('n2', { log: [1] }))
  for (let term = 1; term < 1.2 * MAX_MOMENTS; term++) {
    recording.add({ at: term, ...step('n1', { term }, { send: [message('n1>n2', 'RequestVote', term)] }) })
    recording.add({ at: term, command: { line: 'status' } })
  }
  assert.ok(recording.timeline.moments.length <= MAX_MOMENTS)
  assert.ok(recording.flights.all.length <= MAX_FLIGHTS)
  assert.ok(recording.commands.length <= MAX_MOMENTS)

  assert.ok(recording.lines.length <= MAX_MOMENTS)

  const playback = new Playback(recording)
  playback.skip()
  assert.equal(playback.view().nodes[1].log.length, 1)
})

test('elections that keep failing continue in the background', () => {
  const elections = [2, 3, 4, 5].map(term => step('n1', { role: 'candidate', term }))
  const { timeline } = record(step('n1'), ...elections)

  assert.equal(timeline.moments.filter(moment => moment.isStop).length, 2)
  assert.equal(timeline.last.nodes[0].term, 5)
})

test('a repeated step stays in the background even if it includes a heartbeat', () => {
  const recv = message('n3>n1', 'PreVote', 1)
  const send = [message('n1>n2', 'AppendEntries', 1)]
  const { timeline } = record(step('n1'), step('n1', {}, { recv }), step('n1', {}, { recv, send }))
  assert.equal(timeline.moments.filter(moment => moment.isStop).length, 1)
})

test('only the first few of a client’s retries are shown', () => {
  const retries = Array.from({ length: 50 }, (_, i) => ({
    message: { from: 'client', to: 'n1', kind: 'Request', text: 'put x 1', key: String(i), sent: 0 },
  }))
  const { moments } = record(step('n1'), begin('put x 1'), ...retries).timeline
  assert.equal(moments.filter(moment => moment.isStop && moment.act.message).length, 3)
})

test('the first attempt at each node is shown, together with its response', () => {
  const names = ['n1', 'n2', 'n3', 'n4', 'n5']
  const attempts = [...names, ...names].flatMap((name, i) => [
    { message: { from: 'client', to: name, kind: 'Request', text: 'put x 1', key: `${i}`, sent: 0 } },
    { message: { from: name, to: 'client', kind: 'Response', text: i % 5 ? 'no' : 'busy', key: `${i}`, sent: 0 } },
  ])
  const { moments } = record(...names.map(name => step(name)), begin('put x 1'), ...attempts).timeline

  const shown = moments.flatMap(({ isStop, act: { message: m } }) => (isStop && m ? `${m.from}>${m.to}` : []))
  const expected = names.flatMap(name => [`client>${name}`, `${name}>client`])
  assert.deepEqual(shown, expected)
})

test('a vote’s arrow stops halfway if the candidate hasn’t counted it yet', () => {
  const playback = new Playback(record(...lineWithElection), { waits: true })
  playback.moves = false
  const progress = () => playback.view().flights.find(f => f.message.kind === 'RequestVoteReply')?.progress

  playback.next()
  playback.next()
  assert.equal(progress(), 0.5)
  playback.next()
  assert.equal(progress(), 1)
})

test('a recording opens with all its nodes', () => {
  assert.equal(record(...election).timeline.first.nodes.length, 2)
})

test('a command that only inspects the cluster clears the previous caption, and Back restores it', () => {
  const look = [begin('log'), { command: { line: 'log', done: true } }]
  const playback = new Playback(record(...lineWithElection, ...look), { waits: true })
  playback.skip()
  assert.equal(playback.view().frame, undefined)

  playback.back()
  assert.equal(playback.frame?.caption?.headline, ELECTION.at(-1))
})
