// Cuts a recording into beats. A beat is a stretch of it with one sentence. Times are those of the playback.
/** @import { Flight } from './flights.js' */
/** @import { Words } from './sentences.js' */
/** @import { Caption, Frame } from './timeline.js' */
/** @import { Topic } from './topics.js' */
import { explain } from './explain.js'
import { FLIGHT } from './flights.js'
import { pushBounded, remember } from './lists.js'
import { tell } from './sentences.js'
import { INSTANT, MAX_FRAMES } from './timeline.js'
import { TIMEOUT } from './timers.js'
import { HEAVIEST, topicsOf, weightOf } from './topics.js'

/**
 * @typedef {{start: number, end: number}} Span
 *
 * @typedef {object} Stretch
 * @property {Line} line
 * @property {number} start
 * @property {number} end where it rests
 * @property {Frame[]} frames those that it's about
 * @property {Flight[]} flights the messages that matter to it
 * @property {number} weight
 * @property {Frame} [reason] the frame that "Why?" explains
 *
 * @typedef {Words & Stretch} Beat
 */

const MAX_BEATS = 4

/** A Line is a command with all that follows it. What happens long after a command is a line without a text. */
export class Line {
  /** The frames that are worth a look. @type {Frame[]} */
  frames = []
  /** A script's captions take the place of our own sentences. @type {Map<Caption, Span>} */
  captions = new Map()
  /** The frame in which the command ends. @type {Frame | undefined} */
  answer
  /** @type {Beat[] | undefined} */
  #beats
  /** @type {Beat[] | undefined} */
  #steps

  /**
   * @param {string} text
   * @param {number} start
   * @param {string[]} features
   * @param {boolean} isSilent whether it has no beats
   */
  constructor(text, start, features, isSilent) {
    this.text = text
    this.start = start
    this.features = features
    this.isSilent = isSilent
  }

  /** @param {Frame} frame */
  add(frame) {
    const { caption, isStop, shown } = frame
    if (caption) remember(this.captions, caption, { start: shown, end: shown }).end = shown
    if (isStop) pushBounded(this.frames, frame, MAX_FRAMES)
    if (caption || isStop) this.#beats = this.#steps = undefined
  }

  get end() {
    const last = this.frames.at(-1)
    return last ? last.shown + last.hold - INSTANT / 2 : this.start
  }

  get beats() {
    const captions = [...this.captions]
    this.#beats ??= captions.length > 0 ? captions.map(([caption, span]) => this.#quote(caption, span)) : this.#tell()
    return this.#beats
  }

  /** Each step as a beat of its own. */
  get steps() {
    this.#steps ??= this.frames.map((frame, i) => {
      const { received = [], sent = [] } = frame.act
      const { headline, effect, output } = explain(frame.act)
      const words = { label: '', sentence: headline, remark: effect ?? output?.split('\n')[0] }

      const next = this.frames[i + 1]?.shown ?? frame.shown + frame.hold
      const span = { start: frame.shown, end: Math.max(frame.shown, Math.min(frame.shown + FLIGHT, next - INSTANT)) }
      return {
        ...words,
        ...span,
        line: this,
        frames: [frame],
        flights: [...received, ...sent],
        weight: 0,
        reason: frame,
      }
    })
    return this.#steps
  }

  /** #tell gives a beat to each of the weightiest topics. The last beat plays on to the end of the line. */
  #tell() {
    const topics = this.isSilent ? [] : weightiest(topicsOf(this.frames))

    let previous = this.start
    return topics.map((topic, i) => {
      const { frames, kind, request } = topic
      const flights = [...lossesBefore(topic, topics.slice(0, i)), ...flightsOf(topic)]
      const lead = kind === 'campaign' || kind === 'poll' ? TIMEOUT : 0 // the timers run down
      const earliest = Math.min(frames[0].shown - lead, ...flights.map(flight => flight.start))

      const start = Math.max(previous + INSTANT / 2, earliest)
      const end = this.#restAfter(topic, flights, topics[i + 1])
      previous = end

      const reason = frames.findLast(frame => frame.act.turn)
      const stretch = { line: this, start, end, frames: request ? [request, ...frames] : frames, flights, reason }
      return { ...tell(topic, this.features), ...stretch, weight: weightOf(topic) }
    })
  }

  /**
   * #restAfter lets a topic's messages arrive and the command end, if no node acts before that.
   * @param {Topic} topic
   * @param {Flight[]} flights
   * @param {Topic | undefined} next
   */
  #restAfter({ frames }, flights, next) {
    if (!next) return this.end

    const last = frames[frames.length - 1]
    const later = this.frames.filter(frame => frame.shown > last.shown)
    const limit = later.find(frame => frame.act.turn || next.frames.includes(frame))?.shown ?? Infinity
    const answered = this.answer && this.answer.shown < limit ? this.answer.shown : 0
    return Math.min(Math.max(last.shown, answered, ...flights.map(flight => flight.end)), limit - INSTANT)
  }

  /**
   * #quote makes a beat of a caption, which describes the picture at its end. Its messages are those of its last topic.
   * A caption after the last step is a verdict on the one before it, and keeps that picture.
   * @param {Caption} caption
   * @param {Span} span
   * @returns {Beat}
   */
  #quote(caption, { start, end }) {
    const last = this.frames.at(-1)
    const about = last?.caption && last.shown < start ? last.caption : caption
    const frames = this.frames.filter(frame => frame.caption === about)
    const topics = topicsOf(frames)
    const topic = topics.findLast(({ kind }) => kind !== 'learn' && kind !== 'noOp') ?? topics.at(-1)
    const underway = frames.flatMap(frame => frame.act.sent ?? []).filter(flight => flight.end > end)
    const flights = [...new Set([...(topic ? flightsOf(topic) : []), ...underway])]
    const reason = (topic?.frames ?? frames).findLast(frame => frame.act.turn)

    const [sentence, ...rest] = caption.text.split(/(?<=[.?!]) /)
    const stretch = { line: this, start, end, frames, flights, reason, weight: HEAVIEST }
    return { label: '', sentence, remark: rest.join(' '), ...stretch }
  }
}

/**
 * weightiest returns the topics that get a beat, in their order. Each ends before the next one does.
 * @param {Topic[]} topics
 */
function weightiest(topics) {
  const heavy = topics.toReversed().sort((a, b) => weightOf(b) - weightOf(a))
  const chosen = topics.filter(topic => heavy.indexOf(topic) < MAX_BEATS)

  let limit = Infinity
  for (const topic of chosen.toReversed()) {
    topic.frames = topic.frames.filter(frame => frame.shown < limit)
    limit = topic.frames[topic.frames.length - 1].shown
  }
  return chosen
}

/**
 * lossesBefore keeps the lost messages in sight while a node counts its replies, because they explain the empty slots.
 * @param {Topic} topic
 * @param {Topic[]} earlier
 */
function lossesBefore({ kind }, earlier) {
  const cause = earlier.findLast(topic => topic.kind === { commit: 'append', count: 'campaign' }[String(kind)])
  return cause ? flightsOf(cause).filter(flight => flight.lost) : []
}

/** In these topics, what a node sends is the point. */
const SENDING = ['poll', 'campaign', 'grant', 'deny', 'taken', 'reject']

/**
 * flightsOf returns what the nodes of a topic receive, and what they send in vain.
 * @param {Topic} topic
 */
function flightsOf({ kind, frames, request }) {
  const acts = [request ?? [], frames].flat().map(frame => frame.act)
  const isSeen = (/** @type {Flight} */ flight) => SENDING.includes(kind) || (kind === 'append' && !flight.arrived)
  const flights = acts.flatMap(({ received = [], sent = [] }) => [...received, ...sent.filter(isSeen)])
  return [...new Set(flights)]
}
