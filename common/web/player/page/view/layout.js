// Lays out the caption, the rows and the controls. The player fills in .cluster and .diagram, which depend on size.
/** @import { Caption } from '../model/claims.js' */
/** @import { View } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
import { controlsView, counterView } from './controls.js'
import { classes, h } from './dom.js'
import { inspectorView } from './inspector.js'
import { promptView } from './prompt.js'
import { safetyView, violationsView } from './safety.js'
import { whyView } from './why.js'

/** A plain view leaves out a caption's detail if it uses these words. */
const ADVANCED = /\b(term|log|entry|entries)\b/

/** @param {Player} player @param {View} view */
export function fullView(player, view) {
  const { source, recording, notice, isPlain } = player
  return [
    h(
      'header',
      {},
      !source.virtual && h('h1', {}, recording.title),
      counterView(player),
      h('b.notice.bad', { role: 'status' }, notice),
      !isPlain && safetyView(view),
    ),
    commentView(player),
    captionView(player, view),
    h(
      'div.stage',
      { style: `--lanes:${recording.timeline.last.nodes.length}` },
      h('div.cluster'),
      !isPlain && h('div.below', {}, violationsView(view), h('div.diagram')),
      detailsView(player, view),
    ),
    h('footer', {}, controlsView(player), promptView(player, view)),
  ]
}

/**
 * figureView lays out a compact figure. It reserves room for the final violations so that its height doesn't change.
 * @param {Player} player
 * @param {View} view
 */
export function figureView(player, view) {
  const { title, timeline } = player.recording
  const last = player.recording.view(timeline.end)
  return [
    h('header', {}, h('h2', {}, title), counterView(player)),
    commentView(player),
    captionView(player, view),
    h('div.cluster'),
    h('div.stack', {}, violationsView(view), h('div', { 'aria-hidden': true }, violationsView(last))),
    h('footer', {}, controlsView(player)),
    detailsView(player, view),
  ]
}

/** @param {Player} player @param {View} view */
const detailsView = (player, view) => inspectorView(player, view) ?? (player.showsWhy && whyView(player))

/**
 * commentView shows the scene's comment on the current command. It lays out the others invisibly, to reserve room.
 * @param {Player} player
 */
function commentView({ recording, playback }) {
  const all = new Set(recording.lines.flatMap(line => line.comment || []))
  const current = recording.lines.findLast(line => line.start <= playback.position)?.comment
  return h(
    'div.comment.stack',
    {},
    [...all].map(comment => h('p', { 'aria-hidden': comment === current ? undefined : true }, comment)),
  )
}

/**
 * captionView also lays out all of a figure's captions invisibly, so that the rows below never move.
 * @param {Player} player
 * @param {View} view
 */
function captionView({ recording, isPlain, compact }, view) {
  const { caption } = view
  const scripted = recording
    .frames()
    .flatMap(frame => ((compact || frame.line.captions.size > 0) && frame.caption) || [])

  return h(
    'div.caption.stack',
    {},
    h(
      'div',
      { 'aria-live': 'polite', 'aria-atomic': true },
      wordsView(isPlain && ADVANCED.test(caption.detail) ? { ...caption, detail: '' } : caption),
    ),
    scripted.map(caption => h('div', { 'aria-hidden': true }, wordsView(caption))),
  )
}

/** @param {Caption} caption */
const wordsView = ({ headline, detail, isBad }) => [
  h('p.headline', { class: classes({ bad: isBad }) }, headline),
  h('p.detail', {}, detail),
]
