// Draws a picture, except for its ring. The same picture gives the same elements.
import { $, h, redraw, set, write } from './dom.js'
import { isSentence, positionOf } from './model.js'
import { PROPERTIES } from './safety.js'

/** size is measured only when the window changes, because a measurement makes the browser lay out the page. */
const size = {}

export function measure() {
  size.font = parseFloat(getComputedStyle($('timeline')).fontSize)
  size.lanes = $('lanes').clientWidth
  size.columns = Math.max(4, Math.floor($('details').clientWidth / size.font / 4.6) - 2)
}

/** color is a color for a term, from the palette of Okabe and Ito. The number is always beside it. */
export function color(term) {
  if (!term) return 'var(--t0)'
  return `var(--t${(term - 1) % 5 + 1})`
}

const ROLE_LABELS = { leader: '★ leader', precandidate: 'pre-candidate', dead: '✕ dead' }
export const roleOf = node => ROLE_LABELS[node.role] ?? node.role

// Texts.

const hasTerms = nodes => nodes.some(node => node.term)

export function drawHeader({ nodes, reason, sentence }, title) {
  write($('title'), title)
  write($('leader'), whoLeads(nodes))
  write($('reason'), reason ? `${reason.node}: ${reason.text}` : '')

  const text = sentence?.line.replace(/^#\s*/, '') ?? ''
  write($('sentence'), text)
  set($('sentence'), 'class', /your turn|you decide/i.test(text) ? 'turn' : '')
}

function whoLeads(nodes) {
  const [leader] = nodes.filter(node => node.role === 'leader').sort((a, b) => b.term - a.term)
  if (!leader) return hasTerms(nodes) ? 'There is no leader' : ''
  if (!leader.term) return `${leader.name} is the leader`
  return `${leader.name} is the leader in term ${leader.term}`
}

export function drawSafety({ nodes, violations }) {
  $('safety').hidden = !hasTerms(nodes)
  $('legend').hidden = !hasTerms(nodes)

  redraw('safety', violations, () => Object.entries(PROPERTIES).map(([name, meaning]) => {
    const found = violations.find(v => v.property === name)
    if (!found) return h('li', { title: meaning, 'aria-label': `${name}: holds` }, name)
    return h('li', { class: 'violated', title: meaning, 'aria-label': `${name}: violated` }, `${name}: ${found.text}`)
  }))
}

export function drawAnswers({ commands }) {
  const paragraphs = ({ line, answer }) => [h('p', { class: 'line' }, '> ' + line), h('p', {}, answer)]
  const changed = redraw('answers', commands, () => commands.filter(c => !isSentence(c)).flatMap(paragraphs))
  if (changed) $('answers').scrollTop = $('answers').scrollHeight
}

// Logs.

/** drawLogs shows as many of the last entries as fit. texts has their commands, by position. */
export function drawLogs({ nodes }, texts) {
  const last = Math.max(...nodes.map(node => node.log.at(-1)?.index ?? 0))
  const first = Math.max(1, last - size.columns + 1)

  const rows = nodes.map(({ name, role, log, store, compacted = 0, last_index: end = 0 }) => ({
    name,
    role,
    store,
    earlyEnd: end < first ? end : 0, // of a log that ends before the first column
    snapshot: Math.max(0, compacted - first + 1), // in columns
    log: log.filter(e => e.index >= first).map(e => ({ ...e, text: texts.get(positionOf(e)) ?? '' })),
  }))
  redraw('logs', rows, () => [logTable(rows, first, last)])
}

function logTable(rows, first, last) {
  const indexes = []
  for (let index = first; index <= last; index++) indexes.push(index)

  const headings = indexes.map(index => h('th', { scope: 'col' }, String(index)))
  const table = h('table', {},
    h('thead', {}, h('tr', {}, h('th', {}, last ? 'index' : ''), ...headings)),
    h('tbody', {}, ...rows.map(row => logRow(row, first, indexes))))

  if (last) table.style.width = `min(100%, ${7 + 9 * indexes.length}em)`
  return table
}

function logRow(row, first, indexes) {
  const cells = [h('th', { scope: 'row' }, row.name, h('small', {}, roleOf(row)))]
  if (row.snapshot) {
    const title = `The snapshot replaces the log up to index ${first + row.snapshot - 1}`
    cells.push(h('td', { class: 'snapshot', colspan: row.snapshot, title }, '✓ snapshot'))
  }

  if (row.earlyEnd) {
    cells.push(h('td', { class: 'snapshot', colspan: indexes.length }, `The log ends at ${row.earlyEnd}`))
  } else {
    for (const index of indexes.slice(row.snapshot)) {
      const entry = row.log.find(e => e.index === index)
      cells.push(entry ? entryCell(entry) : h('td'))
    }
  }

  if (row.store) cells.push(h('td', { class: 'store' }, row.store.join(', ') || 'empty'))
  return h('tr', { class: row.role, 'data-log': row.name }, ...cells)
}

function entryCell({ index, term, text, committed }) {
  const attributes = {
    class: committed ? 'entry committed' : 'entry uncommitted',
    'data-index': index,
    title: `${text} (index ${index}, term ${term}${committed ? ', committed' : ''})`,
  }
  const cell = h('td', attributes, h('span', {}, committed ? `t${term} ✓` : `t${term}`), h('b', {}, text))

  cell.style.borderColor = color(term)
  cell.style.background = color(term)
  return cell
}

// The timeline.

/** drawLanes shows a recording up to end: the terms, roles and downtimes of each node, and when commands ended. */
export function drawLanes(recording, { nodes }, end) {
  const left = 2.4 * size.font
  const width = size.lanes - left
  const duration = Math.max(end - recording.start, 1)
  const x = t => Number((left + width * (t - recording.start) / duration).toFixed(1))

  const height = 1.35 * size.font
  const lanes = nodes.flatMap(({ name }, i) => lane(recording.nodes.get(name), end, { x, y: i * height, height }))

  $('timeline').style.setProperty('--lanes', nodes.length)
  $('lanes').replaceChildren(...lanes, ...commandMarks(recording.commands, x, height * nodes.length))
}

/** lane returns the elements for one node. x says where a time is. */
function lane(node, end, { x, y, height }) {
  const baseline = y + height * .75
  const bar = (from, to, attributes) =>
    h('rect', { x: x(from), y: y + 2, width: Math.max(0, x(to) - x(from)), height: height - 4, ...attributes })
  const parts = [h('text', { x: 0, y: baseline }, node.name)]

  for (const { from, to, term, role } of periods(node.steps, end)) {
    parts.push(bar(from, to, { fill: color(term), opacity: role === 'leader' ? 1 : .35 }))

    let label = term ? `t${term}` : ''
    if (role === 'leader') label = '★ ' + label
    const hasRoom = x(to) - x(from) > 3 * size.font
    if (hasRoom) parts.push(h('text', { x: x(from) + 4, y: baseline, class: role }, label))
  }

  node.processes.forEach(({ at, state }, i) => {
    if (state === 'running') return
    const until = node.processes[i + 1]?.at ?? end
    parts.push(bar(at, until, { fill: 'var(--paper)' }), bar(at, until, { class: 'down' }))
  })
  return parts
}

/** commandMarks returns a line across the lanes for each command, with a label below it if there is room. */
function commandMarks(commands, x, bottom) {
  const parts = []
  let free = 0 // where the previous label ends

  for (const { at, line } of commands.filter(c => !isSentence(c))) {
    parts.push(h('line', { class: 'command', x1: x(at), x2: x(at), y1: 0, y2: bottom + 4 }))
    if (x(at) < free) continue

    const label = line.slice(0, 24)
    parts.push(h('text', { x: x(at), y: bottom + size.font * .9 }, label))
    free = x(at) + label.length * size.font * .5 + 8
  }
  return parts
}

/** periods joins steps with the same term and role. */
function periods(steps, end) {
  const all = []
  for (const { at, term, role } of steps) {
    const last = all.at(-1)
    if (last?.term === term && last?.role === role) continue

    if (last) last.to = at
    all.push({ from: at, to: end, term, role })
  }
  return all
}
