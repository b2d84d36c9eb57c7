// Lines below the logs, about what the grid alone doesn't explain.
/** @import { Node } from '../model/node.js' */
import { nameOf } from '../model/events.js'
import { areApart, describeGroups, groupsOf } from '../model/groups.js'
import { labelOf } from '../model/messages.js'
import { leaderOf } from '../model/node.js'
import { heldBack } from '../model/quorum.js'
import { entries } from '../model/words.js'
import { h } from './dom.js'

/** @param {Node[]} nodes */
export function noteView(nodes) {
  const leader = leaderOf(nodes)
  const note = leader && (snapshotNote(leader) ?? heldBackNote(leader) ?? retryNote(leader))
  return note && h('p.note', {}, note)
}

/** @param {Node} leader */
function snapshotNote(leader) {
  const progress = leader.progress.find(p => p.snapshot_size)
  if (!progress) return undefined

  const { node, snapshot_offset: offset = 0, snapshot_size: size } = progress
  return [
    h('b', {}, `Snapshot for ${nameOf(node)} `),
    h('progress', { max: size, value: offset }),
    ` ${offset} of ${size} bytes acknowledged`,
  ]
}

/** @param {Node} leader */
function heldBackNote(leader) {
  const held = heldBack(leader)
  if (held.length === 0) return undefined

  return [
    h('b.held.bad', {}, `On a majority: ${entries(held[0].index, held[held.length - 1].index)}.`),
    ` ${leader.name} may not commit yet: it counts copies only of entries created in term ${leader.term}.`,
  ]
}

/** @param {Node} leader */
function retryNote({ retries, applied_index: index }) {
  if (!retries.includes(index)) return undefined
  return [h('b', {}, `↻ Entry ${index} is a retry.`), ' Its session had the response, so the store didn’t change.']
}

/**
 * networkView tells in words what a ring would show: cut links, and the latest messages that are on their way.
 * @param {import('../model/recording.js').Picture} picture
 */
export function networkView({ nodes, faults, flights, shown }) {
  const groups = groupsOf({ nodes, faults })
  const cuts = faults.filter(({ kind, from, to }) => kind === 'cut' && !areApart(groups, nameOf(from), nameOf(to)))
  const links = cuts.flatMap(({ from, to }) => {
    const mutual = cuts.some(cut => cut.from === to && cut.to === from)
    if (!mutual) return `from ${nameOf(from)} to ${nameOf(to)}`
    return from < to ? `between ${nameOf(from)} and ${nameOf(to)}` : []
  })

  const flying = flights.filter(flight => !flight.quiet && flight.end > shown)
  const messages = flying.map(({ message: m }) => `${nameOf(m.from)} → ${nameOf(m.to)} “${labelOf(m)}”`)

  return h(
    'p.note',
    {},
    groups.length > 0 && [h('b.bad', {}, 'Partition: '), describeGroups(groups), '. '],
    links.length > 0 && [h('b.bad', {}, 'Cut: '), links.join(', '), '. '],
    messages.length > 0 && [h('b', {}, 'On the way: '), messages.slice(-3).join(', '), messages.length > 3 && ', …'],
  )
}
