// The controls of the time.
/** @import { Picture } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
import { classes, h } from './dom.js'
import { clockOf } from './lanes.js'

const SPEEDS = [0.1, 0.25, 0.5, 1, 2, 4]

/** @param {Player} player */
export function backButton(player) {
  const attributes = { 'data-do': 'back', 'aria-disabled': player.playback.previousStop === undefined }
  return h('button.button', { ...attributes, title: 'Left arrow', onclick: () => player.back() }, '‹ Back')
}

/** @param {Player} player */
export function nextButton(player) {
  const isOver = player.playback.nextStop === undefined
  const attributes = { 'data-do': 'next', 'aria-disabled': isOver, class: classes({ filled: !player.source.run }) }
  return h('button.button', { ...attributes, title: 'Right arrow', onclick: () => player.next() }, 'Next ›')
}

/** @param {Player} player */
function playButton(player) {
  const { isAtRest, playing, virtual } = player.playback
  const attributes = { 'data-do': 'play', class: classes({ filled: player.source.run && !virtual }), title: 'Space' }
  const label = playing ? 'Pause' : '▶ Play'
  return h('button.button', { ...attributes, onclick: () => player.playOrPause() }, isAtRest ? 'Replay' : label)
}

/**
 * detailButton chooses between steps of whole captions and single steps.
 * @param {Player} player
 */
export function detailButton({ playback }) {
  const onclick = () => {
    playback.byCaption = !playback.byCaption
  }
  return h(
    'button.plain',
    { 'data-do': 'detail', onclick },
    playback.byCaption ? 'Show every message' : 'Step by captions',
  )
}

/** @param {Player} player */
function speedMenu({ playback }) {
  /** @param {{target: HTMLSelectElement}} event */
  const onchange = ({ target }) => {
    playback.speed = SPEEDS[target.selectedIndex]
    playback.live = false
  }
  return h(
    'select.button',
    { 'aria-label': 'Speed', onchange },
    SPEEDS.map(speed => h('option', { selected: speed === playback.speed }, `${speed}×`)),
  )
}

/** @param {Player} player */
function liveButton({ playback }) {
  const live = { 'data-do': 'live', title: 'L', onclick: () => playback.goLive() }
  if (playback.virtual) return h('button.button', { ...live, 'aria-disabled': playback.isAtRest }, 'Skip »')
  return h('button.button', { ...live, 'aria-pressed': playback.live }, playback.isBehind ? 'Go live »' : '● Live')
}

/** @param {Player} player */
export function controlsView(player) {
  return h(
    'div.controls',
    {},
    backButton(player),
    playButton(player),
    nextButton(player),
    speedMenu(player),
    player.source.run && liveButton(player),
  )
}

/** @param {Player} player @param {Picture} picture */
export function sliderView(player, picture) {
  const { playback } = player
  const { start, timeline } = playback
  const length = timeline.end - start || 1

  /** @param {{target: HTMLInputElement}} event */
  const oninput = ({ target }) => {
    playback.pause(start + target.valueAsNumber * length)
    player.draw()
  }
  return h(
    'div.slider',
    { style: `--lanes:${timeline.last.nodes.length}` },
    h('div.lanes'),
    h('input', {
      type: 'range',
      min: 0,
      max: 1,
      step: 'any',
      value: (picture.shown - start) / length,
      'aria-label': 'Time',
      'aria-valuetext': clockOf(playback, picture),
      oninput,
    }),
  )
}

/**
 * paceView says whether the picture is the cluster's present or its past.
 * @param {Player} player
 * @param {Picture} picture
 */
export function paceView({ playback, source }, picture) {
  const unseen = !playback.isSlowMotion || playback.recording.cluster.figure
  const pace = !playback.virtual && h('span', { class: classes({ unseen }) }, 'Slow motion')
  if (!source.run) return h('p.pace', {}, pace)
  if (!playback.isBehind) return h('p.pace', {}, pace, h('b', {}, 'Now'))

  const ago = `${Math.ceil((playback.timeline.now - picture.at) / 1000)} s ago`
  return h('p.pace', {}, pace, h('b.past', {}, playback.virtual ? 'Past' : ago))
}
