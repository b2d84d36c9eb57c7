// Draws the majorities that nodes are counting, each with its slots, a label and a verdict.
/** @import { Poll } from '../model/quorum.js' */
/** @import { Sheet } from './sheet.js' */
import { nameOf } from '../model/events.js'
import { byNumber } from '../model/lists.js'
import { replacedIn } from '../model/node.js'
import { verdictOf } from '../model/quorum.js'
import { slotsView } from './cells.js'
import { classes, h } from './dom.js'
import { termClass } from './parts.js'

/** The height of a poll beside the logs, in pixels. */
const HEIGHT = { single: 44, joint: 128 }

/**
 * besideView puts each tally next to its node's row. If two tallies would overlap, the lower one moves down.
 * @param {Sheet} sheet
 */
export function besideView({ polls, ys, top, bottom }) {
  const yOf = (/** @type {Poll} */ poll) => ys.get(poll.node.name) ?? 0

  let end = top
  const spaced = polls
    .toSorted((a, b) => yOf(a) - yOf(b))
    .map(poll => {
      const space = Math.max(0, yOf(poll) - HEIGHT.single / 2 - end)
      end += space + (poll.tallies.length > 1 ? HEIGHT.joint : HEIGHT.single)
      return [h('div', { style: `height:${space}px` }), pollView(poll)]
    })
  return h('div.beside', { style: `top:${top}px;height:${bottom - top}px` }, spaced)
}

/** @param {Poll} poll */
export function pollView({ node, what, tallies, objection, late }) {
  const isJoint = tallies.length > 1

  const replaced = replacedIn({ voters: tallies[0].voters, next: tallies[1]?.voters }).map(nameOf)

  return tallies.map((tally, i) => {
    const good = tally.reached && !objection
    const verdict = objection ? `${tally.yes.length} of ${tally.voters.length}, ${objection}` : verdictOf(tally)
    const others = tally.voters.filter(id => !replaced.includes(nameOf(id)))
    const which = replaced.map(name => `, ${i === 0 ? 'old' : 'new'} ${name}`)
    return h(
      'div.poll',
      { class: `${termClass(node.term)} ${classes({ joint: isJoint })}`, 'data-poll': node.name },
      isJoint && h('span.set', {}, h('b', {}, tally.name), ' ', spanOf(others), which),
      slotsView({ ...tally, late, yes: tally.yes.toSorted((a, b) => Number(b === node.id) - Number(a === node.id)) }),
      h('span.what', {}, tally.yes.length > tally.needed && `+${tally.yes.length - tally.needed} `, what),
      h('b.verdict', { class: classes({ good, bad: late }) }, good && '✓ ', verdict),
    )
  })
}

/**
 * spanOf formats a list of nodes as "n1 n3 n4", or as "n1–n5" if they are consecutive.
 * @param {string[]} ids
 */
function spanOf(ids) {
  const names = ids.map(nameOf).sort(byNumber)
  const isRun = names.length > 2 && names.every((name, i) => name === `n${Number(names[0].slice(1)) + i}`)
  return isRun ? `${names[0]}–${names.at(-1)}` : names.join(' ')
}
