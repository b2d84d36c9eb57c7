import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cursorAt, diagramOf, pageAt } from '../page/model/diagram.js'
import { range } from '../page/model/lists.js'
import { election, message, record, step } from './events.js'

const FIVE_MINUTES = 300_000
const ROOM = 22

/** @param {ReturnType<typeof record>} recording */
const draw = recording => diagramOf(recording, recording.timeline.first.shown)

/**
 * idle returns five minutes of heartbeats from n3, each of which resets n1's timer.
 * @param {number} from
 */
const idle = from =>
  range(1, FIVE_MINUTES / 50).flatMap(i => {
    const at = from + 50 * i
    const heartbeat = { ...message('n3>n1', 'AppendEntries', 1), sent: at, quiet: true }
    return [
      { at, message: heartbeat },
      { at, timer: { node: 'n1', elapsed: 0, timeout: 300 } },
    ]
  })

test('an election still gets half of the diagram when five idle minutes precede and follow it', () => {
  const [n1, n2, , , ...votes] = election
  const timeout = FIVE_MINUTES + 300
  const recording = record(n1, n2, ...idle(0), { at: timeout }, ...votes, { at: timeout + FIVE_MINUTES })

  const diagram = draw(recording)
  const { axis, timeouts, majorities } = diagram
  const page = pageAt(diagram, recording.timeline.end, ROOM)
  const begins = axis.x(timeouts[0].timer.start)
  const ends = axis.x(majorities[0].shown)

  assert.ok(page.left <= begins && ends <= page.right)
  assert.ok(ends - begins >= (page.right - page.left) / 2, `${begins} to ${ends} of ${page.right}`)
})

test('an expired timer is drawn alongside the timers that were still running', () => {
  const [n1, n2, timer, ...rest] = election
  const slower = { timer: { node: 'n2', elapsed: 0, timeout: 450 } }
  const justReset = { at: 290, timer: { node: 'n3', elapsed: 0, timeout: 300 } }

  const [{ timer: first, rivals }] = draw(record(n1, n2, step('n3'), timer, slower, justReset, ...rest)).timeouts

  const timers = [first, ...rivals].map(({ name, timeout }) => `${name} ${timeout}`)
  assert.deepEqual(timers, ['n1 300', 'n2 450'])
})

test('a deposed leader’s timer isn’t drawn until it has stepped down', () => {
  const [n1, , timer, ...rest] = election
  const rejection = message('n3>n2', 'AppendEntriesReply', 2)
  const deposed = [
    step('n2', { term: 2 }, { recv: rejection }),
    { at: 1, timer: { node: 'n2', elapsed: 1, timeout: 450 } },
  ]

  const { timeouts, lanes } = draw(record(n1, step('n2', { role: 'leader' }), timer, ...deposed, ...rest))

  assert.equal(timeouts[0].rivals[0].start, lanes[1].periods[0].next?.shown)
})

test('the cursor keeps clear of an event that hasn’t happened yet', () => {
  const { axis, majorities } = draw(record(...election))
  const { shown } = majorities[0]

  assert.ok(cursorAt(axis, shown - 0.001) < axis.x(shown) - 0.2)
  assert.equal(cursorAt(axis, shown), axis.x(shown))
})

test('an acknowledgment is drawn unless its entry is already committed', () => {
  /** @param {string} from */
  const ack = from => message(`${from}>n1`, 'AppendEntriesReply', 1, { success: true, index: 1 })
  /** @param {string[]} nodes */
  const having = (...nodes) => ({ progress: nodes.map(node => ({ node, match_index: 1, next_index: 2 })) })
  const committed = { role: 'leader', log: [1], commit_index: 1 }

  const recording = record(
    step('n1', { role: 'leader', log: [1] }),
    step('n1', committed, { recv: ack('n2'), detail: having('n1', 'n2') }),
    step('n1', committed, { recv: ack('n3'), detail: having('n1', 'n2', 'n3') }),
  )

  const senders = draw(recording).messages.map(flight => flight.message.from)
  assert.deepEqual(senders, ['n2'])
})

test('every moment is on a page, which stays the same while the reader drags across it', () => {
  const commands = range(1, 20).flatMap(i => [
    { at: 1000 * i, command: { line: 'restart n1' } },
    { process: { node: 'n1', state: /** @type {const} */ ('running') } },
    { command: { line: 'restart n1', done: true } },
  ])
  const diagram = draw(record(step('n1'), ...commands))

  for (const { shown, x } of diagram.axis.stations) {
    const page = pageAt(diagram, shown, ROOM)
    assert.ok(page.left <= x && x <= page.right && page.right - page.left <= ROOM)
    assert.deepEqual(pageAt(diagram, diagram.axis.shown((page.left + page.right) / 2), ROOM), page)
  }
})

test('a partition gets walls only if the lanes of each group are adjacent', () => {
  /** @param {string[][]} groups */
  const wallsBelow = (...groups) => {
    const names = groups.flat()
    const faults = groups.flatMap(group =>
      group.flatMap(from => names.filter(to => !group.includes(to)).map(to => ({ from, to, kind: 'cut' }))),
    )
    const { lanes } = draw(record(...names.map(name => step(name)), { faults }))
    return lanes.filter(lane => lane.walls.length > 0).map(lane => lane.name)
  }

  assert.deepEqual(wallsBelow(['n1', 'n2'], ['n3', 'n4'], ['n5']), ['n2', 'n4'])
  assert.deepEqual(wallsBelow(['n1', 'n3'], ['n2', 'n4'], ['n5']), [])
  assert.deepEqual(wallsBelow(['n1', 'n3'], ['n2']), [])
})
