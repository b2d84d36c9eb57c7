// The controls of the time.
/** @import { Picture } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
import { isEventful } from '../model/playback.js'
import { seconds } from '../model/words.js'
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
  const isOver = player.playback.nextStop === undefined && !player.source.simulate
  const attributes = { 'data-do': 'next', 'aria-disabled': isOver, class: classes({ filled: !player.source.run }) }
  return h('button.button', { ...attributes, title: 'Right arrow', onclick: () => player.next() }, 'Next ›')
}

/** @param {Player} player */
function playButton(player) {
  const attributes = { 'data-do': 'play', class: classes({ filled: player.source.run }), title: 'Space' }
  return h(
    'button.button',
    { ...attributes, onclick: () => player.playOrPause() },
    player.playback.playing ? 'Pause' : '▶ Play',
  )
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
export function controlsView(player) {
  const { playback } = player
  const live = { 'data-do': 'live', 'aria-pressed': playback.live, title: 'L', onclick: () => playback.goLive() }

  return h(
    'div.controls',
    {},
    backButton(player),
    playButton(player),
    nextButton(player),
    speedMenu(player),
    player.canGoLive && h('button.button', live, playback.live && !playback.isBehind ? '● Live' : 'Go live »'),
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
 * paceView says when the playback isn't as fast as the cluster.
 * @param {Player} player
 * @param {Picture} picture
 */
export function paceView({ playback, recording, source }, picture) {
  if (!playback.playing && source.simulate) return pauseView(recording, picture)
  if (!playback.playing || recording.cluster.figure) return undefined

  if (isEventful(picture)) {
    const lag = `${Math.ceil((playback.timeline.now - picture.at) / 1000)} s behind the cluster`
    return h('p.pace', {}, h('b', {}, 'Slow motion'), playback.live && h('span', {}, lag))
  }
  return playback.live && playback.isBehind && h('p.pace', {}, h('b', {}, 'Catching up »'))
}

/** A simulation is idle if its last step is this long ago. */
const IDLE = 500

/**
 * pauseView says that a simulation stands still, and what it's waiting for.
 * @param {Player['recording']} recording
 * @param {Picture} picture
 */
function pauseView(recording, { at, shown }) {
  const [line] = recording.waiting(shown)
  if (line) return h('p.pace.waits', { role: 'status' }, h('b', {}, `${line} waits.`), ' Press Play or Next.')

  const lastStep = recording.timeline.frames.findLast(frame => frame.isStop && frame.shown <= shown)
  const idle = at - (lastStep?.at ?? 0)
  return h('p.pace', {}, h('b', {}, 'Paused'), idle > IDLE && `Nothing new for ${seconds(idle)}`)
}
