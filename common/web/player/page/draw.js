// Draws a picture. The same picture gives the same elements. All text gets in as text, never as markup.
import { properties } from './safety.js'

export const $ = id => document.getElementById(id)
const CENTER = { x: 300, y: 270 }

/** h creates an element. In a list of children, strings become text. */
export function h(name, attributes = {}, ...children) {
  const svg = /^(g|svg|circle|rect|line|path|text|title)$/.test(name)
  const element = svg ? document.createElementNS('http://www.w3.org/2000/svg', name) : document.createElement(name)
  for (const [key, value] of Object.entries(attributes)) if (value !== undefined && value !== false) element.setAttribute(key, value)
  element.append(...children)
  return element
}

/** set and write change an attribute and the text of an element. What stays the same costs the browser nothing. */
export function set(element, name, value) { if (element.getAttribute(name) !== `${value}`) element.setAttribute(name, value) }
export function write(element, text) { if (element.textContent !== text) element.textContent = text }

/** size is measured only when the window changes, because a measurement makes the browser lay out the page. */
const size = {}
export function measure() {
  size.font = parseFloat(getComputedStyle($('timeline')).fontSize)
  size.lanes = $('lanes').clientWidth
  size.columns = Math.max(4, Math.floor($('details').clientWidth / size.font / 4.6) - 2)
}

const drawn = new Map()

/** redraw replaces the children of an element, and returns true, unless what they show is the same as before. */
export function redraw(id, shown, build) {
  const key = JSON.stringify(shown)
  if (drawn.get(id) === key) return false
  drawn.set(id, key)
  const focused = $(id).contains(document.activeElement) && $(id) !== document.activeElement
  $(id).replaceChildren(...build())
  if (focused) $(id).querySelector('button')?.focus()
  return true
}

/** color is a color for a term, from the palette of Okabe and Ito. The number is always beside it. */
export const color = term => `var(--t${term ? (term - 1) % 5 + 1 : 0})`

const marks = { leader: '★ leader', precandidate: 'pre-candidate', dead: '✕ dead', paused: 'paused' }
const roleOf = node => marks[node.role] ?? node.role

/** places returns where the nodes stand, and the client in their middle. */
function places(nodes) {
  const at = { client: { ...CENTER, r: 26 } }, r = Math.min(52, 380 / nodes.length)
  nodes.forEach(({ name }, i) => {
    const angle = 2 * Math.PI * i / nodes.length - Math.PI / 2
    at[name] = { x: CENTER.x + (nodes.length > 1) * 208 * Math.cos(angle), y: CENTER.y + (nodes.length > 1 ? 205 * Math.sin(angle) : -150), r }
  })
  return at
}

/** way returns the line from one node to another. It runs a little to the right, beside the way back. */
function way(from, to, gap = 9) {
  const dx = to.x - from.x, dy = to.y - from.y, d = Math.hypot(dx, dy), ux = dx / d, uy = dy / d, side = 8
  return {
    x1: Math.round(from.x + ux * (from.r + gap) - uy * side), y1: Math.round(from.y + uy * (from.r + gap) + ux * side),
    x2: Math.round(to.x - ux * (to.r + gap) - uy * side), y2: Math.round(to.y - uy * (to.r + gap) + ux * side),
  }
}

export function drawRing({ nodes, messages, faults }, { selected, t, stay, still }) {
  const at = places(nodes), names = nodes.map(node => node.name)
  redraw('nodes', names, () => nodes.map(({ name }) => {
    const { x, y, r } = at[name]
    return h('g', { 'data-node': name, tabindex: 0, role: 'button', transform: `translate(${x} ${y})` }, h('circle', { class: 'focus', r: r + 16 }),
      h('circle', { class: 'contact', r: r + 9 }), h('circle', { class: 'body', r }),
      h('text', { class: 'name', y: -19 }, name), h('text', { class: 'role', y: 3 }), h('text', { class: 'term', y: 23 }))
  }))
  nodes.forEach((node, i) => {
    const g = $('nodes').children[i], term = node.term ? 'term ' + node.term : ''
    set(g, 'class', ['node', node.role, node.contact && 'contact', node.name === selected && 'selected'].filter(Boolean).join(' '))
    set(g, 'aria-label', [node.name, node.role, term, node.term && `committed up to ${node.commit_index}`].filter(Boolean).join(', '))
    set(g, 'aria-pressed', node.name === selected)
    set(g.querySelector('.body'), 'stroke', color(node.term))
    write(g.querySelector('.role'), roleOf(node))
    write(g.querySelector('.term'), term)
  })
  redraw('links', [names, faults, selected], () => [
    ...[...names, 'client'].flatMap(from => [...names, 'client'].filter(to => to !== from).map(to => drawLink(from, to, way(at[from], at[to]), faults, selected))),
    h('circle', { cx: CENTER.x, cy: CENTER.y, r: 30, fill: 'var(--panel)' }), h('text', { x: CENTER.x, y: CENTER.y }, 'client'),
  ])
  drawMessages(messages.filter(m => at[m.from] && at[m.to]), at, { t, stay, still })
}

const travelling = new Map() // elements of messages

/** drawMessages moves the elements of messages that were there before, because new ones cost the browser much more. */
function drawMessages(messages, at, time) {
  const shown = new Set(messages), all = $('messages')
  for (const [m, g] of travelling) if (!shown.has(m)) g.remove(), travelling.delete(m)
  messages.forEach((m, i) => {
    if (!travelling.has(m)) travelling.set(m, drawMessage(m))
    const g = travelling.get(m)
    if (all.children[i] !== g) all.insertBefore(g, all.children[i])
    move(g, m, way(at[m.from], at[m.to], 24), time)
  })
}

function drawLink(from, to, line, faults, selected) {
  const name = `${from}>${to}`, own = faults.filter(fault => fault.startsWith(name + ' ')).map(fault => fault.slice(name.length + 1))
  const classes = ['link', ...own.map(fault => fault.split(' ')[0]), own.length && 'faulty', /client/.test(name) && 'client', name === selected && 'selected'].filter(Boolean).join(' ')
  const label = own.map(fault => fault.replace('cut', '✕').replace('stall', 'stalled').replace('delay ', '+')).join(' ')
  return h('g', { class: classes, 'data-link': name, role: 'img', 'aria-label': own.length ? `${from} to ${to}: ${own.join(', ')}` : undefined, 'aria-hidden': !own.length },
    h('line', { ...line, class: 'way' }), h('line', { ...line, class: 'hit' }),
    h('text', { x: line.x1 + (line.x2 - line.x1) * .3, y: line.y1 + (line.y2 - line.y1) * .3 }, label))
}

const signs = { append_value: 'append', appended: 'stored', request_vote: 'vote?', voted: 'yes', snapshot: 'snap', installed: 'stored', timeout_now: 'go', response: 'ok' }

function drawMessage(m) {
  const sign = m.lost ? '✕' : m.refused ? 'no' : m.type === 'append' ? '+' + m.entries : m.type === 'heartbeat' ? '' : signs[m.type] ?? m.type ?? ''
  const width = 12 + 8 * sign.length, small = m.type === 'heartbeat' || !sign, height = small ? 9 : 20
  return h('g', { class: m.lost ? 'lost' : m.type },
    m.lost ? '' : h('rect', { x: small ? -4.5 : -width / 2, y: -height / 2, width: small ? 9 : width, height, rx: /vote/.test(m.type) ? 2 : height / 2, fill: color(m.term), stroke: '#111', 'stroke-width': small ? .5 : 1 }),
    h('text', {}, sign))
}

/** move shows a message on its way, and then at the end of it, paler and paler. */
function move(g, m, { x1, y1, x2, y2 }, { t, stay, still }) {
  const end = m.lost ? .5 : 1, part = still ? .75 : end * Math.min(1, (t - m.sent) / Math.max(m.at - m.sent, 1e-6))
  set(g, 'transform', `translate(${(x1 + (x2 - x1) * part).toFixed(1)} ${(y1 + (y2 - y1) * part).toFixed(1)})`)
  set(g, 'opacity', t <= m.at || still ? 1 : Math.max(0, 1 - (t - m.at) / stay).toFixed(1))
}

export function drawLogs({ nodes }, texts) {
  const last = Math.max(...nodes.map(node => node.log.at(-1)?.index ?? 0)), first = Math.max(1, last - size.columns + 1)
  const rows = nodes.map(({ name, role, log, store, compacted = 0, last_index: end = 0 }) =>
    ({ name, role, store, end: end < first ? end : 0, snapshot: Math.max(0, compacted - first + 1), log: log.filter(e => e.index >= first).map(e => ({ ...e, text: texts.get(e.index + '@' + e.term) ?? '' })) }))
  redraw('logs', rows, () => {
    const indexes = Array.from({ length: last && last - first + 1 }, (_, i) => first + i)
    const entry = (row, index) => {
      const e = row.log.find(e => e.index === index)
      if (!e) return h('td')
      const cell = h('td', { class: 'entry ' + (e.committed ? 'committed' : 'uncommitted'), 'data-index': index, title: `${e.text} (index ${index}, term ${e.term}${e.committed ? ', committed' : ''})` },
        h('span', {}, `t${e.term}${e.committed ? ' ✓' : ''}`), h('b', {}, e.text))
      cell.style.background = cell.style.borderColor = color(e.term)
      return cell
    }
    const table = h('table', {}, h('thead', {}, h('tr', {}, h('th', {}, last ? 'index' : ''), ...indexes.map(index => h('th', { scope: 'col' }, '' + index)))),
      h('tbody', {}, ...rows.map(row => h('tr', { class: row.role, 'data-log': row.name }, h('th', { scope: 'row' }, row.name, h('small', {}, roleOf(row))),
        ...(row.snapshot ? [h('td', { class: 'snapshot', colspan: row.snapshot, title: `The snapshot replaces the log up to index ${first + row.snapshot - 1}` }, '✓ snapshot')] : []),
        ...(row.end ? [h('td', { class: 'snapshot', colspan: indexes.length }, `The log ends at ${row.end}`)] : []),
        ...indexes.slice(row.end ? indexes.length : row.snapshot).map(index => entry(row, index)), ...(row.store ? [h('td', { class: 'store' }, row.store.join(', ') || 'empty')] : [])))))
    if (last) table.style.width = `min(100%, ${7 + 9 * indexes.length}em)`
    return [table]
  })
}

export function drawSafety({ violations }) {
  redraw('safety', violations, () => properties.map(([name, meaning], i) => {
    const violation = violations.find(v => v.property === i)
    return h('li', { class: violation && 'violated', title: meaning, 'aria-label': `${name}: ${violation ? 'violated' : 'holds'}` }, violation ? `${name}: ${violation.text}` : name)
  }))
}

export function drawAnswers({ commands }) {
  const changed = redraw('answers', commands, () => commands.filter(({ line }) => !line.startsWith('#'))
    .flatMap(({ line, answer }) => [h('p', { class: 'line' }, '> ' + line), h('p', {}, answer)]))
  if (changed) $('answers').scrollTop = $('answers').scrollHeight
}

/** drawLanes shows the whole recording: the term, the leader and the downtime of each node, and when commands ended. */
export function drawLanes(recording, { nodes }, end) {
  const { font } = size, left = 2.4 * font, row = 1.35 * font
  const width = size.lanes - left, start = recording.start, x = t => +(left + width * (t - start) / Math.max(end - start, 1)).toFixed(1)
  $('timeline').style.setProperty('--lanes', nodes.length)
  const lanes = nodes.flatMap(({ name }, i) => {
    const node = recording.nodes.get(name), y = i * row, parts = [h('text', { x: 0, y: y + row * .75 }, name)]
    const bar = (from, to, attributes) => parts.push(h('rect', { x: x(from), y: y + 2, width: Math.max(0, x(to) - x(from)), height: row - 4, ...attributes }))
    for (const { from, to, term, role } of periods(node.steps, end)) {
      bar(from, to, { fill: color(term), opacity: role === 'leader' ? 1 : .35 })
      if (x(to) - x(from) > 3 * font) parts.push(h('text', { x: x(from) + 4, y: y + row * .75, class: role }, (role === 'leader' ? '★ ' : '') + (term ? 't' + term : '')))
    }
    node.processes.forEach(({ at, state }, j) => {
      if (state !== 'running') bar(at, node.processes[j + 1]?.at ?? end, { fill: 'var(--paper)' }), bar(at, node.processes[j + 1]?.at ?? end, { class: 'down' })
    })
    return parts
  })
  let free = 0
  const commands = recording.commands.filter(({ line }) => !line.startsWith('#')).flatMap(({ at, line }) => {
    const parts = [h('line', { class: 'command', x1: x(at), x2: x(at), y1: 0, y2: row * nodes.length + 4 })]
    if (x(at) >= free) parts.push(h('text', { x: x(at), y: row * nodes.length + font * .9 }, line.slice(0, 24))), free = x(at) + Math.min(24, line.length) * font * .5 + 8
    return parts
  })
  $('lanes').replaceChildren(...lanes, ...commands)
}

/** periods joins steps with the same term and role. */
function periods(steps, end) {
  const all = []
  for (const { at, term, role } of steps) {
    const last = all.at(-1)
    if (last?.term === term && last.role === role) continue
    if (last) last.to = at
    all.push({ from: at, to: end, term, role })
  }
  return all
}
