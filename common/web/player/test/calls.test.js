/** @import { Call } from '../page/model/calls.js' */
import assert from 'node:assert/strict'
import test from 'node:test'
import { callsAfter, notableCalls, outcomeOf } from '../page/model/calls.js'
import { divergedKeys } from '../page/model/stores.js'
import { record } from './events.js'

/** @param {string} text such as "put x 1" */
function ask(text, from = 'client', to = 'n1') {
  const [op, key, value] = text.split(' ')
  return { from, to, kind: 'Request', text, fields: { op, key, value }, sent: 0 }
}

/** @param {string} [value] */
const respond = value => ({ from: 'n1', to: 'client', kind: 'Response', fields: { ok: true, value }, sent: 0 })
const ok = respond()
const lost = { ...ok, lost: true }

/** @param {Parameters<typeof callsAfter>[1][]} messages */
const callsOf = (...messages) => messages.reduce((calls, m) => callsAfter(calls, m, [], []), /** @type {Call[]} */ ([]))

/** @param {Call[]} calls */
const shown = calls =>
  notableCalls({ nodes: [], features: ['log'], faults: [], flights: [], calls }).map(call => call.request.text)

const twoPuts = [ask('put x old'), ok, ask('put x new'), ok]

test('a successful write is shown in the client’s row', () => {
  assert.deepEqual(shown(callsOf(...twoPuts)), ['put x new'])
})

test('a retry is shown with the attempt whose response was lost', () => {
  assert.deepEqual(shown(callsOf(ask('append x a'), lost, ask('append x a'), ok)), ['append x a', 'append x a'])
})

test('a stale read is shown with the put that it missed', () => {
  assert.deepEqual(shown(callsOf(...twoPuts, ask('get x'), respond('old'))), ['put x new', 'get x'])
  assert.deepEqual(shown(callsOf(...twoPuts, ask('get x'), respond())), ['put x new', 'get x'])
})

test('a read is not called stale if a write can explain it', () => {
  assert.deepEqual(shown(callsOf(...twoPuts, ask('get x'), respond('new'))), ['get x'])
  assert.deepEqual(shown(callsOf(...twoPuts, ask('put x old'), lost, ask('get x'), respond('old'))), ['get x'])
  assert.deepEqual(shown(callsOf(...twoPuts, ask('delete x'), ok, ask('get x'), respond())), ['get x'])
  assert.deepEqual(shown(callsOf(...twoPuts, ask('get x'), respond('of another client'))), ['get x'])
})

test('a read isn’t called stale if the client never gets its response', () => {
  assert.deepEqual(shown(callsOf(...twoPuts, ask('get x'), { ...respond('old'), lost: true })), ['get x'])
})

test('a cas that didn’t swap isn’t a success', () => {
  const [call] = callsOf(ask('cas x 1'), { ...ok, fields: { ok: true, notSwapped: true } })
  assert.equal(outcomeOf(call), 'not swapped')
})

test('a polled store has changed by the time of the response, even if an earlier write has timed out', () => {
  const timeout = { ...ok, text: 'timeout', fields: { ok: false } }
  const store = (/** @type {string} */ value) => ({ store: { node: 'n1', pairs: [{ key: 'x', value }] } })
  const messages = [ask('put x 1'), timeout, ask('put x 2'), ok].map(message => ({ message }))

  const { moments } = record(
    { cluster: { title: '', features: ['store'] } },
    store('0'),
    ...messages,
    store('2'),
  ).timeline

  assert.deepEqual(moments.find(moment => moment.act.message === ok)?.nodes[0].store, store('2').store)
})

test('a store counts as diverged only if nothing will repair it', () => {
  const stores = ['new', 'old'].map((value, i) => ({ store: { node: `n${i + 1}`, pairs: [{ key: 'x', value }] } }))
  const { nodes } = record(...stores).timeline.last
  const scene = { nodes, features: ['store'], faults: [], flights: [] }
  const diverged = (/** @type {object} */ more) => divergedKeys({ ...scene, ...more }, nodes[1])

  assert.deepEqual(diverged({}), ['x'])
  assert.deepEqual(diverged({ features: ['store', 'log'] }), [])
  assert.deepEqual(diverged({ faults: [{ from: 'n1', to: 'n2', kind: 'delay' }] }), [])
  assert.deepEqual(diverged({ faults: [{ from: 'n1', to: 'n2', kind: 'delay' }], calls: callsOf(...twoPuts) }), ['x'])
  assert.deepEqual(diverged({ calls: callsOf(ask('put x new'), ask('put x new', 'n1', 'n2')) }), [])
})
