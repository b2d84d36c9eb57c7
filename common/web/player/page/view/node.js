// One node of the ring: its disc, its timer, and the words beside it.
/** @import { Node } from '../model/node.js' */
/** @import { Tally } from '../model/quorum.js' */
/** @import { Picture } from '../model/recording.js' */
/** @import { Canvas } from './cluster.js' */
/** @import { Place } from './geometry.js' */
import { nameOf } from '../model/events.js'
import { actorOf } from '../model/explain.js'
import { range } from '../model/lists.js'
import { isCampaigning, isDown, roleOf } from '../model/node.js'
import { countVotes } from '../model/quorum.js'
import { count } from '../model/words.js'
import { classes, h } from './dom.js'
import { around, boxOf, filledPart, styleOf } from './geometry.js'
import { nodeData, signedName, spellRole, termClass, textWidth } from './parts.js'

/** @param {Canvas} canvas @param {Node} node @param {Place} place */
export function nodeView({ player, picture, small }, node, place) {
  const role = roleOf(node, picture.features)
  const hasTerm = picture.features.includes('log')
  const acts = actorOf(picture.act) === node.name
  const isSelected = player.selection.node === node.name

  const name = signedName(node, picture.nodes)
  const term = small ? `t${node.term}` : `term ${node.term}`
  const remark = remarkOn(node, picture, small)

  const attributes = {
    ...nodeData(node, role),
    class: `${role} ${termClass(node.term)}`,
    style: styleOf(boxOf(place)),
    'aria-label': hasTerm ? `${name} ${term}, ${role}` : `${name}, ${role}`, // it begins with what one sees
    'aria-pressed': isSelected,
    onclick: () => player.select(isSelected ? {} : { node: node.name }),
  }

  return [
    h(
      'button.node',
      attributes,
      timerView(picture.timers.get(node.name)),
      h('span.disc', {}, h('b', {}, name), hasTerm && [' ', h('small', {}, term)]),
    ),
    h(
      'div.words',
      { class: `${place.side} ${termClass(node.term)} ${classes({ acts })}`, style: styleOf(place.words) },
      h('b', {}, spellRole(node, picture)),
      showsVotes(node, picture) ? votesView(node, small) : remark && h('span', {}, remark),
    ),
  ]
}

/**
 * takenBy returns the boxes that a node and its words cover. Messages may have the rest.
 * @param {Node} node
 * @param {Place} place
 * @param {Picture} picture
 * @param {boolean} small
 */
export function takenBy(node, place, picture, small) {
  if (showsVotes(node, picture)) return [boxOf(place), place.words]

  const lines = [spellRole(node, picture), remarkOn(node, picture, small)].filter(line => line !== undefined)
  const width = Math.max(...lines.map(line => textWidth(line, small ? 'bold 12px' : 'bold 13px')))
  return [boxOf(place), filledPart(place, { width, height: lines.length * (small ? 13 : 18) })]
}

/**
 * groundView marks the node that acts.
 * @param {Canvas} canvas
 * @param {Place[]} places
 */
export function groundView({ picture, small }, places) {
  const i = picture.nodes.findIndex(node => node.name === actorOf(picture.act))
  if (i < 0) return undefined

  const boxes = takenBy(picture.nodes[i], places[i], picture, small)
  return h('div.ground', { style: styleOf(around(boxes, small ? 3 : 6)) })
}

/** @param {{left: number, timeout: number}} [timer] */
function timerView(timer) {
  if (!timer) return undefined

  const circle = { cx: 50, cy: 50, r: 47, pathLength: 100 }
  const left = Math.round((100 * timer.left) / timer.timeout)
  return h(
    'svg.timer',
    { viewBox: '0 0 100 100', 'data-left': left },
    h('circle', circle),
    h('circle.left', { ...circle, 'stroke-dasharray': `${left} 100` }),
  )
}

/** @param {Node} node @param {Picture} picture */
function showsVotes(node, { act: { turn } }) {
  const hasJustWon = turn?.after.name === node.name && isCampaigning(turn.before) && node.role === 'leader'
  return node.traced && (isCampaigning(node) || hasJustWon)
}

/** @param {Node} node @param {Picture} picture @param {boolean} small */
function remarkOn(node, { features }, small) {
  if (isDown(node) || !node.traced) return undefined
  if (node.reads.count > 0) return `holds ${count(node.reads.count, 'read')}`
  if (!features.includes('elections')) return undefined

  if (node.role === 'leader') {
    const votes = node.votes.length
    return votes > 0 ? `won with ${small ? votes : count(votes, 'vote')}` : undefined
  }
  if (node.voted_for) return `voted for ${node.voted_for === node.id ? 'itself' : nameOf(node.voted_for)}`

  const role = roleOf(node, features)
  if (role === 'joining') return 'knows no voters' // a founder may count it all the same
  return role === 'follower' ? 'hasn’t voted' : 'doesn’t count'
}

/** @param {Node} node @param {boolean} small */
function votesView(node, small) {
  const tallies = countVotes(node)
  if (node.joint) {
    const parts = tallies.map(({ name, yes, needed }) => `${small ? '' : name} ${yes.length}/${needed}`)
    return small ? h('span', {}, parts.join(' and')) : parts.map(part => h('span', {}, part))
  }

  const noun = node.role === 'precandidate' ? 'pre-vote' : 'vote'
  return tallies.map(tally => [
    slots(tally, node.role === 'precandidate'),
    !small &&
      h(
        'span',
        {},
        h('b', {}, count(tally.yes.length, noun)),
        tally.reached ? ', a majority' : `, needs ${tally.needed}`,
      ),
  ])
}

/**
 * slots has one for each vote that is needed.
 * @param {Tally} tally
 * @param {boolean} tentative
 */
function slots({ yes, needed }, tentative) {
  return h(
    'span.tally',
    { class: classes({ tentative }) },
    range(0, needed - 1).map(i => h('i', { class: classes({ filled: yes[i] }) }, nameOf(yes[i] ?? ''))),
  )
}
