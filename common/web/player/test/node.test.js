import assert from 'node:assert/strict'
import test from 'node:test'
import { isStale, missedRemoval, roleOf } from '../page/model/node.js'
import { suggestions } from '../page/model/suggestions.js'
import { countVotes } from '../page/model/quorum.js'
import { remarkOn } from '../page/model/speech.js'
import { differingKeys } from '../page/model/stores.js'
import { message, record, step } from './events.js'

/** @param {Parameters<typeof record>} events */
const nodesAfter = (...events) => record(...events).timeline.last.nodes

/** @param {Parameters<typeof record>} events */
function lastRoleAfter(...events) {
  const nodes = nodesAfter(...events)
  return roleOf(nodes[nodes.length - 1], { nodes, features: ['members'] })
}

test('a dead node keeps only what is on its disk, and a wiped node keeps nothing', () => {
  const leads = step('n1#5f', { role: 'leader', term: 2, log: [1], commit_index: 1 })
  const [dead] = nodesAfter(leads, { process: { node: 'n1', state: 'dead' } })
  assert.deepEqual([dead.role, dead.commit_index, dead.term, dead.log.length], ['', 0, 2, 1])

  const [wiped] = nodesAfter(leads, { process: { node: 'n1', state: 'dead', wiped: true } })
  assert.deepEqual([wiped.term, wiped.log.length], [0, 0])
})

test('an entry keeps its text until it is replaced', () => {
  const entries = [1, 2].map(index => ({ index, term: 1, text: 'put order "3@5 each"' }))
  const [node] = nodesAfter(step('n1', { log: [1, 1] }, { entries }), step('n1', { log: [1, 2] }))
  assert.deepEqual(node.log, [entries[0], { index: 2, term: 2 }])
})

test('a new node is first shown as a non-member, then as a learner, and finally as a voter', () => {
  const details = [{ voters: [] }, { next: ['n4'] }, { next: ['n4'], joint: true }]
  const roles = details.map(detail => lastRoleAfter(step('n4', {}, { detail })))
  assert.deepEqual(roles, ['non-member', 'learner', 'follower'])
})

test('an empty node is a learner once the leader adds it, but not because the leader knows its name', () => {
  const empty = step('n3#cc', {}, { detail: { voters: [] } })
  /** @param {string[]} next */
  const leader = (...next) => step('n1', { role: 'leader' }, { detail: { voters: ['n1', 'n3#bb'], next } })

  assert.equal(lastRoleAfter(leader(), empty), 'non-member')
  assert.equal(lastRoleAfter(leader('n1', 'n3#cc'), empty), 'learner')
})

test('a node has missed its removal only if a later configuration leaves it out', () => {
  const n3 = step('n3', {}, { detail: { config_index: 5 } })
  /** @param {number} index @param {string[]} voters */
  const isRemovedBy = (index, ...voters) => {
    const nodes = nodesAfter(step('n1', { role: 'leader' }, { detail: { config_index: index, voters } }), n3)
    return missedRemoval(nodes[1], nodes)
  }

  assert.equal(isRemovedBy(6, 'n1', 'n2'), true)
  assert.equal(isRemovedBy(6, 'n1', 'n3'), false)
  assert.equal(isRemovedBy(1, 'n1', 'n2'), false)
})

test('a joint configuration has two majorities', () => {
  const detail = { next: ['n1', 'n2', 'n3', 'n4', 'n5'], joint: true, votes: ['n3', 'n4', 'n5'] }
  const [node] = nodesAfter(step('n3', {}, { detail }))
  assert.deepEqual(
    countVotes(node).map(tally => tally.reached),
    [false, true],
  )
})

test('a missing key counts as a difference only if the node has reported its whole store', () => {
  const full = { store: { node: 'n1', pairs: [{ key: 'x', value: '' }] } }
  assert.equal(differingKeys(nodesAfter(full, { store: { node: 'n2', pairs: [] } })).size, 1)
  assert.equal(differingKeys(nodesAfter(full, { store: { node: 'n2', pairs: [], more: true } })).size, 0)
  assert.equal(differingKeys(nodesAfter(full, { store: { node: 'n2', pairs: [], more: true, absent: ['x'] } })).size, 1)
})

test('without a log, a store changes with the write, not after the response', () => {
  const { timeline } = record(
    { cluster: { title: '', features: ['store'] } },
    { store: { node: 'n1', pairs: [] } },
    { message: { ...message('client>n1', 'Request', 0, { op: 'put' }), sent: 0 } },
    { message: { ...message('n1>client', 'Response', 0, { ok: true }), sent: 0 } },
    { store: { node: 'n1', pairs: [{ key: 'x', value: '1' }] } },
  )

  const stops = timeline.moments.filter(moment => moment.isStop)
  assert.deepEqual(
    stops.map(moment => moment.nodes[0].store?.pairs?.length),
    [1, 1],
  )
})

test('a leader is stale once a later term has a leader', () => {
  const nodes = nodesAfter(step('n1', { role: 'leader' }), step('n2', { role: 'leader', term: 2 }), step('n3'))
  assert.deepEqual(
    nodes.map(node => isStale(node, nodes)),
    [true, false, false],
  )
})

test('a repair ends when the logs match, even if the reply was left out', () => {
  /** @param {number} match_index @param {number} next_index @param {ReturnType<typeof message>} [recv] */
  const leads = (match_index, next_index, recv) =>
    step('n1', { role: 'leader' }, { recv, detail: { progress: [{ node: 'n2', match_index, next_index }] } })
  const rejected = [leads(0, 7), leads(0, 1, message('n2>n1', 'AppendEntriesReply', 1))]

  assert.equal(nodesAfter(...rejected, leads(0, 7))[0].repairs.length, 1)
  assert.equal(nodesAfter(...rejected, leads(6, 7))[0].repairs.length, 0)
})

test('a restart is suggested in the dead node’s row, and isn’t repeated for the cluster', () => {
  const cluster = { title: '', features: [], commands: ['restart'] }
  const { timeline } = record(step('n1'), { process: { node: 'n2', state: 'dead' } })
  assert.deepEqual(suggestions(cluster, timeline.last, 'n2'), ['restart n2'])
  assert.deepEqual(suggestions(cluster, timeline.last, 'n1'), [])
  assert.deepEqual(suggestions(cluster, timeline.last), [])
})

test('the remark on a wiped node is short enough to fit beside its role', () => {
  const member = step('n1#aa', { role: 'leader' }, { detail: { voters: ['n1#aa', 'n3#bb'] } })
  const scene = record(member, step('n3#cc', {}, { detail: { voters: [] } })).timeline.last
  const wiped = scene.nodes.filter(node => node.name === 'n3')[0]
  assert.equal(remarkOn({ ...scene, features: ['members'], flights: [] }, wiped), 'has a new ID')
})
