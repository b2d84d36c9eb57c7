// The command prompt: the input field, the output of earlier commands, and buttons for suggested commands.
/** @import { Command } from '../model/events.js' */
/** @import { View } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
import { suggestions } from '../model/suggestions.js'
import { classes, h, once } from './dom.js'

const SHOWN_ANSWERS = 50

/** @param {Player} player @param {string} [subject] */
export function suggestionsView(player, subject) {
  // Commands always run against the cluster's current state, even if an earlier moment is shown.
  const { cluster, timeline } = player.recording
  return suggestions(cluster, timeline.last, subject).map(line =>
    h('button.button.command', { 'data-line': line, translate: 'no', onclick: once(() => player.run(line)) }, line),
  )
}

/** @param {Player} player @param {View} view */
export function promptView(player, view) {
  if (player.source.virtual) return undefined

  // Show a live cluster's output immediately, without waiting for the playback to catch up.
  const commands = player.recording.commands.filter(command => player.source.run || command.shown <= view.shown)
  if (!player.source.run && player.recording.commands.length === 0) return undefined

  return h(
    'div.commands',
    {},
    h('div.prompt', {}, player.source.run && lineView(player), answersView(commands)),
    player.source.run && h('div.offers', {}, suggestionsView(player)),
  )
}

/**
 * lineView draws the command input. It has no autocomplete list, because in WebKit the list swallows the first Enter.
 * @param {{run: (line: string) => unknown}} cluster
 * @param {import('./dom.js').Attributes} more extra attributes for the input field
 */
export function lineView(cluster, more = {}) {
  /** @param {SubmitEvent & {target: HTMLFormElement}} event */
  const onsubmit = event => {
    event.preventDefault()
    const line = event.target.line.value.trim()
    if (line) cluster.run(line)
    event.target.reset()
  }

  return h(
    'form',
    { onsubmit },
    h('b', {}, '>'),
    h('input', {
      type: 'text',
      name: 'line',
      placeholder: 'a command, or help',
      'aria-label': 'Command',
      autocomplete: 'off',
      autocapitalize: 'off',
      autocorrect: 'off',
      spellcheck: false,
      enterkeyhint: 'go',
      ...more,
    }),
  )
}

/**
 * answersView shows the latest command's output and can be expanded to show the history.
 * @param {Command[]} commands
 */
function answersView(commands) {
  const last = commands.at(-1)
  const answers = commands.filter(command => command.done).slice(-SHOWN_ANSWERS)

  return h(
    'details.answers',
    { translate: 'no' },
    h(
      'summary',
      { 'aria-live': 'polite' },
      h('span', {}, last ? [`${last.line}: `, h('b', {}, last.done ? last.answer : '…')] : 'answers'),
    ),
    h(
      'div.popup.card',
      { role: 'log', 'aria-label': 'Commands and answers', tabindex: 0 },
      h('div', {}, answers.map(answerView)),
    ),
  )
}

/** @param {Command} command */
function answerView({ line, answer }) {
  const isTable = answer?.includes('\n')
  return h('pre.answer', {}, h('b', {}, `> ${line}`), h('span', { class: classes({ table: isTable }) }, answer))
}
