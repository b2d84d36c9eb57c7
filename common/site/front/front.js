// Draws the front page's five nodes in a circle and animates them while they're visible.
/** @import { Picture } from './film.js' */
import { isDown } from '../../web/player/page/model/node.js'
import { countVotes, verdictOf } from '../../web/player/page/model/quorum.js'
import { slotsView } from '../../web/player/page/view/cells.js'
import { h, render } from '../../web/player/page/view/dom.js'
import { termClass } from '../../web/player/page/view/parts.js'
import { Film, TOO_MANY } from './film.js'

/** The delay between animation frames, in milliseconds. */
const FRAME = 25

/** The center of each node, as a percentage of the container's size. */
const SEATS = [
  { x: 50, y: 13 },
  { x: 87, y: 41 },
  { x: 73, y: 86 },
  { x: 27, y: 86 },
  { x: 13, y: 41 },
]

const figure = /** @type {HTMLElement} */ (document.querySelector('.front-film'))
const part = (/** @type {string} */ selector) => /** @type {HTMLElement} */ (figure.querySelector(selector))

const film = new Film(JSON.parse(part('script').textContent))
let isPaused = matchMedia('(prefers-reduced-motion: reduce)').matches
let isInView = false
let isTicking = false

/**
 * tick draws a frame and schedules the next, unless the animation is paused, finished or out of view. It also stops in
 * a hidden tab, where the browser suspends animation frames.
 */
function tick(since = performance.now()) {
  const picture = film.picture()
  render(part('.front-circle'), circleView(picture))
  render(part('figcaption p'), captionOf(picture))
  render(part('[data-do=pause]'), isPaused ? 'Play' : 'Pause')
  part('[data-do=again]').ariaDisabled = String(picture.dead === 0)

  if (isTicking || isPaused || !isInView || picture.isOver) return
  isTicking = true

  const onFrame = () => {
    const now = performance.now()
    isTicking = false
    if (!isPaused) film.advance(Math.min(now - since, 10 * FRAME))
    tick(now)
  }
  setTimeout(() => requestAnimationFrame(onFrame), FRAME)
}

/**
 * crash kills the node in a seat. If the animation is paused, it jumps straight to the outcome.
 * @param {number} seat
 */
function crash(seat) {
  film.crash(seat)
  if (isPaused) film.skip()
  tick()
}

/** @param {{x: number, y: number}} point */
const placed = ({ x, y }) => `left:${x}%;top:${y}%`

/** @param {Picture} picture */
function circleView(picture) {
  const { nodes, flights, leader, dead, hitLeader } = picture
  const candidate = nodes.find(node => node.role === 'candidate') ?? (hitLeader ? leader : undefined)
  return [
    h(
      'div',
      { 'aria-hidden': true },
      flights.map(flight => flightView(flight, nodes[flight.from].term)),
      '',
    ),
    nodes.map((node, seat) => nodeView(node, seat, picture)),
    h(
      'div.front-middle',
      { class: termClass(candidate?.term ?? 0) },
      dead === 0 && h('b.front-hint', {}, 'Pick a node to crash'),
      candidate && countVotes(candidate).map(tally => [slotsView(tally), h('p', {}, verdictOf(tally))]),
    ),
  ]
}

/** @param {Picture['nodes'][0]} node @param {number} seat @param {Picture} picture */
function nodeView(node, seat, { mayCrash }) {
  const role = isDown(node) ? 'dead' : node.role
  const sign = { dead: '✕ ', leader: '★ ' }[role] ?? ''
  const left = node.timer ? (100 * node.timer.left) / node.timer.timeout : 0
  const attributes = {
    class: termClass(node.term),
    style: placed(SEATS[seat]),
    'data-role': role,
    'aria-label': `${node.name} ${role}${isDown(node) ? '' : ': crash it'}`,
    'aria-disabled': !mayCrash || isDown(node),
    onclick: () => crash(seat),
  }
  return h(
    'button.front-node',
    attributes,
    h(
      'svg',
      { viewBox: '0 0 100 100' },
      h('circle', { cx: 50, cy: 50, r: 56, pathLength: 100, 'stroke-dasharray': `${left} 100` }),
    ),
    h('b', { 'data-sign': sign }, node.name),
    ' ',
    h('small', {}, role),
  )
}

/** @param {Picture['flights'][0]} flight @param {number} term */
function flightView({ from, to, progress, kind, isVoting, fields }, term) {
  const [a, b] = [SEATS[from], SEATS[to]]
  const margin = 11 / Math.hypot(b.x - a.x, b.y - a.y) // start and end at the nodes' edges, not their centers
  const way = margin + progress * (1 - 2 * margin)
  const style = placed({ x: a.x + way * (b.x - a.x), y: a.y + way * (b.y - a.y) })

  if (!isVoting) return h('i.front-beat', { style, class: termClass(term) })
  const answer = fields?.voteGranted ? '✓ yes' : '✗ no'
  return h('span.front-vote', { style }, kind === 'RequestVote' ? 'vote?' : answer)
}

/** @param {Picture} picture */
function captionOf({ nodes, leader, dead, hitLeader }) {
  const candidate = nodes.find(node => node.role === 'candidate')
  /** @param {string} news @param {string} reason */
  const say = (news, reason, hint = '') => [h('b', {}, news), ` ${reason} `, h('span.front-hint', {}, hint)]

  if (dead === TOO_MANY) return say('Two of five aren’t a majority.', 'The cluster waits until a node returns.')
  if (!leader && candidate) return say(`${candidate.name} times out first.`, 'It asks the others for their votes.')
  if (!leader) return say('The leader has crashed.', 'Without heartbeats, the timers run out.')
  if (hitLeader) return say(`${leader.name} is the new leader,`, 'because a majority voted for it.', 'Crash another.')
  if (dead > 0) return say(`${leader.name} still leads,`, `because ${5 - dead} of 5 are a majority.`, 'Try the leader.')
  return say(`${leader.name} is the leader.`, 'Its heartbeats reset the others’ timers.')
}

part('[data-do=pause]').onclick = () => {
  isPaused = !isPaused
  tick()
}
part('[data-do=again]').onclick = () => {
  film.begin()
  tick()
}
new IntersectionObserver(changes => {
  isInView = changes[changes.length - 1].isIntersecting
  tick()
}).observe(figure)
tick()
