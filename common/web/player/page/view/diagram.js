// Draws the space-time diagram, which doubles as the time slider. Each node has a lane, and the client's activity
// appears above the lanes.
/** @import { Diagram } from '../model/diagram.js' */
/** @import { Flight } from '../model/flights.js' */
/** @import { View } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
/** @import { Size } from './dom.js' */
import { cursorAt, diagramOf, pageAt } from '../model/diagram.js'
import { fieldsOf, nameOf } from '../model/events.js'
import { clamp, countUpTo } from '../model/lists.js'
import { isHeartbeat, isRejection, isSuccess, labelOf } from '../model/messages.js'
import { seconds, shorten } from '../model/words.js'
import { slotsView } from './cells.js'
import { classes, h, isModified } from './dom.js'
import { termClass, textWidth } from './parts.js'

/**
 * @typedef {object} Sheet turns times and names into pixels
 * @property {number} width
 * @property {number} now the x coordinate of the moment being shown
 * @property {number} pitch the distance between two lanes
 * @property {number} foot the y coordinate of the annotations below the lanes
 * @property {(shown?: number) => number} x the position of a playback time, by default the end of the recording
 * @property {(id: string) => number} y
 * @property {(left: number, width: number, y: number) => boolean} take reserves room for a label, if it's free
 *
 * @typedef {PointerEvent & {currentTarget: Element}} Pointing
 */

// The sizes in pixels of the name column, the command row, the annotation row and one axis unit.
const NAMES = 30
const HEAD = 20
const FOOT = 28
const UNIT = 44

/** The baseline of the commands and their answers. */
const WORDS = 11

/** A partition is drawn at this fraction of the distance to the next lane, leaving room for that lane's timer. */
const WALL = 0.37

// The widths of one character of a command, one majority slot, and the axis label below the names.
const CHARACTER = 7.3
const SLOT = 24
const CORNER = 50

// In axis units, the minimum page width (enough for an election and a write) and the overlap with the previous page.
const MIN_ROOM = 22
const LEAD_IN = 2

/** The number of past command events (starts and ends) to include. It covers several pages and bounds the work. */
const HISTORY = 100

/** @param {Player} player @param {View} view @param {Size} size */
export function diagramView(player, view, size) {
  if (size.height === 0 || view.nodes.length === 0) return undefined

  const diagram = latestDiagram(player)
  const { axis, lanes } = diagram
  const width = size.width - NAMES
  const room = Math.max(MIN_ROOM, width / UNIT)
  const page = pageAt(diagram, view.shown, room)
  const origin = Math.max(0, page.left - LEAD_IN)
  const scale = width / Math.max(page.right - origin, room / 2)

  const pitch = (size.height - HEAD - FOOT) / lanes.length
  /** @type {Sheet} */
  const sheet = {
    width,
    now: (cursorAt(axis, view.shown) - origin) * scale,
    pitch,
    foot: size.height - FOOT + 6,
    x: (shown = Infinity) => (axis.x(shown) - origin) * scale,
    y: id => {
      const lane = lanes.findIndex(lane => lane.name === nameOf(id))
      return lane < 0 ? HEAD - 4 : HEAD + (lane + 0.7) * pitch
    },
    take: reserver(),
  }

  sheet.take(-NAMES, CORNER, sheet.foot + 14)

  /** @param {Pointing} event */
  const xOf = ({ clientX, currentTarget }) =>
    origin + (clientX - currentTarget.getBoundingClientRect().left - NAMES) / scale

  /** @param {Pointing} event */
  const drag = event => {
    if (event.buttons !== 1) return
    event.currentTarget.setPointerCapture(event.pointerId)
    const isLastPage = page.right === axis.x(Infinity)
    player.seek(axis.shown(clamp(xOf(event), page.left, isLastPage ? Infinity : page.right - 0.01)))
  }

  /**
   * turn changes the page if a drag ends beyond its edge. Doing so during the drag would move the diagram under the
   * pointer.
   * @param {Pointing} event
   */
  const turn = event => {
    if (!event.currentTarget.hasPointerCapture(event.pointerId)) return
    player.seek(axis.shown(clamp(xOf(event), Math.max(0, page.left - 0.01), page.right + 0.01)))
  }

  /** @param {KeyboardEvent} event */
  const onkeydown = event => {
    if (isModified(event)) return

    const times = axis.stations.map(station => station.shown)
    if (event.key === 'ArrowLeft') player.seek(times.findLast(time => time < view.shown) ?? view.shown)
    else if (event.key === 'ArrowRight') player.seek(times.find(time => time > view.shown) ?? view.shown)
    else return
    event.preventDefault()
    event.stopPropagation()
  }

  const { now } = sheet
  const slider = {
    role: 'slider',
    tabindex: 0,
    title: 'Drag to move through time',
    'aria-label': 'Time',
    'aria-valuenow': Math.round((100 * axis.x(view.shown)) / axis.x(Infinity)),
    'aria-valuetext': player.recording.cluster.figure ? undefined : seconds(view.at),
    onpointerdown: drag,
    onpointermove: drag,
    onpointerup: turn,
    onkeydown,
  }
  const leaderless = diagram.leaderless.map(period => leaderlessView(period, sheet))
  const majorities = diagram.majorities.filter(({ shown, wins }) => shown <= view.shown && (wins || !player.isPlain))
  return h(
    'div',
    slider,
    h(
      'svg',
      { ...size, viewBox: `${-NAMES} 0 ${size.width} ${size.height}` },
      h('svg', { ...size, width }, group(leaderless), plotView(diagram, sheet, size)),
      h('text.axis', { x: -NAMES, y: size.height - 4 }, page.left > 0 ? '‹ earlier' : 'time →'),
      lanes.map(({ name }) => h('text.name', { x: -NAMES, y: sheet.y(name) + 4 }, name)),
      h('path.present', { d: `M${now} ${HEAD}V${sheet.foot - 6}l-4 6h8l-4-6` }),
    ),
    majorities
      .sort((a, b) => Number(b.wins) - Number(a.wins) || b.shown - a.shown)
      .flatMap(m => majorityView(m, sheet)),
  )
}

/** @type {WeakMap<Player['recording'], {start: number, end: number, diagram: Diagram}>} */
const latest = new WeakMap()

/**
 * latestDiagram caches the diagram until its time range changes, because each frame is redrawn many times.
 * @param {Player} player
 */
function latestDiagram({ recording, playback }) {
  const { commands, timeline } = recording
  const oldest = commands[countUpTo(commands, 'shown', playback.position) - HISTORY]
  const start = Math.max(timeline.first.shown, oldest?.shown ?? 0)
  const { end } = timeline

  const known = latest.get(recording)
  const diagram = known?.start === start && known.end === end ? known.diagram : diagramOf(recording, start)
  latest.set(recording, { start, end, diagram })
  return diagram
}

/** reserver returns a Sheet's take function. Labels reserve space in priority order, so minor ones are dropped. */
function reserver() {
  /** @type {{left: number, right: number, y: number}[]} */
  const taken = []

  /** @type {Sheet['take']} */
  return (left, width, y) => {
    const right = left + width + 4
    const isFree = !taken.some(other => Math.abs(other.y - y) < 15 && other.left < right && left < other.right)
    if (isFree) taken.push({ left, right, y })
    return isFree
  }
}

/**
 * label draws the first string in texts that fits. Commands start at x, and other labels are centered on x.
 * @param {Sheet} sheet
 * @param {string} style
 * @param {string[]} texts
 * @param {{x: number, y: number, room?: number}} place
 */
function label({ width, now, take }, style, texts, { x, y, room = width }) {
  if (x < 0 || x > width - 1) return undefined

  for (const text of texts) {
    const length = style === 'command' ? text.length * CHARACTER : textWidth(text, 'bold 12px')
    const left = clamp(style === 'command' ? x : x - length / 2, 0, width - length)
    const isAhead = x > now + 1 // it would give away what's coming
    const isCut = !isAhead && y > WORDS && left + length > now + 1 // the future is faded, except for the top line
    if (length > room || isCut || !take(left, length, y)) continue

    return isAhead ? undefined : h('text', { class: style, x: left + length / 2, y }, text)
  }
  return undefined
}

/**
 * group wraps parts in an SVG group and drops the empty ones, which are common in a long recording.
 * @param {unknown[]} parts
 */
const group = parts => h('g', {}, parts.flat(Infinity).filter(Boolean))

/** @param {Diagram} diagram @param {Sheet} sheet @param {Size} size */
function plotView(diagram, sheet, size) {
  /** @param {number} start @param {number} end */
  const isOnPage = (start, end) => sheet.x(start) <= sheet.width && sheet.x(end) >= 0

  const commands = diagram.commands.map((command, i) => commandView(command, diagram.commands[i + 1], sheet))
  const timeouts = diagram.timeouts.filter(({ timer, shown }) => isOnPage(timer.start, shown))
  for (const { timer, shown } of timeouts) sheet.take(sheet.x(shown) - 5, 6, sheet.y(timer.name) + 4) // its dot
  const timers = timeouts.map(timeout => timersView(timeout, sheet))
  const lanes = diagram.lanes.map(lane => laneView(lane, sheet))
  const flights = diagram.messages.filter(({ start, end }) => isOnPage(start, end))
  const messages = flights.map(flight => messageView(flight, diagram, sheet))
  const answers = flights.map((flight, i) => answerView(flight, flights.slice(0, i), sheet))
  const silences = diagram.commands.map(command => silenceView(command, sheet))

  const [wedges, words] = [timers.map(timer => timer.wedges), timers.map(timer => timer.words)]
  const future = [h('rect.future', { x: sheet.now, ...size })]
  return [wedges, messages, lanes, words, future, commands, answers, silences].map(group)
}

/** @param {Diagram['commands'][0]} command @param {Diagram['commands'][0] | undefined} next @param {Sheet} sheet */
function commandView({ line, shown, isAside }, next, sheet) {
  const x = sheet.x(shown)
  const texts = [line, shorten(line, 16), line.split(' ')[0]]
  const y = isAside ? sheet.foot + 14 : WORDS
  return label(sheet, 'command', texts, { x, y, room: next && sheet.x(next.shown) - x - 4 })
}

/**
 * silenceView labels the moment at which the client gives up on a request that has no arrow yet.
 * @param {Diagram['commands'][0]} command
 * @param {Sheet} sheet
 */
function silenceView({ givesUp }, sheet) {
  return givesUp && label(sheet, 'soft', ['timeout'], { x: sheet.x(givesUp), y: WORDS })
}

/** @param {Diagram['leaderless'][0]} period @param {Sheet} sheet */
function leaderlessView({ first, next }, sheet) {
  const { left, right, middle, room } = spanOf({ first, next }, sheet)
  const isOver = next && right <= sheet.now + 1 && next.nodes.some(node => node.role === 'leader')
  const texts = isOver ? [`no leader for ${seconds(next.at - first.at)}`, 'no leader'] : ['no leader']
  const words = label(sheet, 'soft', texts, { x: middle, y: sheet.foot + 14, room: room - 8 })
  return words && [h('path.bracket', { d: `M${left} ${sheet.foot - 4}v4H${right}v-4` }), words]
}

/**
 * spanOf returns the part of a period that is on the page.
 * @param {Omit<Diagram['leaderless'][0], 'value'>} period
 * @param {Sheet} sheet
 */
function spanOf({ first, next }, { x, width }) {
  const left = Math.max(x(first.shown), -8)
  const right = Math.min(x(next?.shown), width + 8)
  return { left, right, middle: (left + right) / 2, room: right - left }
}

/** @param {Diagram['majorities'][0]} majority @param {Sheet} sheet */
function majorityView({ node, shown, tallies, wins }, { x, width, foot, take }) {
  const words = wins ? '✓ elected' : '✓ committed'
  const length = tallies.reduce((sum, tally) => sum + SLOT * tally.needed + 10, textWidth(words))
  const left = Math.min(x(shown) - (wins ? 0 : SLOT), width - length)
  if (x(shown) < SLOT || x(shown) > width || !take(left, length, foot + 14)) return []

  const attributes = { class: termClass(node.term), style: `left:${NAMES + left}px` }
  return h(
    'p.majority',
    attributes,
    tallies.map((tally, i) => [i > 0 && '+', slotsView(tally)]),
    h('b.good', {}, words),
  )
}

/** @param {Diagram['lanes'][0]} lane @param {Sheet} sheet */
function laneView({ name, periods, marks, walls }, sheet) {
  const y = sheet.y(name)
  const cells = marks.map(mark => ({ ...mark, x: sheet.x(mark.shown) })).filter(({ x }) => x >= 0 && x <= sheet.width)

  const bars = periods.map(period => {
    const { left, right, room } = spanOf(period, sheet)
    const node = period.first.nodes.find(node => node.name === name)
    if (!node || room < 0.1) return undefined

    if (node.state !== 'running') {
      const texts = node.state === 'dead' ? ['✕ dead', '✕'] : ['paused']
      const place = { x: left + Math.min(32, room / 2), y: y + 4, room }
      return [h('path.down', { d: `M${left} ${y}H${right}` }), label(sheet, 'soft', texts, place)]
    }

    const leads = node.role === 'leader'
    const height = leads ? Math.min(16, sheet.pitch - 2) : 6
    const box = { x: left, y: y - height / 2, width: room, height, rx: height / 2 }
    const gap = widestGap([left, ...cells.map(cell => cell.x).filter(x => left < x && x < right), right])
    const texts = [`★ leader of term ${node.term}`, '★ leader', '★'].slice(node.term ? 0 : 1)
    return [
      h('rect.bar', { ...box, class: `${termClass(node.term)} ${classes({ leads })}` }),
      leads && label(sheet, 'leads', texts, { x: gap.middle, y: y + 4, room: gap.width - 12 }),
    ]
  })

  return [
    walls.map(wall => wallView(wall, y + WALL * sheet.pitch, sheet)),
    bars,
    cells.map(({ x, term, saves }) =>
      h('rect.cell', { x: x - 4, y: y - 4, width: 8, height: 8, class: `${termClass(term)} ${classes({ saves })}` }),
    ),
  ]
}

/** @param {Diagram['lanes'][0]['walls'][0]} wall @param {number} y @param {Sheet} sheet */
function wallView(wall, y, sheet) {
  const { left, right, room } = spanOf(wall, sheet)
  const words = label(sheet, 'bad', ['partition'], { x: left + 48, y: y + 7, room: room - 24 })
  return room > 0 && [h('path.wall', { d: `M${left} ${y}H${right}` }), words]
}

/** @param {number[]} points */
function widestGap(points) {
  const gaps = points.slice(1).map((point, i) => ({ width: point - points[i], middle: (point + points[i]) / 2 }))
  return gaps.reduce((a, b) => (b.width > a.width ? b : a))
}

/**
 * timersView draws each timer as a wedge whose height is the time that's left. The wedges end when the first timer
 * expires, because the election that follows can reset the others.
 * @param {Diagram['timeouts'][0]} timeout
 * @param {Sheet} sheet
 */
function timersView({ shown, timer, rivals }, sheet) {
  const { x, y, pitch } = sheet
  const end = x(shown)
  const height = Math.min(18, pitch - 10)
  const all = [timer, ...rivals]

  const wedges = all.map(({ name, start, left, timeout }) => {
    const base = y(name) - 3
    return h('path.wedge', { d: `M${x(start)} ${base}v${-height}L${end} ${base - (height * left) / timeout}V${base}z` })
  })
  const words = [
    h('circle', { cx: end, cy: y(timer.name), r: 5 }),
    end <= sheet.now + 1 && label(sheet, 'event', ['times out'], { x: end - 38, y: y(timer.name) - 7 }),
    pitch >= 20 &&
      all.map(({ name, start, timeout }) =>
        label(sheet, 'timeout', [`timer: ${timeout} ms`], { x: x(start) + 56, y: y(name) - 5 }),
      ),
  ]
  return { wedges, words }
}

/**
 * messageView draws a message as an arrow. A lost message ends at the partition, or just short of its receiver.
 * @param {Flight} flight
 * @param {Diagram} diagram
 * @param {Sheet} sheet
 */
function messageView({ message, start, end, lost, quiet, wrong }, { lanes }, { x, y, pitch }) {
  const top = y(message.from)
  const down = y(message.to) - top
  const across = quiet ? SLOT / 2 : x(end) - x(start)
  const length = Math.hypot(across, down)

  const walls = lanes
    .filter(lane => lane.walls.some(({ first, next }) => first.shown <= end && end < (next?.shown ?? Infinity)))
    .map(lane => (y(lane.name) + WALL * pitch - top) / down)
  const way = Math.min(...walls.filter(part => part > 0), 1 - pitch / 2 / Math.max(pitch, Math.abs(down)))

  const isFaint = quiet || isHeartbeat(message)
  const verdict = isRejection(message) ? 'no' : classes({ yes: isSuccess(message) && !wrong })
  const arrived = `M0 0H${length - 6}${isFaint ? '' : 'm0 0l-5-2.5v5z'}`
  return h('path.flight', {
    class: isFaint ? `faint ${termClass(message.term ?? 0)}` : `${verdict} ${classes({ lost })}`,
    transform: `translate(${x(start)} ${top}) rotate(${(Math.atan2(down, across) * 180) / Math.PI})`,
    d: lost ? `M0 0H${way * length}m-3-3l6 6m0-6l-6 6` : arrived,
  })
}

/**
 * answerView labels a response to the client, including the session registration that precedes its first write.
 * @param {Flight} flight
 * @param {Flight[]} earlier
 * @param {Sheet} sheet
 */
function answerView({ message, end, lost, wrong }, earlier, sheet) {
  if (message.to !== 'client' || lost) return undefined

  const request = earlier.findLast(flight => flight.message.from === 'client')?.message
  const place = { x: sheet.x(end), y: WORDS }
  if (!isSuccess(message)) return label(sheet, 'soft', [shorten(labelOf(message), 14)], place)
  if (request && fieldsOf(request).op === 'register') return label(sheet, 'soft', ['registered'], place)
  return label(sheet, wrong ? 'bad' : 'good', [shorten(labelOf(message), 14)], place)
}
