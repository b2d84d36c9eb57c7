// The page: what time it shows, and what the visitor does. Times are in milliseconds.
import { drawActions } from './actions.js'
import { $, h, redraw, set, write } from './dom.js'
import { drawAnswers, drawHeader, drawLanes, drawLogs, drawSafety, measure } from './draw.js'
import { connect, send, simulate, simulated } from './lab.js'
import { isSentence, Recording } from './model.js'
import { drawRing } from './ring.js'

const stored = JSON.parse($('recording').textContent) // null, unless the events are in the file
const still = matchMedia('(prefers-reduced-motion: reduce)')

let recording = new Recording()
let connected = !stored // there is a cluster that runs commands
let selected = '' // a node or a link

let now = 0 // the time that is shown
let seen = 0 // the latest time that was shown, where the timeline ends
let live = !stored && !simulated // the time follows a real cluster
let playing = true
let speed = 1
let reading = 0 // how long the time stands still, so that a sentence can be read

// The time that is shown.

const withinRecording = t => Math.max(recording.start, Math.min(t, recording.end))

/** keepUp follows a real cluster. It lags as much as messages take, so that they can be seen on their way. */
function keepUp(passed) {
  const delay = Math.max(0, ...recording.messages.slice(-100).map(m => m.at - m.sent))
  const lag = Math.min(130 + delay, 1500)
  const behind = recording.end - lag - now

  if (Math.abs(behind) > 2000) {
    now += behind
  } else {
    now += passed + (behind - passed) * .1 // events don't come evenly
  }
  now = withinRecording(now)
}

/** play lets the time of a recording pass, but stops for each sentence in it. */
function play(passed) {
  passed = Math.min(passed, 500) // the visitor didn't see the rest: the tab was hidden, or the machine busy
  if (reading > 0) {
    reading -= passed
    return
  }

  let next = now + passed * speed
  if (simulated) receive(simulate(next))
  next = withinRecording(next)

  const sentence = recording.commands.filter(isSentence).find(({ at }) => now < at && at <= next)
  if (sentence) {
    next = sentence.at
    reading = 800 + 40 * sentence.line.length
  }
  now = next
}

function stop(time = now) {
  live = false
  playing = false
  reading = 0
  now = time
  draw()
}

const stepBack = () => stop(recording.moments.findLast(t => t < now))
const stepForward = () => stop(recording.moments.find(t => t > now))

function playOrPause() {
  if (playing) {
    stop()
    return
  }

  playing = true
  if (!connected && now >= recording.end) now = recording.start
}

/** follow goes to the present of the cluster. Without one, it plays the recording from its start. */
function follow() {
  live = connected
  playing = true
  if (connected) {
    setSpeed(1)
  } else {
    now = recording.start
  }
}

function setSpeed(value) {
  speed = value
  $('speed').value = value
  if (speed !== 1) live = false
}

function advance(passed) {
  if (live) {
    keepUp(passed)
  } else {
    play(passed)
  }

  draw()
  if (!live && now === recording.end) stop()
}

let lastFrame = performance.now()
let nextFrame = 0

function frame(time) {
  if (playing && recording.nodes.size > 0) advance(time - lastFrame)
  lastFrame = time

  const pause = still.matches ? 250 : 33 // 30 frames a second leave the cluster more of the machine
  nextFrame = Math.max(nextFrame + pause, time)
  setTimeout(requestAnimationFrame, nextFrame - performance.now() - 8, frame)
}

// Drawing.

let timelineDrawn = 0

function draw() {
  const stay = 350 * speed
  const picture = recording.at(now, stay)
  seen = Math.max(seen, now)

  drawHeader(picture, recording.cluster.title)
  drawRing(picture, { selected, t: now, stay, still: still.matches })
  drawLogs(picture, recording.texts)
  drawSafety(picture)
  drawAnswers(picture)
  if (connected) drawActions(recording, picture, selected)

  write($('play'), playing ? 'Pause' : 'Play')
  set($('live'), 'aria-pressed', live)
  if (!playing || performance.now() - timelineDrawn >= 200) drawTimeline(picture)
}

function drawTimeline(picture) {
  timelineDrawn = performance.now()
  drawLanes(recording, picture, seen)

  const elapsed = now - recording.start
  const length = seen - recording.start
  $('time').value = length > 0 ? elapsed / length : 0

  const clock = (elapsed / 1000).toFixed(speed < .1 ? 5 : 2) + ' s'
  write($('clock'), clock)
  set($('time'), 'aria-valuetext', clock)
}

addEventListener('resize', () => {
  measure()
  if (!playing) draw()
})

// Commands.

async function run(line) {
  try {
    if (simulated) {
      changePast(line)
    } else {
      follow()
      await send(line)
    }
  } catch (error) {
    recording.add({ at: recording.end, command: { line, answer: String(error.message) } })
  }
}

/** changePast runs a line in the simulation at the time that is shown, and forgets what came after it. */
function changePast(line) {
  now = Math.floor(now * 1000) / 1000 // as exact as times in a recording
  send(line, now)

  recording = new Recording()
  receive(simulate(now))

  seen = now
  playing = true
  reading = 0
}

function select(name) {
  selected = selected === name ? '' : name
  draw()
  if (selected) $('actions').querySelector('button')?.focus({ preventScroll: true })
}

$('actions').onclick = ({ target }) => {
  if (target.dataset.line) run(target.dataset.line)
}

$('actions').onchange = ({ target }) => select(target.value)

$('prompt').onsubmit = event => {
  event.preventDefault()
  if ($('line').value.trim()) run($('line').value)
  $('line').value = ''
}

// The ring: a click selects, and a loop around some nodes cuts them off from the others.

const ring = $('ring')
let loop = [] // the points that the pointer has passed

const pointOf = event => new DOMPoint(event.clientX, event.clientY).matrixTransform(ring.getScreenCTM().inverse())

function drawLoop() {
  const points = loop.map(p => `${p.x.toFixed()} ${p.y.toFixed()}`)
  set($('loop'), 'd', points.length > 3 ? 'M' + points.join('L') : '')
}

/** inLoop reports whether a node is inside the loop: a ray from it crosses the loop an odd number of times. */
function inLoop(element) {
  if (loop.length <= 8) return false // that was a click
  const { e: x, f: y } = element.transform.baseVal[0].matrix

  let crossings = 0
  loop.forEach((a, i) => {
    const b = loop[(i + 1) % loop.length]
    const atHeightOfRay = Math.min(a.y, b.y) <= y && y < Math.max(a.y, b.y)
    if (!atHeightOfRay) return

    const crossing = a.x + (b.x - a.x) * (y - a.y) / (b.y - a.y)
    if (x < crossing) crossings++
  })
  return crossings % 2 === 1
}

ring.onpointerdown = event => {
  loop = connected ? [pointOf(event)] : []
}

ring.onpointermove = event => {
  if (loop.length === 0 || !event.buttons) return
  loop.push(pointOf(event))
  drawLoop()
}

ring.onpointerup = () => {
  const all = [...$('nodes').children]
  const inside = all.filter(inLoop).map(element => element.dataset.node)
  if (0 < inside.length && inside.length < all.length) {
    const command = inside.length === 1 ? 'isolate' : 'partition'
    run(`${command} ${inside.join(',')}`)
  }

  loop = []
  drawLoop()
}

ring.onclick = ({ target }) => {
  const element = target.closest('[data-node], [data-link]')
  if (element) select(element.dataset.node ?? element.dataset.link)
}

ring.onkeydown = event => {
  if (event.key !== 'Enter' && event.key !== ' ') return
  event.preventDefault()
  event.stopPropagation()
  select(event.target.dataset.node)
}

// The controls of the time.

$('back').onclick = stepBack
$('forward').onclick = stepForward
$('play').onclick = playOrPause
$('live').onclick = follow
$('time').oninput = ({ target }) => stop(recording.start + target.value * (seen - recording.start))
$('speed').onchange = ({ target }) => setSpeed(Number(target.value))

const KEYS = { ArrowLeft: stepBack, ArrowRight: stepForward, ' ': playOrPause, l: follow }

addEventListener('keydown', event => {
  const modified = event.ctrlKey || event.metaKey || event.altKey
  if (modified || event.target.matches('input, select, button')) return

  const action = KEYS[event.key]
  if (action) {
    event.preventDefault()
    action()
  }
})

// Where the events come from.

function receive(events) {
  for (const event of events) recording.add(event)

  const { title, commands = [] } = recording.cluster
  document.title = title || 'Raft'
  redraw('names', commands, () => commands.map(name => h('option', { value: name })))
}

function disconnect() {
  connected = false
  live = false
  for (const id of ['prompt', 'actions', 'live']) $(id).hidden = true
}

function showStored() {
  receive(stored)
  disconnect()

  const tooFast = recording.end - recording.start < 100 * recording.moments.length
  if (tooFast) setSpeed(.1)
  stop(recording.end)
}

function showCluster() {
  if (simulated) {
    setSpeed(.1)
    $('live').hidden = true
  }

  connect(receive, error => {
    disconnect()
    const text = error ? `The simulation can’t start: ${error.message}` : 'The cluster has stopped.'
    $('title').after(h('strong', {}, text))
  })
}

measure()
if (stored) {
  showStored()
} else {
  showCluster()
}
requestAnimationFrame(frame)
