// The nodes in a ring, with their links and the messages on them.
/** @import { Picture } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
/** @import { Size } from './dom.js' */
/** @import { Disc } from './geometry.js' */
import { groupsOf, seat } from '../model/groups.js'
import { pushBounded } from '../model/lists.js'
import { classes, h } from './dom.js'
import { flightsView } from './flights.js'
import { arrange, encloses, pathOf, Room, styleOf } from './geometry.js'
import { linksView } from './links.js'
import { groundView, nodeView, takenBy } from './node.js'
import { partitionView } from './partition.js'

/**
 * @typedef {object} Canvas
 * @property {Player} player
 * @property {Picture} picture
 * @property {Map<string, Disc>} discs in their order around the ring, and then the client
 * @property {string[][]} groups of a partition
 * @property {Room} room
 * @property {boolean} small
 */

const MAX_LOOP = 2000 // points

/** @param {Player} player @param {Picture} picture @param {Size} size */
export function clusterView(player, picture, size) {
  const { places, client, small } = arrange(picture.nodes.length, size)
  const withClient = showsClient(player, picture)

  const groups = groupsOf(picture)
  const names = picture.nodes.map(node => node.name)
  const seats = seat(names, groups)
  const placeOfNode = names.map(name => places[seats.indexOf(name)])

  /** @type {Map<string, Disc>} */
  const discs = new Map(seats.map((name, i) => [name, places[i]]))
  const taken = picture.nodes.flatMap((node, i) => takenBy(node, placeOfNode[i], picture, small))
  const room = new Room(taken, { x: size.width / 2, y: size.height / 2 })
  const clientBox = { ...client, width: 46, height: 22 }
  if (withClient) {
    discs.set('client', client)
    room.taken.push(clientBox)
  }

  const canvas = { player, picture, discs, groups, room, small }
  const partition = partitionView(canvas)
  const flights = flightsView(canvas)
  const links = linksView(canvas)

  return h(
    'div.ring',
    { class: classes({ small }), ...(player.source.run && loopHandlers(canvas)) },
    groundView(canvas, placeOfNode),
    partition.ground,
    h(
      'svg',
      {},
      h(
        'g',
        {},
        flights.map(flight => flight.arrow),
      ),
      h('g', {}, links),
      h('path.loop', { d: pathOf(player.loop) }),
    ),
    partition.label,
    withClient && h('div.client', { style: styleOf(clientBox) }, 'client'),
    picture.nodes.map((node, i) => nodeView(canvas, node, placeOfNode[i])),
    flights.map(flight => flight.label),
  )
}

/**
 * showsClient leaves the middle to the nodes' messages, while the client has no part.
 * @param {Player} player
 * @param {Picture} picture
 */
function showsClient({ selection }, { features, flights, faults }) {
  if (!features.includes('log') || selection.link?.includes('client')) return true
  return [...flights.map(flight => flight.message), ...faults].some(({ from, to }) => [from, to].includes('client'))
}

/**
 * loopHandlers let the reader draw a loop around some nodes, to cut them off.
 * @param {Canvas} canvas
 */
function loopHandlers({ player, picture, discs }) {
  return {
    /** @param {PointerEvent & {currentTarget: Element}} event */
    onpointermove({ buttons, clientX, clientY, currentTarget }) {
      const { left, top } = currentTarget.getBoundingClientRect()
      if (buttons) pushBounded(player.loop, { x: clientX - left, y: clientY - top }, MAX_LOOP)
      else player.loop = []
    },

    onpointerup() {
      const { loop } = player
      player.loop = []
      if (loop.length <= 8) return // that was a click

      const inside = [...discs]
        .filter(([name, disc]) => name !== 'client' && encloses(loop, disc))
        .map(([name]) => name)
      if (inside.length === 0 || inside.length === picture.nodes.length) return
      player.run(`${inside.length === 1 ? 'isolate' : 'partition'} ${inside.join(',')}`)
    },
  }
}

/**
 * clusterLegend explains the marks that are in the picture.
 * @param {Picture} picture
 */
export function clusterLegend({ timers }) {
  const hasTimers = [...timers.values()].some(Boolean)
  return h(
    'p.legend',
    {},
    hasTimers && h('span', {}, h('i.arc'), 'Election timer. When it runs out, the node tries to get elected.'),
  )
}
