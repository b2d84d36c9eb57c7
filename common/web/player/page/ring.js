// Draws the nodes in a ring, with their links and the messages on them.
import { $, h, redraw, set, write } from './dom.js'
import { color, roleOf } from './draw.js'

const CENTER = { x: 300, y: 270 }

/** drawRing draws a picture of time t. Messages stay for a while, and with still they don't move. */
export function drawRing({ nodes, messages, faults }, { selected, t, stay, still }) {
  const names = nodes.map(node => node.name)
  const at = places(names)

  redraw('nodes', names, () => names.map(name => newNode(name, at[name])))
  nodes.forEach((node, i) => updateNode($('nodes').children[i], node, node.name === selected))

  redraw('links', [names, faults, selected], () => [
    ...newLinks([...names, 'client'], at, faults, selected),
    h('circle', { cx: CENTER.x, cy: CENTER.y, r: 30, fill: 'var(--panel)' }),
    h('text', { x: CENTER.x, y: CENTER.y }, 'client'),
  ])

  drawMessages(messages.filter(m => at[m.from] && at[m.to]), at, { t, stay, still })
}

/** places returns where the nodes stand, and the client in their middle. */
function places(names) {
  const at = { client: { ...CENTER, r: 26 } }
  const r = Math.min(52, 380 / names.length)
  if (names.length === 1) {
    at[names[0]] = { x: CENTER.x, y: CENTER.y - 150, r }
    return at
  }

  names.forEach((name, i) => {
    const angle = 2 * Math.PI * i / names.length - Math.PI / 2
    at[name] = { x: CENTER.x + 208 * Math.cos(angle), y: CENTER.y + 205 * Math.sin(angle), r }
  })
  return at
}

/** way returns the line from one node to another. It runs a little to the right, beside the way back. */
function way(from, to, gap) {
  const side = 8
  const length = Math.hypot(to.x - from.x, to.y - from.y)
  const dx = (to.x - from.x) / length
  const dy = (to.y - from.y) / length

  return {
    x1: Math.round(from.x + dx * (from.r + gap) - dy * side),
    y1: Math.round(from.y + dy * (from.r + gap) + dx * side),
    x2: Math.round(to.x - dx * (to.r + gap) - dy * side),
    y2: Math.round(to.y - dy * (to.r + gap) + dx * side),
  }
}

/** along returns the point after a part of a line, from 0 to 1. */
function along({ x1, y1, x2, y2 }, part) {
  return { x: x1 + (x2 - x1) * part, y: y1 + (y2 - y1) * part }
}

// Nodes.

function newNode(name, { x, y, r }) {
  return h('g', { 'data-node': name, tabindex: 0, role: 'button', transform: `translate(${x} ${y})` },
    h('circle', { class: 'focus', r: r + 16 }),
    h('circle', { class: 'contact', r: r + 9 }),
    h('circle', { class: 'body', r }),
    h('text', { class: 'name', y: -19 }, name),
    h('text', { class: 'role', y: 3 }),
    h('text', { class: 'term', y: 23 }))
}

function updateNode(g, node, isSelected) {
  const classes = ['node', node.role]
  if (node.contact) classes.push('contact')
  if (isSelected) classes.push('selected')
  set(g, 'class', classes.join(' '))

  let label = `${node.name}, ${node.role}`
  if (node.term) label += `, term ${node.term}, committed up to ${node.commit_index}`
  set(g, 'aria-label', label)
  set(g, 'aria-pressed', isSelected)

  set(g.querySelector('.body'), 'stroke', color(node.term))
  write(g.querySelector('.role'), roleOf(node))
  write(g.querySelector('.term'), node.term ? `term ${node.term}` : '')
}

// Links.

function newLinks(ends, at, faults, selected) {
  const links = []
  for (const from of ends) {
    for (const to of ends) {
      if (from !== to) links.push(newLink(from, to, way(at[from], at[to], 9), faults, selected))
    }
  }
  return links
}

function newLink(from, to, line, allFaults, selected) {
  const name = `${from}>${to}`
  const faults = allFaults.filter(fault => fault.startsWith(name + ' ')).map(fault => fault.slice(name.length + 1))
  const faulty = faults.length > 0

  const classes = ['link', ...faults.map(fault => fault.split(' ')[0])]
  if (faulty) classes.push('faulty')
  if (from === 'client' || to === 'client') classes.push('client')
  if (name === selected) classes.push('selected')

  const attributes = { class: classes.join(' '), 'data-link': name, role: 'img', 'aria-hidden': !faulty }
  if (faulty) attributes['aria-label'] = `${from} to ${to}: ${faults.join(', ')}`

  const label = faults.join(' ').replace('cut', '✕').replace('stall', 'stalled').replace('delay ', '+')
  return h('g', attributes,
    h('line', { ...line, class: 'way' }),
    h('line', { ...line, class: 'hit' }),
    h('text', along(line, .3), label))
}

// Messages.

const travelling = new Map() // the element of each message

/** drawMessages moves the elements of messages that were there before, because new ones cost the browser much more. */
function drawMessages(messages, at, time) {
  const shown = new Set(messages)
  for (const [m, g] of travelling) {
    if (shown.has(m)) continue
    g.remove()
    travelling.delete(m)
  }

  const all = $('messages')
  messages.forEach((m, i) => {
    if (!travelling.has(m)) travelling.set(m, newMessage(m))

    const g = travelling.get(m)
    if (all.children[i] !== g) all.insertBefore(g, all.children[i])
    move(g, m, way(at[m.from], at[m.to], 24), time)
  })
}

const SIGNS = {
  append_value: 'append',
  appended: 'stored',
  heartbeat: '',
  request_vote: 'vote?',
  voted: 'yes',
  snapshot: 'snap',
  installed: 'stored',
  timeout_now: 'go',
  response: 'ok',
}

function signOf({ type = '', refused, entries }) {
  if (refused) return 'no'
  if (type === 'append') return `+${entries}`
  return SIGNS[type] ?? type
}

function newMessage(m) {
  if (m.lost) return h('g', { class: 'lost' }, h('text', {}, '✕'))

  const sign = signOf(m)
  const isDot = sign === ''
  const width = isDot ? 9 : 12 + 8 * sign.length
  const height = isDot ? 9 : 20

  const shape = h('rect', {
    x: -width / 2,
    y: -height / 2,
    width,
    height,
    rx: /vote/.test(m.type) ? 2 : height / 2,
    fill: color(m.term),
    stroke: '#111',
    'stroke-width': isDot ? .5 : 1,
  })
  return h('g', { class: m.type }, shape, h('text', {}, sign))
}

/** move shows a message on its way, and then at the end of it, paler and paler. A lost one gets only halfway. */
function move(g, m, line, { t, stay, still }) {
  const duration = Math.max(m.at - m.sent, 1e-6)
  let part = Math.min(1, (t - m.sent) / duration)
  if (m.lost) part /= 2
  if (still) part = .75

  const { x, y } = along(line, part)
  set(g, 'transform', `translate(${x.toFixed(1)} ${y.toFixed(1)})`)

  const fades = t > m.at && !still
  set(g, 'opacity', fades ? Math.max(0, 1 - (t - m.at) / stay).toFixed(1) : 1)
}
