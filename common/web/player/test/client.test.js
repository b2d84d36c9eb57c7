// Tests the calls whose requests or responses arrive after the client has stopped waiting for them.
/** @import { Event } from '../page/model/events.js' */
import assert from 'node:assert/strict'
import test from 'node:test'
import { notableCalls } from '../page/model/calls.js'
import { diagramOf } from '../page/model/diagram.js'
import { describeOutcome } from '../page/model/speech.js'
import { JUST_NOW, record } from './events.js'

/** @param {string} line @param {number} at */
const starts = (line, at) => ({ at, command: { line } })

/** @param {string} line @param {string} answer */
const ends = (line, answer) => ({ command: { line, done: true, answer } })

/** @param {string} line */
const timesOut = line => ends(line, 'error timeout: outcome unknown')

/** @param {number} id @param {string} text such as "put x 1" */
function request(id, text, sent = JUST_NOW) {
  const [op, key, value] = text.split(' ')
  return { message: { id, from: 'client', to: 'n1', kind: 'Request', text, fields: { op, key, value }, sent } }
}

/** @param {number} id */
const response = (id, text = 'ok') => ({
  message: { id, from: 'n1', to: 'client', kind: 'Response', text, fields: { ok: true, value: text }, sent: JUST_NOW },
})

/** @param {Partial<Event>[]} events */
const recordServer = (...events) =>
  record({ cluster: { title: '', features: ['store'] } }, { store: { node: 'n1', pairs: [] } }, ...events)

/** @param {Partial<Event>[]} events */
function outcomesAfter(...events) {
  const view = recordServer(...events).view(Infinity)
  return view.calls?.map(call => `${call.request.text} ${describeOutcome(view, call)}`)
}

/** @param {Partial<Event>[]} events */
function captionsOf(...events) {
  const frames = recordServer(...events).frames()
  return frames.flatMap(({ caption }) => (caption ? `${caption.headline} ${caption.detail}`.trim() : []))
}

/** A write that is held back, and arrives after it has timed out. */
const heldBack = [
  starts('put x 1', 1000),
  timesOut('put x 1'),
  starts('heal', 4000),
  request(1, 'put x 1', 1000),
  response(1),
  ends('heal', 'healed all links'),
]

test('a call whose request arrives late keeps its timeout', () => {
  assert.deepEqual(outcomesAfter(...heldBack), ['put x 1 ? timeout'])
  assert.equal(
    captionsOf(...heldBack).at(-1),
    'n1 responds to “put x 1”, but the client has stopped waiting. ' +
      'The write has taken effect, but the client doesn’t know that.',
  )
})

test('with every message, the client doesn’t receive a late response', () => {
  const steps = recordServer(...heldBack).frames(true)
  assert.equal(steps.at(-2)?.caption?.headline, 'n1 responds with “ok”, but the client has stopped waiting.')
})

test('the diagram shows a write that has timed out, and its late response doesn’t arrive', () => {
  const { commands, messages } = diagramOf(recordServer(...heldBack), 0)

  assert.deepEqual(
    commands.map(({ line, givesUp }) => `${line}${givesUp ? ' times out' : ''}`),
    ['put x 1 times out', 'heal'],
  )
  assert.ok(messages.find(({ message }) => message.to === 'client')?.lost)
})

test('the diagram makes no room for a timeout if a lost message already explains it', () => {
  const lost = { message: { ...request(1, 'put x 1').message, lost: true } }
  const { commands } = diagramOf(recordServer(starts('put x 1', 1000), lost, timesOut('put x 1')), 0)
  assert.equal(commands[0].givesUp, undefined)
})

test('a diagram that starts later leaves out the earlier timeouts', () => {
  const recording = recordServer(...heldBack)
  const heal = recording.commands.filter(({ line }) => line === 'heal')[0]
  assert.equal(diagramOf(recording, heal.shown).commands.length, 1)
})

test('a late response isn’t taken for the response to the current call, whichever of them arrives first', () => {
  const calls = [
    starts('put x 1', 1000),
    request(1, 'put x 1'),
    timesOut('put x 1'),
    starts('get x', 4000),
    request(2, 'get x'),
  ]
  const responses = [response(1), response(2, '1')]

  for (const order of [responses, responses.toReversed()]) {
    assert.deepEqual(outcomesAfter(...calls, ...order, ends('get x', '1')), ['put x 1 ? timeout', 'get x ✓ 1'])
  }
})

test('a late request doesn’t take the place of the call that the client is waiting for', () => {
  const events = [
    starts('put x 1', 1000),
    timesOut('put x 1'),
    starts('get y', 4000),
    request(2, 'get y'),
    request(1, 'put x 1', 1000),
    response(1),
    response(2, 'absent'),
    ends('get y', 'absent'),
  ]

  assert.deepEqual(outcomesAfter(...events), ['put x 1 ? timeout', 'get y ✓ absent'])
  assert.deepEqual(captionsOf(...events).slice(1), ['n1 responds with “absent” from its store.'])
})

test('a command’s own timeout is reported, even if an earlier request arrives while it waits', () => {
  const captions = captionsOf(
    starts('put x 1', 1000),
    timesOut('put x 1'),
    starts('get x', 4000),
    request(1, 'put x 1', 1000),
    response(1),
    timesOut('get x'),
  )
  assert.match(captions.at(-1) ?? '', /^“get x” ends with the error “timeout”/)
})

test('a command that times out doesn’t end with the refusal that an earlier attempt got', () => {
  const refusal = { message: { ...response(1, 'not_leader').message, fields: { ok: false } } }
  const recording = recordServer(starts('put x 1', 1000), request(1, 'put x 1'), refusal, timesOut('put x 1'))

  assert.match(recording.frames().at(-1)?.caption?.headline ?? '', /^“put x 1” ends with the error “timeout”/)
  assert.deepEqual(notableCalls(recording.view(Infinity)), [])
})

test('a call keeps waiting when a command ends in the background', () => {
  const waits = [
    starts('put x 1', 1000),
    request(1, 'put x 1'),
    starts('resume n1', 2000),
    ends('resume n1', 'resumed'),
  ]

  assert.deepEqual(outcomesAfter(...waits), ['put x 1 waiting…'])
  assert.deepEqual(outcomesAfter(...waits, response(1), ends('put x 1', 'ok')), ['put x 1 ✓ ok'])
})

test('a retry’s caption doesn’t call a late response lost', () => {
  const retry = [starts('retry', 5000), request(2, 'put x 1'), response(2), ends('retry', 'ok')]
  assert.match(captionsOf(...heldBack, ...retry).at(-1) ?? '', /a second time.* its response came too late/)
})
