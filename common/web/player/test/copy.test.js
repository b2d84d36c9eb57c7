import assert from 'node:assert/strict'
import test from 'node:test'
import { election, record, step } from './events.js'

test('a copy has the same future, whatever has happened to the original since', () => {
  const expected = record(...election)

  for (let count = 0; count < election.length; count++) {
    const original = record(...election.slice(0, count))
    const copy = original.copy()

    const otherFuture = [step('n3', { role: 'leader', term: 2 }), { timer: { node: 'n1', elapsed: 0, timeout: 9 } }]
    for (const event of [...election.slice(count), ...otherFuture]) original.add({ at: 301, ...event })
    for (const event of election.slice(count)) copy.add({ at: copy.timeline.now + 0.02, ...event })

    for (let shown = 0; shown < expected.timeline.end; shown += 50) {
      assert.deepEqual(copy.picture(shown), expected.picture(shown), `copied after ${count} events`)
    }
  }
})
