// Renders the terminal's screen and prompt.
/** @import { Entry, Terminal } from './terminal.js' */
import { classes, h, isModified } from '../../web/player/page/view/dom.js'
import { lineView, suggestionsView } from '../../web/player/page/view/prompt.js'
import { fromPaste, labOf } from './lines.js'

/** The number of term colors in the player's tokens.css. */
const COLOURS = 8

/** Output of up to this many characters fits on the same line as its command. */
const SHORT = 44

/** @param {Terminal} terminal */
export function terminalView(terminal) {
  const { entries, pending, progress, failure, sceneLine } = terminal
  const current = terminal.waits ? terminal.current : undefined
  const shown = entries.filter(entry => !entry.isSetUp)

  return [
    h(
      'div.screen',
      { tabindex: 0, role: 'group', 'aria-label': 'Commands and output', translate: 'no' },
      setUpView(terminal),
      h(
        'div',
        { role: 'log' },
        shown.map(entry => entryView(terminal, entry, entry === current, sceneLine)),
        progress && h('p.note.soft', {}, `${progress} …`),
        failure && h('p.note.bad', { role: 'alert' }, failure),
      ),
      h('div', {}, [pending.map(line => h('div.pending', {}, commandView(line)))]),
    ),
    h(
      'div.actions',
      {},
      failure
        ? h('div', {}, h('button.button', { 'data-do': 'restart', onclick: () => terminal.begin() }, 'Start again'))
        : promptView(terminal),
      terminal.isBusy && stopView(terminal),
      terminal.book?.linksView(),
    ),
  ]
}

/**
 * setUpView shows an experiment's setup commands, collapsed unless the experiment consists of nothing else.
 * @param {Terminal} terminal
 */
function setUpView(terminal) {
  const entries = terminal.entries.filter(entry => entry.isSetUp)
  if (entries.length === 0) return undefined

  const [first, ...rest] = entries.map(entry => entry.line)
  const { stage, bug } = labOf(first) ?? {}
  const isAll = terminal.pending.length === 0 && entries.length === terminal.entries.length && !terminal.isBusy
  const changes = rest.filter(line => !/^(reset$|get |log|status|trace)/.test(line))
  return h(
    'details.set-up',
    { open: isAll ? '' : undefined },
    h(
      'summary',
      {},
      h(
        'span',
        {},
        `Setup: stage ${stage}`,
        bug && ` with BUG=${bug}`,
        changes.map(line => ` · ${line}`),
      ),
      h('u', {}, entries.length === 1 ? '1 line' : `${entries.length} lines`),
    ),
    entries.map(entry => entryView(terminal, entry, false)),
  )
}

/** @param {string} line */
const commandView = line => h('p', {}, h('span.soft', {}, labOf(line) ? '$ ' : '> '), h('kbd', {}, line))

/** @param {Terminal} terminal @param {Entry} entry @param {boolean} isCurrent @param {object} [sceneLine] */
function entryView(terminal, entry, isCurrent, sceneLine) {
  const output = terminal.isAnswered(entry) ? entry.output : []
  const now = output.findIndex(piece => piece === sceneLine)
  const isPlaying = now >= 0 && terminal.player.playback.nextFrame
  const next = isPlaying ? output.findIndex(({ text }, i) => i > now && /^> .*\n$/.test(text)) : -1
  const pieces = output.map(({ text, isError }, i) => {
    const flags = { bad: isError, good: /^ok\b/.test(text), short: output.length === 1 && isShort(text) }
    const style = classes({ ...flags, ahead: next >= 0 && i >= next })
    return h('samp', { class: style, 'aria-current': i === now ? 'step' : undefined }, outputView(text))
  })
  return h('div.exchange', { 'aria-current': isCurrent ? 'step' : undefined }, commandView(entry.line), pieces)
}

/** @param {string} text */
const isShort = text => text.length <= SHORT && !text.trimEnd().includes('\n')

/**
 * outputView renders a command's output. Ordinary lines wrap but tables don't, and the terms in a grid of logs are
 * colored.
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

  return h('span', {}, name, cells.split(/(\d+|\|)/).map(cellView), remark)
}

/** @param {string} text a term, the bar that marks the commit index, or the text between them */
function cellView(text) {
  if (text === '|') return h('b', {}, text)
  return /^\d/.test(text) ? h('mark', { class: `t${((Number(text) - 1) % COLOURS) + 1}` }, text) : text
}

/** @param {Terminal} terminal */
function stopView(terminal) {
  return h(
    'button.button.stop',
    { 'data-do': 'stop', onclick: () => terminal.stop('You stopped the cluster.') },
    'Stop',
  )
}

/** @param {Terminal} terminal */
function promptView(terminal) {
  /** @param {ClipboardEvent} event */
  const onpaste = event => {
    const lines = fromPaste(event.clipboardData?.getData('text') ?? '')
    if (lines.length < 2) return
    event.preventDefault()
    for (const line of lines) terminal.type(line)
  }

  /** @param {KeyboardEvent & {target: HTMLInputElement}} event */
  const onkeydown = event => {
    const step = { ArrowUp: 1, ArrowDown: -1 }[event.key]
    if (!step || isModified(event)) return
    event.preventDefault()

    const earlier = [...new Set(terminal.typed.toReversed())]
    const shown = earlier.indexOf(event.target.value)
    if (shown < 0) terminal.draft = event.target.value
    event.target.value = [terminal.draft, ...earlier][1 + shown + step] ?? event.target.value
  }

  const run = (/** @type {string} */ line) => terminal.type(line)
  const field = lineView({ run }, { placeholder: 'Type your own', onpaste, onkeydown })
  return h('div.yours', {}, field, !terminal.waits && h('div.offered', {}, suggestionsView(terminal.player)))
}
