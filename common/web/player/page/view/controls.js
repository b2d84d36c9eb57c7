// The playback controls.
/** @import { Player } from '../player.js' */
import { classes, h } from './dom.js'

/** A line with more frames than this gets a counter without dots. */
const MAX_DOTS = 12

/** @param {Player} player */
export function controlsView(player) {
  const { playback, compact, isPlain } = player
  const toggleWhy = () => {
    player.showsWhy = !player.showsWhy
    player.selection = {}
  }

  return h(
    'div.controls',
    {},
    button('back', playback.canGoBack, () => player.back(), '‹ Back'),
    !compact && button('again', Boolean(playback.frame), () => playback.again(), 'Again'),
    h(
      'div.asides',
      {},
      !isPlain && toggle('why', player.showsWhy, toggleWhy, 'Why?'),
      !isPlain && toggle('every', playback.everyMessage, () => playback.toggleEveryMessage(), 'Every message'),
      player.extras(),
    ),
    nextButton(player),
  )
}

/** @param {string} name @param {boolean} isEnabled @param {() => void} onclick @param {string} label */
function button(name, isEnabled, onclick, label) {
  return h('button.button', { 'data-do': name, 'aria-disabled': !isEnabled, onclick }, label)
}

/** @param {string} name @param {boolean} isOn @param {() => void} onclick @param {string} label */
function toggle(name, isOn, onclick, label) {
  return h('button.plain', { 'data-do': name, 'aria-pressed': isOn, onclick }, label)
}

/** @param {Player} player */
function nextButton(player) {
  const { nextFrame, waits, follows } = player.playback
  const offer = nextFrame ? undefined : player.onward()
  const isEnabled = Boolean(nextFrame ?? offer) || (!waits && !follows)

  const attributes = { 'data-do': 'next', 'aria-disabled': !isEnabled, class: classes({ filled: !follows }) }
  return h(
    'button.button',
    { ...attributes, onclick: () => player.next() },
    h('span', {}, offer?.label ?? 'Next'),
    ' ›',
  )
}

/**
 * counterView shows the frame's command, and its position among the frames of that command or of its scene.
 * @param {Player} player
 */
export function counterView({ recording, playback: { frame, frames } }) {
  if (!frame) return h('p.counter', {}, '')

  const isInScene = (/** @type {typeof frame} */ { line }) => line.comment !== undefined
  const own = frames.filter(other => (isInScene(frame) ? isInScene(other) : other.line === frame.line))
  const number = own.indexOf(frame) + 1
  // A scene's commands can overlap, and then they share a line. One that is merely scheduled hasn't had any effect yet.
  const latest = recording.commands.findLast(
    ({ line, done, shown }) => !done && !line.startsWith('after ') && frame.line.start < shown && shown < frame.end,
  )
  return h(
    'p.counter',
    {},
    h('kbd', { translate: 'no' }, latest?.line ?? frame.line.text),
    own.length <= MAX_DOTS && own.map((_, i) => h('i', { class: classes({ on: i < number }) })),
    h('span', {}, `${number} of ${own.length}`),
  )
}
