import assert from 'node:assert/strict'
import test from 'node:test'
import { groupsOf, seat } from '../page/model/groups.js'

const NAMES = ['n1', 'n2', 'n3', 'n4']

/** @param {string} links such as "n1>n2 n2>n1" */
function groupsAfter(links, kind = 'cut') {
  const faults = links.split(' ').map(link => ({ from: link.slice(0, 2), to: link.slice(3), kind }))
  return groupsOf({ nodes: NAMES.map(name => ({ name })), faults })
}

const AROUND_N2 = 'n2>n1 n2>n3 n2>n4 n1>n2 n3>n2 n4>n2'

test('an isolated node is a group', () => {
  assert.deepEqual(groupsAfter(AROUND_N2), [['n1', 'n3', 'n4'], ['n2']])
})

test('there are no groups while any message can pass', () => {
  assert.deepEqual(groupsAfter('n2>n1 n2>n3 n2>n4'), [])
  assert.deepEqual(groupsAfter('n2>n1 n2>n3 n1>n2 n3>n2'), [])
  assert.deepEqual(groupsAfter(AROUND_N2, 'slow'), [])
})

test('nodes change seats only to join their group', () => {
  const groups = (/** @type {string} */ text) => text.split(' ').map(group => group.split(','))
  assert.deepEqual(seat(NAMES, groups('n1,n4 n2,n3')), NAMES)
  assert.deepEqual(seat(NAMES, groups('n1,n3 n2,n4')), ['n1', 'n3', 'n2', 'n4'])
})
