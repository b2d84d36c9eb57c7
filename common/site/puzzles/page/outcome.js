// What the program says about a list of moves, and what follows from that. Package game has the same types.
/** @import { Config, Entry, Message as Sent, State, Step as Traced } from '../../../web/player/page/model/events.js' */

/**
 * @typedef {{name: string, goal: string, hints: string[], setup: unknown, solution: string[]}} Level
 * @typedef {{steps: Step[], problem?: string, replay?: Replay}} Outcome
 * @typedef {{steps: Step[], violation?: string}} Replay
 * @typedef {{move: Move, because?: Traced['because'], board: Board}} Step
 * @typedef {{nodes: Node[], messages?: Message[], moves?: Move[], violation?: string} & Past} Board
 * @typedef {{elected?: {node: string, term: number}[], committed: number}} Past
 * @typedef {{text: string, node: string, message?: number}} Move
 * @typedef {{memory: Knowledge, disk: Knowledge}} Node
 * @typedef {State & {node: string, voted_for?: string, votes?: string[], config: Config, log?: Entry[]}} Knowledge
 * @typedef {Sent & {id: number}} Message
 */

/** @param {Move} move */
export const verbOf = move => move.text.split(' ')[0]

/** @param {Board} board */
export const messagesOf = board => board.messages ?? []

/** @param {Board} board @param {string} name */
export const memoryOf = (board, name) => board.nodes[Number(name.slice(1)) - 1].memory

/** @param {Step[]} steps */
export const lastBoard = steps => steps[steps.length - 1].board

/**
 * countMoves leaves out drops, because a message can as well wait forever.
 * @param {Step[]} steps
 */
export const countMoves = steps => steps.slice(1).filter(step => verbOf(step.move) !== 'drop').length

/**
 * lettersOf names the messages of a game in the order in which they appear: A to Z, and then A2 to Z2.
 * @param {Step[]} steps
 */
export function lettersOf(steps) {
  const ids = new Set(steps.flatMap(step => messagesOf(step.board)).map(message => message.id))
  const letter = (/** @type {number} */ i) =>
    String.fromCharCode(65 + (i % 26)) + (i < 26 ? '' : Math.ceil((i + 1) / 26))
  return new Map([...ids].map((id, i) => [id, letter(i)]))
}
