// The two shapes that the views share: a log entry's cell, and the slots that count a majority.
/** @import { Entry, Message } from '../model/events.js' */
/** @import { Tally } from '../model/quorum.js' */
import { nameOf } from '../model/events.js'
import { range } from '../model/lists.js'
import { verdictOf } from '../model/quorum.js'
import { classes, h } from './dom.js'
import { termClass } from './parts.js'

/**
 * cellView draws an entry: solid if the node knows that it's committed, and hollow if it's only saved.
 * @param {Entry} entry
 * @param {boolean} committed
 * @param {{words?: string, marks?: string, style?: string}} more marks holds extra CSS classes
 */
export function cellView({ index, term, text = '' }, committed, { words = '', marks = '', style } = {}) {
  const attributes = {
    class: `${termClass(term)} ${classes({ committed })} ${marks}`,
    style,
    'data-index': index,
    'data-term': term,
    title: `${text} (index ${index}, term ${term}${committed ? ', committed' : ''})`.trim(),
  }
  return h('span.entry', attributes, h('small', {}, `t${term}`), words && h('span.text', {}, words))
}

/**
 * slotsView draws one slot for each node needed for a majority. The slots inherit their term color from an ancestor.
 * @param {Tally & {late?: Message}} tally a late vote keeps the color of its own term
 */
export function slotsView(tally) {
  const { yes, needed, late } = tally
  const colourOf = (/** @type {string} */ id) => (late && id === late.from ? termClass(late.term ?? 0) : '')
  return h(
    'span.slots',
    { role: 'img', 'aria-label': `${yes.map(nameOf).join(', ') || 'none'}: ${verdictOf(tally)}` },
    range(0, needed - 1).map(i =>
      h('i', { class: `${classes({ filled: yes[i] })} ${colourOf(yes[i])}` }, nameOf(yes[i] ?? '')),
    ),
  )
}
