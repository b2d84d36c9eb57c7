// Tells the steps that are worth a look from those that stay in the background.
/** @import { Message } from './events.js' */
/** @import { Node } from './node.js' */
/** @import { Turn } from './timeline.js' */
import { hasRequest, receivedIn } from './events.js'
import { remember } from './lists.js'
import { isRoutine, labelOf } from './messages.js'
import { countAcks } from './quorum.js'

/** A minority holds the same election again and again. It's news in this many terms. */
const MAX_TERMS = 2

export class Routine {
  /** The terms in which a step was news. @type {Map<string, number[]>} */
  #seen = new Map()

  /**
   * isNews is false for heartbeats that change nothing, and for a step that only repeats one.
   * @param {Turn} turn
   */
  isNews({ step, before, after }) {
    const messages = [...receivedIn(step), ...(step.send ?? [])].filter(m => !isRoutine(m))

    const changed = before.term !== after.term || outline(before) !== outline(after)
    const hasCause = Boolean(step.because) || hasRequest(step)
    const isIdle = !hasCause && messages.length === 0
    if (!changed && isIdle) return false

    const key = [outline(after), hasRequest(step), ...messages.map(outlineMessage)].join()
    const terms = remember(this.#seen, key, [])
    if (terms.includes(after.term) || terms.length === MAX_TERMS) return false

    terms.push(after.term)
    return true
  }

  /** reset makes repetitions news again, because the situation has changed. */
  reset() {
    this.#seen.clear()
  }
}

/**
 * outline has what matters of a node, besides its term. Rounds matter only while a read waits.
 * @param {Node} node
 */
function outline(node) {
  return JSON.stringify([
    [node.name, node.role, node.leader, node.voted_for, node.votes],
    [node.last_index, node.last_term, node.commit_index, node.applied_index],
    [node.compacted, node.snapshot_index, node.snapshot_received],
    node.progress.map(p => [p.match_index, p.snapshot_offset]),
    node.reads.count > 0 && [node.reads, countAcks(node, node.reads.round)],
  ])
}

/** @param {Message} m */
const outlineMessage = m => `${m.from} ${m.to} ${labelOf(m)}`
