import assert from 'node:assert/strict'
import test from 'node:test'
import { FLIGHT, MAX_FLIGHTS } from '../page/model/flights.js'
import { Playback } from '../page/model/playback.js'
import { MAX_FRAMES } from '../page/model/timeline.js'
import { election, message, record, step } from './events.js'

const TICK = 10

const begin = { command: { line: 'a line' } }
const heartbeat = { recv: message('n1>n2', 'AppendEntries', 1) }

/**
 * watch follows a cluster that is idle from now on.
 * @param {Playback} playback
 * @param {number} duration
 */
function watch(playback, duration) {
  playback.live = true
  return Array.from({ length: duration / TICK }, () => {
    playback.recording.add({ at: playback.timeline.now + TICK })
    playback.advance(TICK)
    return playback.picture()
  })
}

test('a live election is stretched, in causal order, and then the page catches up', () => {
  const playback = new Playback(record(...election))
  const pictures = watch(playback, 6000)
  const seen = pictures.map(({ flights, nodes }) => flights[0]?.message.kind ?? nodes[0].role)

  assert.deepEqual([...new Set(seen)], ['follower', 'RequestVote', 'RequestVoteReply', 'leader'])
  for (const phase of new Set(seen)) assert.ok(seen.filter(s => s === phase).length >= FLIGHT / TICK - 1, phase)
  assert.equal(Math.round(pictures[124].timers.get('n1')?.left ?? 0), 150, 'half of the timer takes 1.25 s')
  assert.equal(playback.isBehind, false)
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
    timeline.frames.filter(frame => frame.isStop).map(frame => frame.act.turn?.after.name),
    ['n3', 'n2'],
  )
})

test('a recording opens at its start, and waits at the end of a caption', () => {
  const playback = new Playback(record(step('n1'), { caption: 'one' }, ...election, { caption: 'two' }, step('n1')))
  playback.open()
  assert.equal(playback.picture().nodes[0].role, 'follower')

  playback.playing = true
  playback.advance(60_000)
  assert.equal(playback.playing, false)
  assert.equal(playback.picture().caption?.text, 'one')
  assert.equal(playback.picture().nodes[0].role, 'leader')
})

test('of a long run, only the end is kept, with the state of all nodes', () => {
  const recording = record(step('n2', { log: [1] }))
  for (let term = 1; term < 1.2 * MAX_FRAMES; term++) {
    recording.add({ at: term, ...step('n1', { term }, { send: [message('n1>n2', 'RequestVote', term)] }) })
    recording.add({ at: term, command: { line: 'status' } })
  }
  assert.ok(recording.timeline.frames.length <= MAX_FRAMES)
  assert.ok(recording.flights.all.length <= MAX_FLIGHTS)
  assert.ok(recording.commands.length <= MAX_FRAMES)

  const playback = new Playback(recording)
  const [picture] = watch(playback, TICK)
  assert.equal(playback.isBehind, false)
  assert.equal(picture.nodes[1].log.length, 1)
})

test('endless elections go on in the background', () => {
  const elections = [2, 3, 4, 5].map(term => step('n1', { role: 'candidate', term }))
  const { timeline } = record(step('n1'), ...elections)

  assert.equal(timeline.frames.filter(frame => frame.isStop).length, 2)
  assert.equal(timeline.last.nodes[0].term, 5)
})

test('a playback that runs on leaves time to read a caption', () => {
  const playback = new Playback(record(step('n1'), { caption: 'This takes more than a second to read.' }, ...election))
  playback.advance(TICK)
  playback.advance(1000)
  assert.equal(playback.position, TICK)
})

test('the outcome of a caption singles out no node, and no message that has arrived', () => {
  const recording = record(...election)
  const { act, flights } = recording.outcome(recording.timeline.last.shown)
  assert.deepEqual([act, flights], [{}, []])
})

test('the outcome of a caption has all messages that were lost at its end', () => {
  const send = ['n1>n2', 'n1>n3'].map(link => message(link, 'RequestVote', 1))
  const losses = send.map(m => ({ message: { ...m, sent: 0, lost: true } }))
  const recording = record(step('n2'), step('n3'), step('n1', { role: 'candidate' }, { send }), ...losses)

  const { flights } = recording.outcome(recording.timeline.last.shown)
  assert.deepEqual(
    flights.map(flight => flight.message),
    send.toReversed(),
  )
})

test('a repetition is no news because a heartbeat is in the same step', () => {
  const recv = message('n3>n1', 'PreVote', 1)
  const send = [message('n1>n2', 'AppendEntries', 1)]
  const { timeline } = record(step('n1'), step('n1', {}, { recv }), step('n1', {}, { recv, send }))
  assert.equal(timeline.frames.filter(frame => frame.isStop).length, 1)
})

test('a command returns to the present, but leaves it to the playback to hurry there', () => {
  const playback = new Playback(record(...election))
  watch(playback, 1000)
  playback.stayLive()
  assert.equal(playback.isBehind, true)

  playback.pause()
  assert.equal(playback.isBehind, true, 'the cluster goes on')
  playback.stayLive()
  assert.equal(playback.isBehind, false)
})

/**
 * untilRest plays a cluster whose time stands still, and returns the pictures on the way.
 * @param {Playback} playback
 */
function untilRest(playback) {
  const pictures = []
  playback.live = true
  playback.playing = true
  while (playback.isRunning) {
    assert.ok(pictures.length < 60_000 / TICK, 'it comes to rest')
    playback.advance(TICK)
    pictures.push(playback.picture())
  }
  return pictures
}

test('a killed leader is dead within half a second, whatever was left to show', () => {
  const killed = { process: { node: 'n1', state: /** @type {const} */ ('dead') } }
  const recording = record(begin, ...election.slice(0, 4), begin, ...election.slice(4), killed)
  const pictures = watch(new Playback(recording), 500)
  assert.equal(pictures.at(-1)?.nodes[0].state, 'dead')
})

test('only the latest command is in slow motion', () => {
  const last = untilRest(new Playback(record(begin, ...election), true))
  const earlier = untilRest(new Playback(record(begin, ...election, begin), true))
  assert.ok(last.length > 4000 / TICK)
  assert.ok(earlier.length < 500 / TICK)
})

test('the removal of a node is in slow motion, although it ends with its process', () => {
  const playback = new Playback(record(begin, ...election, { process: { node: 'n2', state: 'gone' } }), true)
  assert.ok(untilRest(playback).length > 4000 / TICK)
})

test('a stretch with only heartbeats passes quickly, and nothing after it is missed', () => {
  const heartbeats = Array.from({ length: 400 }, (_, i) => ({ at: 5 * i, ...step('n2', {}, heartbeat) }))
  const request = { at: 2000, message: { ...message('client>n2', 'get', 0), sent: 1999 } }
  const pictures = untilRest(new Playback(record(step('n2'), ...heartbeats, request), true))

  assert.ok(pictures.filter(picture => picture.at < 1999).length < 300 / TICK)
  assert.ok(pictures.filter(picture => picture.flights.length > 0).length >= FLIGHT / TICK - 1)
})

test('a cluster whose time stands still rests at its end, without a message in the air', () => {
  const unanswered = step('n2', { role: 'candidate', term: 3 }, { send: [message('n2>n1', 'RequestVote', 3)] })
  const playback = new Playback(record(...election, begin, unanswered), true)
  const { shown, flights, act } = untilRest(playback).at(-1) ?? assert.fail()
  assert.deepEqual([shown, flights, act], [playback.timeline.end, [], { rest: true }])

  playback.pause(playback.previousStop)
  assert.equal(playback.picture().flights.length, 1)
  playback.pause(playback.nextStop)
  assert.equal(playback.isAtRest, true)

  playback.replay()
  assert.equal(playback.picture().nodes[1].role, 'follower')
  assert.equal(playback.picture().nodes[0].role, 'leader')
})

test('a live page that has half a minute to play skips to the present', () => {
  const playback = new Playback(record(...election, { at: 30_000 }))
  watch(playback, TICK)
  assert.equal(playback.isBehind, false)
})
