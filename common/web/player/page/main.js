// The page: what time it shows, and what the visitor does.
import { Recording } from './model.js'
import { connect, simulate, send, simulated } from './lab.js'
import { $, drawAnswers, drawLanes, drawLogs, drawRing, drawSafety, h, measure, redraw, set, write } from './draw.js'

const stored = JSON.parse($('recording').textContent)
const still = matchMedia('(prefers-reduced-motion: reduce)')
let recording = new Recording(), now = 0, live = !stored && !simulated, playing = true, speed = 1, selected = '', connected = !stored
let reading = 0 // how long the time stands still, so that a sentence can be read

// The time that is shown.

/** advance lets the time pass. Live, it lags as much as messages take, so that they can be seen on their way. */
function advance(passed) {
  if (!live) return play(passed)
  const delay = Math.max(...recording.messages.slice(-100).map(m => m.at - m.sent), 0)
  const behind = recording.end - Math.min(130 + delay, 1500) - now
  if (Math.abs(behind) > 2000) now += behind
  else now += passed + (behind - passed) * .1 // events don't come evenly
  now = Math.max(recording.start, Math.min(now, recording.end))
}

/** play lets the time of a recording pass, but stops for each sentence in it. */
function play(passed) {
  passed = Math.min(passed, 500) // nobody saw the rest: the tab was hidden, or the machine busy
  if (reading > 0) return reading -= passed
  let next = now + passed * speed
  if (simulated) receive(simulate(next))
  next = Math.max(recording.start, Math.min(next, recording.end))
  const sentence = recording.commands.find(({ at, line }) => at > now && at <= next && line.startsWith('#'))
  if (sentence) reading = 800 + 40 * sentence.line.length
  now = sentence?.at ?? next
}

function stop(time) {
  live = playing = false
  reading = 0
  if (time !== undefined) now = time
  draw()
}

function follow() {
  live = connected
  playing = true
  if (!connected) now = recording.start
  speed = +($('speed').value = connected ? 1 : speed)
}

function step(direction) {
  const { moments } = recording
  stop(direction > 0 ? moments.find(t => t > now) : moments.findLast(t => t < now))
}

let frameTime = performance.now(), nextFrame = 0
function frame(time) {
  const passed = time - frameTime
  frameTime = time
  if (playing && recording.nodes.size) advance(passed), draw()
  if (playing && !live && recording.nodes.size && now === recording.end) stop()
  nextFrame = Math.max(nextFrame + (still.matches ? 250 : 33), time) // 30 frames a second leave the cluster more of the machine
  setTimeout(requestAnimationFrame, nextFrame - performance.now() - 8, frame)
}

// Drawing.

measure()
addEventListener('resize', () => { measure(); if (!playing) draw() })

let seen = 0 // the timeline ends at the latest time that was shown
let lanesDrawn = 0
function draw() {
  const stay = 350 * speed, picture = recording.at(now, stay), { nodes, reason, sentence } = picture
  drawRing(picture, { selected, t: now, stay, still: still.matches })
  drawLogs(picture, recording.texts)
  drawSafety(picture)
  drawAnswers(picture)
  drawActions(nodes)
  write($('title'), recording.cluster.title)
  const leader = nodes.filter(node => node.role === 'leader').sort((a, b) => b.term - a.term)[0]
  write($('leader'), !leader ? nodes.some(node => node.term) ? 'There is no leader' : '' : `${leader.name} is the leader` + (leader.term ? ` in term ${leader.term}` : ''))
  write($('sentence'), sentence?.line.replace(/^#\s*/, '') ?? '')
  set($('sentence'), 'class', /your turn|you decide/i.test($('sentence').textContent) ? 'turn' : '')
  write($('reason'), reason ? `${reason.node}: ${reason.text}` : '')
  write($('play'), playing ? 'Pause' : 'Play')
  set($('live'), 'aria-pressed', live)
  $('safety').hidden = $('legend').hidden = !nodes.some(node => node.term)
  seen = Math.max(seen, now)
  if (performance.now() - lanesDrawn < 200 && playing) return
  lanesDrawn = performance.now()
  drawLanes(recording, picture, seen)
  write($('clock'), `${((now - recording.start) / 1000).toFixed(speed < .1 ? 5 : 2)} s`)
  $('time').value = (now - recording.start) / (seen - recording.start || 1)
  $('time').setAttribute('aria-valuetext', $('clock').textContent)
}

/** drawActions offers lines for what is selected. A button shows the line that it runs. */
function drawActions(nodes) {
  if (!connected) return
  const node = nodes.find(node => node.name === selected), [from, to] = selected.split('>'), all = nodes.map(node => node.name)
  const next = 'n' + (1 + Math.max(...[...recording.nodes.keys()].map(name => +name.slice(1) || 0)))
  let lines = ['put x 1', 'get x', recording.cluster.commands.includes('isolate') ? 'kill leader' : 'kill n1', 'restart all', 'heal', `add ${next}`]
  if (to) lines = [`cut ${selected}`, `cut ${from} ${to}`, `slow ${selected} 500ms`, `stall ${selected}`, `heal ${from} ${to}`]
  if (node) lines = { dead: ['restart', 'wipe'], paused: ['resume', 'kill'] }[node.state] ?? ['kill', 'pause', 'isolate', 'lead', 'transfer', 'snapshot', 'remove']
  if (node) lines = [...lines.map(name => `${name} ${selected}`), ...(node.state === 'dead' && recording.cluster.commands.includes('replace') ? [`replace ${selected} ${next}`] : []), 'heal']
  lines = lines.filter(line => recording.cluster.commands.includes(line.split(' ')[0]))
  const links = node ? [...all, 'client'].filter(name => name !== selected).flatMap(name => [`${selected}>${name}`, `${name}>${selected}`]) : []
  redraw('actions', [selected, lines, links], () => [
    h('p', {}, selected ? `${to ? 'The link' : 'Node'} ${selected}:` : 'Select a node or a link, or draw a loop around nodes to cut them off.'),
    ...lines.map(line => h('button', { 'data-line': line }, line)),
    ...(links.length ? [h('select', { 'aria-label': 'Select a link' }, h('option', {}, 'link…'), ...links.map(link => h('option', {}, link)))] : []),
  ])
}

// Commands.

async function run(line) {
  try {
    if (simulated) {
      now = Math.floor(now * 1000) / 1000 // as exact as times in a recording
      send(line, now)
      recording = new Recording()
      receive(simulate(now))
      playing = true
      seen = now
      reading = 0
    } else {
      follow()
      await send(line)
    }
  } catch (error) {
    recording.add({ at: recording.end, command: { line, answer: String(error.message) } })
  }
}

function select(name) {
  selected = selected === name ? '' : name
  draw()
  if (selected) $('actions').querySelector('button')?.focus({ preventScroll: true })
}

$('actions').onclick = ({ target }) => target.dataset.line && run(target.dataset.line)
$('actions').onchange = ({ target }) => select(target.value)
$('prompt').onsubmit = event => {
  event.preventDefault()
  if ($('line').value.trim()) run($('line').value)
  $('line').value = ''
}

// The ring: a click selects, and a loop around some nodes cuts them off from the others.

const ring = $('ring')
let loop = []
const point = event => new DOMPoint(event.clientX, event.clientY).matrixTransform(ring.getScreenCTM().inverse())
const drawLoop = () => $('loop').setAttribute('d', loop.length > 3 ? 'M' + loop.map(p => `${p.x.toFixed()} ${p.y.toFixed()}`).join('L') : '')

ring.onpointerdown = event => { loop = connected ? [point(event)] : [] }
ring.onpointermove = event => {
  if (!loop.length || !event.buttons) return
  loop.push(point(event))
  drawLoop()
}
ring.onpointerup = () => {
  const inside = [...$('nodes').children].filter(g => contains(loop, g.transform.baseVal[0].matrix)).map(g => g.dataset.node)
  if (inside.length && inside.length < $('nodes').children.length) run(inside.length > 1 ? `partition ${inside.join()}` : `isolate ${inside}`)
  loop = []
  drawLoop()
}
ring.onclick = ({ target }) => {
  const { node, link } = target.closest('[data-node], [data-link]')?.dataset ?? {}
  if (node || link) select(node ?? link)
}
ring.onkeydown = event => {
  if (event.key !== 'Enter' && event.key !== ' ') return
  event.preventDefault()
  event.stopPropagation()
  select(event.target.dataset.node)
}

/** contains reports whether a point is inside a loop: a ray from it crosses the loop an odd number of times. */
function contains(loop, { e: x, f: y }) {
  return loop.length > 8 && loop.filter((a, i) => {
    const b = loop[(i + 1) % loop.length]
    return a.y > y !== b.y > y && x < a.x + (b.x - a.x) * (y - a.y) / (b.y - a.y)
  }).length % 2 === 1
}

// Time.

$('back').onclick = () => step(-1)
$('forward').onclick = () => step(1)
$('live').onclick = follow
$('play').onclick = () => {
  if (playing) return stop()
  playing = true
  if (!connected && now >= recording.end) now = recording.start
}
$('time').oninput = ({ target }) => stop(recording.start + target.value * (seen - recording.start))
$('speed').onchange = ({ target }) => {
  speed = +target.value
  live &&= speed === 1
}
addEventListener('keydown', event => {
  if (event.target.matches('input, select, button') || event.ctrlKey || event.metaKey || event.altKey) return
  const action = { ' ': $('play').onclick, ArrowLeft: () => step(-1), ArrowRight: () => step(1), l: follow }[event.key]
  if (action) event.preventDefault(), action()
})

// Events.

function receive(events) {
  for (const event of events) recording.add(event)
  const { title, commands: names = [] } = recording.cluster
  document.title = title || 'Raft'
  redraw('names', names, () => names.map(name => h('option', { value: name })))
}

if (stored) {
  receive(stored)
  now = recording.end
  playing = false
  if (recording.end - recording.start < 100 * recording.moments.length) speed = $('speed').value = .1
  for (const id of ['prompt', 'actions']) $(id).hidden = true
  $('live').hidden = true
  draw()
} else {
  if (simulated) speed = $('speed').value = .1
  $('live').hidden = simulated
  connect(receive, error => {
    connected = live = false
    $('prompt').hidden = $('actions').hidden = $('live').hidden = true
    $('title').after(h('strong', {}, error ? `The simulation can’t start: ${error.message}` : 'The cluster has stopped.'))
  })
}
requestAnimationFrame(frame)
