// The terminal's screen, and below it the way on: the next line, or the prompt.
/** @import { Entry, Terminal } from './terminal.js' */
import { classes, h } from '../../web/player/page/view/dom.js'
import { offersView } from '../../web/player/page/view/prompt.js'
import { fromPaste, labOf } from './lines.js'

/** As in the player's tokens.css. */
const COLOURS = 8

const SHOWN_PENDING = 50

/** @param {Terminal} terminal */
export function terminalView(terminal) {
  const { entries, pending, progress, failure } = terminal
  return [
    h(
      'div.screen',
      { tabindex: 0, role: 'group', 'aria-label': 'Commands and answers' },
      h(
        'div.past',
        { role: 'log' },
        entries.map(entryView),
        progress && h('p.soft', {}, `${progress} …`),
        failure && h('p.bad', { role: 'alert' }, failure),
      ),
      h('div.pending', {}, [pending.slice(0, SHOWN_PENDING).map(commandView)]),
    ),
    h('div.actions', {}, actionsView(terminal), terminal.isBusy && stopView(terminal)),
  ]
}

/** @param {string} line */
const commandView = line => h('p', {}, h('span.soft', {}, labOf(line) ? '$ ' : '> '), h('kbd', {}, line))

/** @param {Entry} entry */
function entryView({ line, output }) {
  const pieces = output.map(({ text, isError }) => h('samp', { class: classes({ bad: isError }) }, outputView(text)))
  return h('div.exchange', {}, commandView(line), pieces)
}

/**
 * outputView keeps the lines of a table whole, and gives each term in the table of logs its colour. Other lines wrap.
 * @param {string} text
 */
export function outputView(text) {
  const [, table, rest] = text.match(/^((?:index|node) {2}.*\n(?:n\d+ .*\n)+)([^]*)$/) ?? []
  if (!table) return text.split(/^/m).map(line => h('span.line', {}, line))
  return [h('span.table', {}, table.startsWith('index') ? table.split(/^/m).map(logView) : table), rest]
}

/** @param {string} row */
function logView(row) {
  const [, name, cells, remark] = row.match(/^(n\d+)([\d .|]*)(.*)$/s) ?? []
  if (!name) return row

  return [name, cells.split(/(\d+|\|)/).map(cellView), remark]
}

/** @param {string} text a term, the bar that ends the committed entries, or what is between them */
function cellView(text) {
  if (text === '|') return h('b', {}, text)
  return /^\d/.test(text) ? h('mark', { class: `t${((Number(text) - 1) % COLOURS) + 1}` }, text) : text
}

/** @param {Terminal} terminal */
function actionsView(terminal) {
  const { pending, failure } = terminal
  if (failure) return h('div.again', {}, h('button.button.filled', { onclick: () => terminal.begin() }, 'Start again'))
  if (pending.length === 0) return promptView(terminal)

  return h(
    'div.steps',
    {},
    h(
      'button.button.filled',
      { 'data-do': 'line', onclick: () => terminal.next() },
      '▶ Next line:',
      h('kbd', {}, pending[0]),
    ),
    pending.length > 1 && h('button.button', { 'data-do': 'all', onclick: () => terminal.all() }, 'Run all'),
  )
}

/** @param {Terminal} terminal */
function stopView(terminal) {
  return h('button.button.stop', { 'data-do': 'stop', onclick: () => terminal.stop('You have stopped it.') }, 'Stop')
}

/** @param {Terminal} terminal */
function promptView(terminal) {
  /** @param {SubmitEvent & {target: HTMLFormElement}} event */
  const onsubmit = event => {
    event.preventDefault()
    const line = event.target.line.value.trim()
    event.target.reset()
    if (line) terminal.type(line)
  }

  /** @param {ClipboardEvent} event */
  const onpaste = event => {
    const lines = fromPaste(event.clipboardData?.getData('text') ?? '')
    if (lines.length < 2) return
    event.preventDefault()
    terminal.paste(lines)
  }

  /** @param {KeyboardEvent & {target: HTMLInputElement}} event */
  const onkeydown = event => {
    if (event.key !== 'ArrowUp') return
    event.preventDefault()
    const earlier = [...new Set(terminal.typed.toReversed())]
    event.target.value = earlier[earlier.indexOf(event.target.value) + 1] ?? event.target.value
  }

  const sleep = 'sleep 1s'
  return h(
    'div.yours',
    {},
    h(
      'form',
      { onsubmit },
      h('span.soft', {}, '>'),
      h('input', {
        type: 'text',
        name: 'line',
        placeholder: 'Your turn, or help',
        'aria-label': 'Command',
        autocomplete: 'off',
        autocapitalize: 'off',
        autocorrect: 'off',
        spellcheck: false,
        enterkeyhint: 'go',
        onpaste,
        onkeydown,
      }),
    ),
    h(
      'div.offered',
      {},
      offersView(terminal.player),
      h('button.button.command', { title: 'Let time pass', onclick: () => terminal.type(sleep) }, sleep),
    ),
  )
}
