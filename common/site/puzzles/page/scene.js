// Converts the steps of a game into a Scene that the player can draw.
/** @import { Scene } from '../../../web/player/page/model/scene.js' */
/** @import { Node } from '../../../web/player/page/model/node.js' */
/** @import { NodeState, MoveResult } from './outcome.js' */
import { fieldsOf } from '../../../web/player/page/model/events.js'
import { range } from '../../../web/player/page/model/lists.js'
import { newNode } from '../../../web/player/page/model/node.js'
import { Checker } from '../../../web/player/page/model/safety.js'
import { lastBoard, memoryOf, messageOf, messagesOf, verbOf } from './outcome.js'

/** How far along its arrow a pending message is drawn, from 0 to 1. */
const WAITING = 0.85

/** @param {MoveResult[]} steps @returns {Scene} */
export function sceneOf(steps) {
  const last = steps.length - 1
  const board = lastBoard(steps)
  const nodes = board.nodes.map(({ memory }) => nodeAt(steps, last, memory.node))

  const handled = messageOf(steps, last)
  const ended = handled ? [{ message: handled, progress: 1, lost: isDrop(steps[last]) }] : []
  const waiting = board.violation ? [] : messagesOf(board).map(message => ({ message, progress: WAITING, waits: true }))

  const violations = board.violation ? violationsOf(steps) : {}

  return {
    nodes,
    features: ['cluster', 'log', 'elections'],
    faults: [],
    flights: [...ended, ...waiting],
    frame: { turns: turnsOf(steps, violations) },
    violations,
  }
}

/**
 * turnsOf returns the moves that the picture explains. That's usually the last one, but if the wrong node has become
 * the leader, the bug may have struck much earlier, so the picture shows what was counted and erased along the way.
 * @param {MoveResult[]} steps
 * @param {NonNullable<Scene['violations']>} violations
 */
function turnsOf(steps, violations) {
  const turns = range(1, steps.length - 1).map(i => turnAt(steps, i))
  if (violations['Election Safety']) return turns
  if (!violations['Leader Completeness']) return turns.slice(-1)

  // An earlier leader's tally should show how it committed the lost entry, and not how it was elected.
  return turns.filter((turn, i) => i === turns.length - 1 || turn.before.role !== 'candidate')
}

/** @param {MoveResult} step */
const isDrop = step => verbOf(step.move) === 'drop'

/** @param {MoveResult[]} steps @param {number} i from 1 */
function turnAt(steps, i) {
  const { node } = steps[i].move
  const inputs = [{ kind: 'message', message: receivedAt(steps, i) }]
  return { step: { node, inputs }, before: nodeAt(steps, i - 1, node), after: nodeAt(steps, i, node) }
}

/** @param {MoveResult[]} steps @param {number} i from 1 */
const receivedAt = (steps, i) => (isDrop(steps[i]) ? undefined : messageOf(steps, i))

/**
 * nodeAt returns the state of the named node after step i.
 * @param {MoveResult[]} steps
 * @param {number} i
 * @param {string} name
 * @returns {Node}
 */
function nodeAt(steps, i, name) {
  const memory = memoryOf(steps[i].board, name)
  const progress = memory.role === 'leader' ? progressOf(steps.slice(0, i + 1), memory) : []
  return { ...newNode(name), ...memory, ...memory.config, applied_index: memory.commit_index, progress, traced: true }
}

/**
 * progressOf reconstructs each node's match index from the replies that the leader received. A buggy leader's own
 * values may be higher.
 * @param {MoveResult[]} steps
 * @param {NodeState} leader
 */
function progressOf(steps, leader) {
  const replies = range(1, steps.length - 1)
    .flatMap(i => receivedAt(steps, i) ?? [])
    .filter(m => m.to === leader.node && m.term === leader.term && fieldsOf(m).success)

  return lastBoard(steps).nodes.map(({ memory: { node } }) => {
    const confirmed = replies.filter(m => m.from === node).map(m => fieldsOf(m).index)
    const match_index = node === leader.node ? leader.last_index : Math.max(0, ...confirmed)
    return { node, match_index, next_index: match_index + 1 }
  })
}

/**
 * violationsOf runs the player's safety checker to find the nodes and entries involved in a violation, because the Go
 * program reports only a description.
 * @param {MoveResult[]} steps
 */
function violationsOf(steps) {
  const checker = new Checker()
  for (const { memory } of steps[0].board.nodes) checker.check(newNode(memory.node), nodeAt(steps, 0, memory.node))

  for (const i of range(1, steps.length - 1)) {
    const { before, after } = turnAt(steps, i)
    checker.check(before, after)
  }
  return checker.violations
}
