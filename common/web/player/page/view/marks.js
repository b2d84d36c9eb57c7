// Marks in the logs: the leader's view of a follower, and where two logs were found to differ.
/** @import { Node, Repair } from '../model/node.js' */
/** @import { Picture } from '../model/recording.js' */
/** @import { Grid } from './logs.js' */
import { fieldsOf, nameOf } from '../model/events.js'
import { isRejection } from '../model/messages.js'
import { entryAt, progressOf } from '../model/node.js'
import { h } from './dom.js'

/**
 * conflictsOf returns the entries that a rejection is about, while they differ.
 * @param {Picture} picture
 * @param {Node} [leader]
 */
export function conflictsOf({ nodes, flights }, leader) {
  if (!leader) return []

  const underWay = flights
    .map(flight => flight.message)
    .filter(m => m.kind === 'AppendEntriesReply' && isRejection(m))
    .map(m => ({ node: m.from, rejected: fieldsOf(m).index }))

  return [...underWay, ...leader.repairs].flatMap(({ node, rejected: index }) => {
    const follower = nodes.find(other => other.name === nameOf(node))
    if (!follower || entryAt(follower, index)?.term === entryAt(leader, index)?.term) return []
    return [follower, leader].map(({ name }) => ({ name, index }))
  })
}

/** @param {Grid} grid @param {Node} node */
export function progressView(grid, node) {
  const { leader, span } = grid
  const progress = leader && progressOf(leader, node.id)
  if (!progress || node === leader) return undefined

  const { match_index: match, next_index: next } = progress
  if (next < grid.first) return h('span.mark.early', { style: span(0, grid.last) }, `● match ${match} ▲ next ${next}`)

  const repair = leader.repairs.find(repair => repair.node === node.id)
  const place = match < grid.first ? { class: 'before', style: span(0, grid.last) } : { style: span(match) }
  return [
    h('span.mark.match', place, h('span', {}, `match ${match} ●`)),
    repair ? repairView(grid, repair) : h('span.mark.next', { style: span(next) }, h('span', {}, `▲ next ${next}`)),
  ]
}

/** @param {Grid} grid @param {Repair} repair */
function repairView({ span }, { next, was }) {
  const hasRoom = was - next >= 3
  return [
    h(
      'span.mark.moved',
      { style: `${span(next, was)};--span:${was - next + 1}` },
      h('span', {}, hasRoom ? `▲ next ${next}` : '▲', h('i')),
    ),
    h('span.mark.next', { style: span(was) }, h('span', {}, hasRoom ? `△ was ${was}` : `△ next ${next}, was ${was}`)),
  ]
}
