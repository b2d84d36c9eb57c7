// Marks in the logs: the leader's view of a follower, and where two logs were found to differ.
/** @import { Node, Repair } from '../model/node.js' */
/** @import { Picture } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
/** @import { Grid } from './logs.js' */
import { fieldsOf, nameOf } from '../model/events.js'
import { actorOf } from '../model/explain.js'
import { isRejection } from '../model/messages.js'
import { entryAt, leaderOf, progressOf } from '../model/node.js'
import { h } from './dom.js'

/**
 * markingLeader returns the leader whose view the marks show. There may be several.
 * @param {Player} player
 * @param {Picture} picture
 */
export function markingLeader({ selection }, { nodes, act }) {
  const leading = (/** @type {string | undefined} */ name) => nodes.find(n => n.name === name && n.role === 'leader')
  return leading(selection.node) ?? leading(actorOf(act)) ?? leaderOf(nodes)
}

/**
 * markedNodes returns the followers whose matchIndex and nextIndex matter now: from a rejection to the reply that ends
 * the repair. The reader asks for all of them by selecting the leader, and a story by naming them in a caption.
 * @param {Player} player
 * @param {Picture} picture
 */
export function markedNodes(player, picture) {
  const leader = markingLeader(player, picture)
  if (!leader) return []

  const followers = picture.nodes.filter(node => node !== leader && progressOf(leader, node.id))
  const ends = player.recording.timeline.captionEnds()
  const areNamed = ends.some(({ caption }) => /matchIndex|nextIndex/.test(caption?.text ?? ''))
  if (areNamed || player.selection.node === leader.name) return followers

  const repairs = [...leader.repairs, ...(picture.act.turn?.before.repairs ?? [])]
  const names = [...repairs.map(repair => nameOf(repair.node)), ...conflictsOf(picture, leader).map(c => c.name)]
  return followers.filter(node => names.includes(node.name))
}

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
  if (!progress) return undefined

  const { match_index: match, next_index: next } = progress
  /** @param {string} text */
  const atLeftEdge = text => h('span.mark.before', { style: span(0, grid.last) }, h('span', {}, text))
  if (next < grid.first) return atLeftEdge(`● match ${match} ▲ next ${next}`)

  const repair = leader.repairs.find(repair => repair.node === node.id)
  return [
    match < grid.first
      ? atLeftEdge(`● ${match}`)
      : h('span.mark.match', { style: span(match) }, h('span', {}, `match ${match} ●`)),
    repair ? repairView(grid, repair) : h('span.mark.next', { style: span(next) }, h('span', {}, `▲ next ${next}`)),
  ]
}

/** @param {Grid} grid @param {Repair} repair */
function repairView({ span, columns }, { next, was }) {
  const hasRoom = (was - next) * columns.cell >= 70
  return [
    h('span.mark.moved', { style: span(next, was - 1) }, h('span', {}, hasRoom ? `▲ next ${next}` : '▲', h('i'))),
    h('span.mark.next', { style: span(was) }, h('span', {}, `△ was ${was}`)),
  ]
}
