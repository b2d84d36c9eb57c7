// The term lanes, which are the time slider. They're in the time of the playback, so that an election has some width.
/** @import { Playback } from '../model/playback.js' */
/** @import { Picture } from '../model/recording.js' */
/** @import { Frame } from '../model/timeline.js' */
/** @import { Size } from './dom.js' */
import { clamp } from '../model/lists.js'
import { seconds, shorten } from '../model/words.js'
import { classes, h } from './dom.js'
import { termClass, textWidth } from './parts.js'

/**
 * @typedef {{from: number, to: number, term: number, kind: string}} Period kind is leader, or the state of the process
 * @typedef {(time: number) => number} Scale
 */

const TOP = 22 // the height of the row with the commands
const CHARACTER = 7.3 // the width of one in a command

/** @param {Playback} playback @param {Picture} picture @param {Size} size */
export function lanesView(playback, picture, { width, height }) {
  const { start, timeline, recording } = playback
  /** @type {Scale} */
  const x = time => Math.round(width * clamp((time - start) / (timeline.end - start || 1), 0, 1))

  const { nodes } = timeline.last
  const pitch = (height - TOP) / nodes.length
  const periods = periodsOf(timeline.frames)
  const lanes = nodes.map(({ name }, i) =>
    h(
      'g.lane',
      { transform: `translate(0 ${TOP + i * pitch})` },
      h('text.soft', { x: -30, y: pitch / 2 + 3 }, name),
      periods.get(name)?.map(period => periodView(period, x, pitch)),
    ),
  )

  const commands = recording.commands.filter(command => !command.done && command.shown >= start)
  const now = x(picture.shown)
  const clock = clockOf(playback, picture)
  const pill = { width: textWidth(clock) + 10, x: 0 }
  pill.x = clamp(now - pill.width / 2, 0, width - pill.width)

  return h(
    'svg',
    { 'aria-hidden': true },
    h('g', {}, lanes),
    h('g.ticks', {}, ticksView(commands, x, pill, width)),
    h('rect.future', { x: now, y: TOP, width: width - now, height: height - TOP }),
    h(
      'g.present',
      {},
      h('rect', { x: now - 1, y: 9, width: 2, height: height - 7 }),
      h('rect', { ...pill, height: 19, rx: 9.5 }),
      h('text', { x: pill.x + pill.width / 2, y: 14 }, clock),
    ),
  )
}

/**
 * clockOf says where we are, and how long the recording is.
 * @param {Playback} playback
 * @param {Picture} picture
 */
export function clockOf({ recording, timeline, start, live }, { at, shown }) {
  if (!recording.cluster.figure) return live ? seconds(at) : `${seconds(at)} of ${seconds(timeline.now)}`

  const steps = timeline.frames.filter(frame => frame.isStop && frame.shown >= start) // a script has no time
  return `step ${steps.filter(frame => frame.shown <= shown).length} of ${steps.length}`
}

/**
 * periodsOf joins the frames in which a node's lane looks the same.
 * @param {Frame[]} frames
 */
function periodsOf(frames) {
  /** @type {Map<string, Period[]>} */
  const lanes = new Map()

  for (const { nodes, shown } of frames) {
    for (const { name, term, role, state } of nodes) {
      const kind = state === 'running' && role === 'leader' ? role : state
      const periods = lanes.get(name) ?? []
      const last = periods.at(-1)
      const sameColour = last?.term === term || state === 'dead'
      if (sameColour && last?.kind === kind) continue

      if (last) last.to = shown
      periods.push({ from: shown, to: Infinity, term, kind })
      lanes.set(name, periods)
    }
  }
  return lanes
}

/** @param {Period} period @param {Scale} x @param {number} pitch */
function periodView(period, x, pitch) {
  const left = x(period.from)
  const width = x(period.to) - left - 1
  if (width <= 0 || period.kind === 'gone') return []

  const label = labelsOf(period).find(text => textWidth(text) + 6 < width)
  const down = period.kind === 'dead' || period.kind === 'paused'
  const bar = down ? { y: pitch / 2 - 1, height: 1 } : { height: pitch * 0.88, rx: 3 }

  return h(
    'g',
    { class: `${termClass(period.term)} ${classes({ down, leads: period.kind === 'leader' })}` },
    h('rect', { x: left, width, ...bar }),
    label && h('text', { x: left + 5, y: pitch / 2 + 3 }, label),
  )
}

/**
 * labelsOf returns the best label first, and the shortest last.
 * @param {Period} period
 */
function labelsOf({ kind, term }) {
  if (kind === 'dead') return ['✕ dead', '✕']
  if (kind === 'paused') return ['paused']
  if (kind === 'leader') return term ? [`★ leader of term ${term}`, `★ t${term}`, '★'] : ['★ leader']
  return term ? [`t${term}`] : []
}

/**
 * ticksView marks where each command began, with its line if there's room.
 * @param {Playback['recording']['commands']} commands
 * @param {Scale} x
 * @param {{x: number, width: number}} pill
 * @param {number} width
 */
function ticksView(commands, x, pill, width) {
  return commands.map(({ line, shown }, i) => {
    const left = x(shown)
    const next = commands[i + 1] ? x(commands[i + 1].shown) : width
    const limit = left < pill.x + pill.width ? Math.min(next, pill.x) : next

    const room = Math.floor((limit - left - 6) / CHARACTER)
    if (room < Math.min(line.length, 8)) return h('path', { d: `M${left} 17v4` })
    return [h('path', { d: `M${left} 4v17` }), h('text', { x: left + 4, y: 13 }, shorten(line, room))]
  })
}
