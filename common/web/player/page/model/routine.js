// Tells the steps that are worth a look from those that stay in the background.
/** @import { Message } from './events.js' */
/** @import { Node } from './node.js' */
/** @import { Turn } from './timeline.js' */
import { hasRequest, receivedIn } from './events.js'
import { remember } from './lists.js'
import { isRoutine, labelOf } from './messages.js'
import { countAcks } from './quorum.js'

export class Routine {
  /** @type {Map<string, Turn>} */
  #seen = new Map()

  /**
   * isNews is false for heartbeats that change nothing, and for a step that only repeats one.
   * @param {Turn} turn
   */
  isNews(turn) {
    const { step, before, after } = turn
    const messages = [...receivedIn(step), ...(step.send ?? [])]

    const changed = outline(before) !== outline(after)
    const hasCause = Boolean(step.because) || hasRequest(step)
    const isIdle = !hasCause && messages.every(isRoutine)
    if (!changed && isIdle) return false

    const key = [outline(after), hasRequest(step), ...messages.map(outlineMessage)].join()
    return remember(this.#seen, key, turn) === turn
  }

  /** reset makes repetitions news again, because the situation has changed. */
  reset() {
    this.#seen.clear()
  }
}

/**
 * outline has what matters of a node. Rounds matter only while a read waits.
 * @param {Node} node
 */
function outline(node) {
  return JSON.stringify([
    [node.name, node.role, node.term, node.leader, node.voted_for, node.votes],
    [node.last_index, node.last_term, node.commit_index, node.applied_index],
    [node.compacted, node.snapshot_index, node.snapshot_received],
    node.progress.map(p => [p.match_index, p.snapshot_offset]),
    node.reads.count > 0 && [node.reads, countAcks(node, node.reads.round)],
  ])
}

/** @param {Message} m */
const outlineMessage = m => `${m.from} ${m.to} ${labelOf(m)}`
