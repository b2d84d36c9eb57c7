// The input that the live view draws. A recording's View is a Scene, and a puzzle builds its own.
/** @import { Call } from './calls.js' */
/** @import { Fault, Message } from './events.js' */
/** @import { Node } from './node.js' */
/** @import { Violations } from './safety.js' */
/** @import { Turn } from './timeline.js' */

/**
 * @typedef {object} Scene
 * @property {Node[]} nodes
 * @property {string[]} features
 * @property {Fault[]} faults
 * @property {{message: Message, progress: number, lost?: boolean, quiet?: boolean, waits?: boolean}[]} flights the
 *   oldest first; in a puzzle, they wait for the reader
 * @property {{turns: Turn[], error?: {line: string, code?: string}}} [frame]
 * @property {Map<string, {left: number, timeout: number} | undefined>} [timers]
 * @property {Violations} [violations]
 * @property {Call[]} [calls]
 * @property {boolean} [ignoresLogs] whether the nodes are known to vote without comparing logs
 */

export {}
