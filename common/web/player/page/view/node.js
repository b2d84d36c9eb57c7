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
import { boxOf, styleOf } from './geometry.js'
import { nodeData, signedName, spellRole, termClass } from './parts.js'

/** @param {Canvas} canvas @param {Node} node @param {Place} place */
export function nodeView({ player, picture, small }, node, place) {
  const role = roleOf(node, picture.features)
  const hasTerm = picture.features.includes('log')
  const acts = actorOf(picture.act) === node.name
  const isSelected = player.selection.node === node.name

  const name = signedName(node, picture.nodes)
  const term = small ? `t${node.term}` : `term ${node.term}`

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
      remarks(node, picture, small),
    ),
  ]
}

/**
 * groundView marks the node that acts.
 * @param {Picture} picture
 * @param {Place[]} places
 */
export function groundView({ nodes, act }, places) {
  const place = places[nodes.findIndex(node => node.name === actorOf(act))]
  if (!place) return undefined

  const { x, y, r, words, side } = place
  const box =
    side === 'above'
      ? { x, y: y - words.height / 4, width: words.width, height: 2 * r + words.height / 2 + 16 }
      : {
          x: x + (Math.sign(words.x - x) * (words.width + 4)) / 2,
          y,
          width: 2 * r + words.width + 12,
          height: 2 * r + 6,
        }
  return h('div.ground', { style: styleOf(box) })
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

/** @param {Node} node @param {Picture} picture @param {boolean} small */
function remarks(node, { features, act }, small) {
  if (isDown(node) || !node.traced) return undefined

  const hasJustWon = act.turn?.after.name === node.name && isCampaigning(act.turn.before) && node.role === 'leader'
  if (isCampaigning(node) || hasJustWon) return votesView(node, small)
  if (node.reads.count > 0) return h('span', {}, `holds ${count(node.reads.count, 'read')}`)
  if (!features.includes('elections')) return undefined

  if (node.role === 'leader')
    return (
      node.votes.length > 0 && h('span', {}, `won with ${small ? node.votes.length : count(node.votes.length, 'vote')}`)
    )
  if (node.voted_for)
    return h('span', {}, 'voted for ', h('b', {}, node.voted_for === node.id ? 'itself' : nameOf(node.voted_for)))

  const role = roleOf(node, features)
  if (role === 'joining') return h('span', {}, 'knows no voters') // a founder may count it all the same
  return h('span', {}, role === 'follower' ? 'hasn’t voted' : 'doesn’t count')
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
