// Splits a recording into frames. A frame plays part of the recording and stops at the moment that its caption
// describes. All times are playback times.
/** @import { Flight } from './flights.js' */
/** @import { Caption } from './claims.js' */
/** @import { Moment, Phase, ScriptCaption } from './timeline.js' */
/** @import { Topic } from './topics.js' */
import { captionFor } from './captions.js'
import { explain } from './explain.js'
import { FLIGHT } from './flights.js'
import { pushBounded, remember } from './lists.js'
import { selectTopics } from './selection.js'
import { summarize } from './summary.js'
import { INSTANT, MAX_MOMENTS } from './timeline.js'
import { TIMEOUT } from './timers.js'
import { TOP_PRIORITY, isAbout, lastOf, topicsOf, priorityOf } from './topics.js'

/**
 * @typedef {{start: number, end: number}} Span
 *
 * @typedef {object} Frame
 * @property {Line} line
 * @property {number} start
 * @property {number} end the time at which it stops
 * @property {Caption} [caption] is missing if the frame only catches up with the cluster, which is then summarized
 * @property {number} [since] the time from which the caption is true
 * @property {Phase} [phase] the phase in which the caption is true; a script's caption holds from start to end
 * @property {Moment[]} moments the events that it's about
 * @property {Flight[]} flights the messages that matter to it
 * @property {number} priority
 * @property {Moment} [reason] the moment that "Why?" explains
 */

/** A Line is a command and its consequences. Events that come long after a command form a line with no text. */
export class Line {
  /** The moments at which something notable happens. @type {Moment[]} */
  moments = []
  /** A figure's captions replace the generated ones. @type {Map<ScriptCaption, Span>} */
  captions = new Map()
  /** The comment above the command, if it's part of a scene. @type {string | undefined} */
  comment
  /** Whether it's the first command below its comment. */
  introduces = false
  /** The moment in which the command ends. @type {Moment | undefined} */
  answer
  /** @type {Frame[] | undefined} */
  #frames
  /** @type {Frame[] | undefined} */
  #steps
  /** The first moment of the line's latest phase. @type {Moment | undefined} */
  #lastChange

  /**
   * @param {string} text
   * @param {number} start
   * @param {string[]} features
   * @param {boolean} isSilent whether it has no frames
   */
  constructor(text, start, features, isSilent) {
    this.text = text
    this.start = start
    this.features = features
    this.isSilent = isSilent
  }

  /** @param {Moment} moment */
  add(moment) {
    const { caption, isStop, shown } = moment
    if (caption) remember(this.captions, caption, { start: shown, end: shown }).end = shown
    if (isStop) pushBounded(this.moments, moment, MAX_MOMENTS)

    if (moment.phase !== this.#lastChange?.phase) this.#lastChange = moment
    if (caption || isStop || moment === this.#lastChange) this.#frames = this.#steps = undefined
  }

  get end() {
    const last = this.moments.at(-1)
    return last ? last.shown + last.hold - INSTANT / 2 : this.start
  }

  get frames() {
    const captions = [...this.captions]
    this.#frames ??=
      captions.length > 0 ? captions.map(([caption, span]) => this.#quote(caption, span)) : this.#narrate()
    return this.#frames
  }

  /** One frame per step, for “Every message”. */
  get steps() {
    this.#steps ??= this.moments.map((moment, i) => {
      const { received = [], sent = [] } = moment.act
      const { headline, effect, output } = explain(moment.act)
      const shortOutput = output?.includes('\n') ? '' : output // a caption has no room for a table
      const caption = { headline, detail: effect ?? shortOutput ?? '', claims: [] }

      const next = Math.min(this.moments[i + 1]?.shown ?? moment.shown + moment.hold, moment.phase.end)
      const span = { start: moment.shown, end: Math.max(moment.shown, Math.min(moment.shown + FLIGHT, next - INSTANT)) }
      return {
        caption,
        phase: moment.phase,
        ...span,
        line: this,
        moments: [moment],
        flights: [...received, ...sent],
        priority: 0,
        reason: moment,
      }
    })
    return this.#steps
  }

  /**
   * #narrate creates a frame for each of the most important topics. If the cluster changes after the last topic, it
   * adds a closing frame that shows the final state.
   * @returns {Frame[]}
   */
  #narrate() {
    const isInScene = this.comment !== undefined
    const topics = this.isSilent ? [] : selectTopics(topicsOf(this.moments), this.text, isInScene)

    let previous = this.start
    const frames = topics.map((topic, i) => {
      const { moments, kind, request } = topic
      const flights = [...lossesBefore(topic, topics.slice(0, i)), ...flightsOf(topic)]
      const lead = kind === 'campaign' || kind === 'poll' ? TIMEOUT : 0 // leave time to show the timers expiring
      const earliest = Math.min(moments[0].shown - lead, ...flights.map(flight => flight.start))

      const start = Math.max(previous + INSTANT / 4, earliest)
      const end = this.#restAfter(topic, flights, topics[i + 1])
      previous = end

      const reason = moments.findLast(moment => moment.act.turn)
      const last = lastOf(topic)
      const turns = moments.flatMap(moment => moment.act.turn ?? [])
      const caption = captionFor(topic, { ...this.#sceneAt(last), frame: { turns } })
      const events = { moments: request ? [request, ...moments] : moments, flights, reason }
      const truth = { caption, since: last.shown, phase: last.phase }
      return { line: this, start, end, priority: priorityOf(topic), ...truth, ...events }
    })

    // A scene's comment needs a frame to appear in, even if the command below it only looks at the cluster.
    if (frames.length === 0 && this.introduces && this.answer && this.answer.shown <= this.end) {
      const { shown, phase } = this.answer
      const caption = summarize(this.#sceneAt(this.answer))
      return [{ line: this, start: shown, end: shown, caption, phase, moments: [], flights: [], priority: 0 }]
    }

    const change = this.#lastChange
    if (isInScene || frames.length === 0 || !change || change.shown <= previous) return frames
    if (this.#gistOf(change) === this.#gistOf(lastOf(topics[topics.length - 1]))) return frames

    const end = Math.max(this.end, change.shown)
    return [...frames, { line: this, start: end, end, moments: [], flights: [], priority: 0 }]
  }

  /** @param {Moment} moment */
  #sceneAt(moment) {
    const nodes = moment.nodes.filter(node => node.state !== 'gone')
    return { ...moment, nodes, features: this.features, flights: [] }
  }

  /**
   * #gistOf returns a key that summarizes what a closing frame would show. Repeated failed elections don't change it.
   * @param {Moment} moment
   */
  #gistOf(moment) {
    const { headline, detail } = summarize(this.#sceneAt(moment))
    return [headline, detail, ...moment.nodes.map(node => [node.state, node.last_index, node.commit_index])].join()
  }

  /**
   * #restAfter returns the end time of a topic's frame. It extends the frame until the messages have arrived and the
   * command has finished, but never past the next change to the rows.
   * @param {Topic} topic
   * @param {Flight[]} flights
   * @param {Topic | undefined} next
   */
  #restAfter({ moments }, flights, next) {
    const last = moments[moments.length - 1]
    const unchanged = last.phase.end - INSTANT / 2
    if (!next) return Math.min(this.end, unchanged)

    const later = this.moments.filter(moment => moment.shown > last.shown)
    const limit = later.find(moment => moment.act.turn || next.moments.includes(moment))?.shown ?? Infinity
    const answered = this.answer && this.answer.shown < limit ? this.answer.shown : 0
    return Math.min(
      Math.max(last.shown, answered, ...flights.map(flight => flight.end)),
      limit - INSTANT / 2,
      unchanged,
    )
  }

  /**
   * #quote turns a script's caption into a frame, which shows the messages of its last topic. A caption that follows
   * the script's last step comments on the previous frame, so it keeps that frame's messages.
   * @param {ScriptCaption} caption
   * @param {Span} span
   * @returns {Frame}
   */
  #quote(caption, { start, end }) {
    const last = this.moments.at(-1)
    const about = last?.caption && last.shown < start ? last.caption : caption
    const moments = this.moments.filter(moment => moment.caption === about)
    const topics = topicsOf(moments).filter(({ kind }) => kind !== 'error') // an error has no messages
    const topic = topics.findLast(({ kind }) => kind !== 'learn' && kind !== 'noOp') ?? topics.at(-1)
    const underway = moments.flatMap(moment => moment.act.sent ?? []).filter(flight => flight.end > end)
    const flights = [...new Set([...(topic ? flightsOf(topic) : []), ...underway])]
    const reason = (topic?.moments ?? moments).findLast(moment => moment.act.turn)

    const [headline, ...rest] = caption.text.split(/(?<=[.?!]) /)
    const quoted = { headline, detail: rest.join(' '), claims: [] }
    return { line: this, start, end, caption: quoted, moments, flights, reason, priority: TOP_PRIORITY }
  }
}

/**
 * lossesBefore returns the lost requests to keep on screen while a node counts its replies, because they explain the
 * empty slots in the tally.
 * @param {Topic} topic
 * @param {Topic[]} earlier
 */
function lossesBefore({ kind }, earlier) {
  const cause = earlier.findLast(topic => topic.kind === { commit: 'append', count: 'campaign' }[String(kind)])
  return cause ? flightsOf(cause).filter(flight => flight.lost) : []
}

/** The topics whose frames show outgoing messages as well as incoming ones. */
const SENDING = ['poll', 'campaign', 'grant', 'deny', 'taken', 'reject']

/**
 * flightsOf returns the messages to draw for a topic: what its nodes receive, what they send if it's a SENDING topic,
 * and the undelivered messages of an append. It leaves out the messages that the topic isn't about.
 * @param {Topic} topic
 */
function flightsOf({ kind, moments, request }) {
  const acts = [request ?? [], moments].flat().map(moment => moment.act)
  const isSeen = (/** @type {Flight} */ flight) => SENDING.includes(kind) || (kind === 'append' && !flight.arrived)
  const flights = acts.flatMap(({ turn, received = [], sent = [] }) =>
    [...received, ...sent.filter(isSeen)].filter(({ message }) => !turn || isAbout(kind, turn, message)),
  )
  return [...new Set(flights)]
}
