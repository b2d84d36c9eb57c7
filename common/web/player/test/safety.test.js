import assert from 'node:assert/strict'
import test from 'node:test'
import { record, step } from './events.js'

const role = 'leader'
const applied = { commit_index: 1, applied_index: 1 }

const violating = {
  'Election Safety': [step('n1', { role }), step('n2', { role })],
  'Leader Append-Only': [step('n1', { role, log: [1] }), step('n1', { role })],
  'Log Matching': [step('n1', { log: [1, 3] }), step('n2', { log: [2, 3] })],
  'Leader Completeness': [step('n1', { log: [1], ...applied }), step('n2', { role, term: 2 })],
  'State Machine Safety': [step('n1', { log: [1], ...applied }), step('n2', { log: [2], ...applied })],
}

for (const [property, events] of Object.entries(violating)) {
  test(`${property} is reported from the step that violates it`, () => {
    const { frames } = record(...events).timeline
    assert.deepEqual(
      frames.map(frame => Object.keys(frame.violations)),
      [[], [], [property]],
    )
  })
}

test('a new cluster owes nothing to the old one', () => {
  const { timeline } = record(
    step('n1', { role }, { detail: { cluster: 'old' } }),
    step('n2', { role }, { detail: { cluster: 'new' } }),
  )
  assert.deepEqual(timeline.last.violations, {})
})

test('a cluster ends when all nodes are down and most disks are wiped', () => {
  const old = [step('n1', { role }), step('n2'), step('n3')]
  const wipes = ['n1', 'n2'].map(node => /** @type {const} */ ({ process: { node, state: 'dead', wiped: true } }))

  const kill = /** @type {const} */ ({ process: { node: 'n3', state: 'dead' } })
  const restart = /** @type {const} */ ({ process: { node: 'n3', state: 'running' } })

  assert.ok(record(...old, ...wipes, step('n3', { role })).timeline.last.violations['Election Safety'])
  assert.deepEqual(record(...old, kill, ...wipes, restart, step('n3', { role })).timeline.last.violations, {})
})

test('two commands at one position are different entries', () => {
  const steps = ['n1', 'n2'].map(node =>
    step(node, { log: [1], ...applied }, { entries: [{ index: 1, term: 1, text: `put x ${node}` }] }),
  )
  assert.deepEqual(Object.keys(record(...steps).timeline.last.violations), ['Log Matching', 'State Machine Safety'])
})
