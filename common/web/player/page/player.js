// A player shows a recording in an element, as a full page or as a figure. A document can have several.
//
// Events become pictures in model/, which knows nothing of the browser. Pictures become elements in view/.
/** @import { Event, Message } from './model/events.js' */
import { Playback } from './model/playback.js'
import { Recording } from './model/recording.js'
import { fill, render } from './view/dom.js'
import { figureView } from './view/figure.js'
import { fullView } from './view/full.js'
import { lanesView } from './view/lanes.js'
import { rowsView } from './view/rows.js'

/**
 * @typedef {object} Source what the cluster can do, if there is one
 * @property {(line: string) => Promise<void>} [run]
 * @property {boolean} [virtual] its time stands still between commands, and the page around the player has the prompt
 *
 * @typedef {{node?: string, link?: string, partition?: boolean, message?: Message}} Selection at most one of these
 */

// Pauses between two drawings: of messages, of heartbeats, and of everything. They leave the machine to the cluster.
const MOVE = 25
const IDLE = 60
const REFRESH = 200

const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)')

export class Player {
  playback = new Playback(new Recording())
  compact = false
  /** Whether it leaves out logs and rules, which the reader hasn't met yet. */
  isPlain = false
  /** @type {Selection} */
  selection = {}
  /** The points of a loop that the reader is drawing. @type {import('./view/geometry.js').Point[]} */
  loop = []
  /** Why there's no cluster any more. */
  notice = ''

  #refreshed = 0
  #isAwake = false

  /** @param {HTMLElement} root @param {Source} source */
  constructor(root, source) {
    this.root = root
    this.source = source

    root.tabIndex = -1
    root.addEventListener('click', event => this.#clicked(event))
    new ResizeObserver(() => this.#wake()).observe(root)
  }

  get recording() {
    return this.playback.recording
  }

  get isMoving() {
    return this.playback.isRunning && !reducedMotion.matches
  }

  /** @param {Event[]} events */
  receive(events) {
    for (const event of events) this.recording.add(event)
    this.#wake()
  }

  /**
   * open shows a complete recording at its start.
   * @param {{compact: boolean}} options
   */
  open({ compact }) {
    this.compact = compact
    this.playback.open()
    this.draw()
  }

  /**
   * connect forgets the recording, to show another cluster.
   * @param {Source} source
   */
  connect(source) {
    this.playback = new Playback(new Recording(), source.virtual)
    this.playback.goLive()

    this.source = source
    this.selection = {}
    this.notice = ''
    this.#wake()
  }

  /** @param {string} notice */
  disconnect(notice) {
    this.notice = notice
    this.source = {}
    this.playback.live = false
    this.draw()
  }

  back() {
    this.playback.pause(this.playback.previousStop)
  }

  next() {
    this.playback.pause(this.playback.nextStop)
  }

  playOrPause() {
    const { playback } = this
    if (playback.isAtRest) {
      playback.replay()
      return
    }
    if (playback.playing) {
      playback.pause()
      return
    }

    const isOver = !this.source.run && playback.nextStop === undefined
    if (isOver) playback.position = playback.start
    playback.playing = true
  }

  /** @param {Selection} selection */
  select(selection) {
    this.selection = selection
    this.draw()
    this.#focus('.inspector button')
  }

  /** deselect closes the inspector, and returns the focus to its node. */
  deselect() {
    this.#focus('.node[aria-pressed=true]')
    this.selection = {}
  }

  /** @param {string} line */
  async run(line) {
    try {
      await this.source.run?.(line)
    } catch (error) {
      this.receive([{ at: this.recording.timeline.now, command: { line, done: true, answer: String(error) } }])
    }
  }

  /**
   * showAnswers unfolds the answers to all commands, or folds them.
   * @param {boolean} open
   */
  showAnswers(open) {
    this.root.querySelector('.answers')?.toggleAttribute('open', open)
  }

  /** @type {Record<string, () => void>} */
  #keys = {
    ArrowLeft: () => this.back(),
    ArrowRight: () => this.next(),
    Home: () => this.playback.pause(this.playback.stops()[0]),
    End: () => this.playback.pause(this.playback.stops().at(-1)),
    Escape: () => {
      this.deselect()
      this.showAnswers(false)
    },
    ' ': () => this.playOrPause(),
    l: () => this.source.run && this.playback.goLive(),
  }

  /**
   * press handles a key, unless the element with the focus needs it.
   * @param {KeyboardEvent} event
   */
  press(event) {
    if (event.key === 'Escape' && this.root.querySelector('[type=text]:focus')) this.root.focus({ preventScroll: true })

    const owners = event.key === ' ' ? '[type=text], button, summary, select' : '[type=text]'
    const isTaken = event.target instanceof Element && event.target.matches(owners)
    const isModified = event.ctrlKey || event.metaKey || event.altKey
    const action = this.#keys[event.key]
    if (isTaken || isModified || !action) return

    event.preventDefault()
    action()
    this.draw()
  }

  /**
   * #clicked takes the focus from a clicked button, or Space would press it again. A click elsewhere folds the
   * answers, because they cover the picture.
   * @param {MouseEvent} event
   */
  #clicked(event) {
    const isOnCommands = event.target instanceof Element && event.target.closest('.commands, .command')
    if (!isOnCommands) this.showAnswers(false)

    const byPointer = event.detail > 0
    if (byPointer && document.activeElement?.matches('button, summary')) this.root.focus({ preventScroll: true })
    this.draw()
  }

  /** @param {string} selector */
  #focus(selector) {
    const element = this.root.querySelector(selector)
    if (element instanceof HTMLElement) element.focus({ preventScroll: true })
  }

  draw() {
    const { byCaption, playing, position } = this.playback
    const restsAtCaption = byCaption && !playing
    const picture = this.compact && restsAtCaption ? this.recording.outcome(position) : this.playback.picture()

    this.#refreshed = performance.now()
    this.root.className = this.compact ? 'player figure' : 'player full'

    render(this.root, this.compact ? figureView(this, picture) : fullView(this, picture))
    fill(this.root, '.lanes', size => lanesView(this.playback, picture, size))
    this.#drawRows(picture)
    if (this.playback.isRunning) this.#wake()
  }

  /** #wake draws soon, and again for as long as the playback runs. A player that nobody can see stays asleep. */
  #wake(since = performance.now()) {
    if (this.#isAwake) return
    this.#isAwake = true

    const onFrame = () => {
      this.#isAwake = false
      if (this.root.getClientRects().length === 0) return

      if (!this.playback.isRunning) {
        this.draw()
        return
      }

      const now = performance.now()
      this.#wake(now)
      this.#advance(Math.min(now - since, 500)) // the reader didn't see the rest: the tab was hidden
    }
    setTimeout(() => requestAnimationFrame(onFrame), this.#pause)
  }

  get #pause() {
    const { playback, source } = this
    if (this.isMoving) return playback.isBehind ? MOVE : IDLE

    const keepsChanging = playback.isRunning || (source.run && !source.virtual)
    return keepsChanging ? REFRESH : 0
  }

  /** @param {number} passed */
  #advance(passed) {
    const { playback } = this
    const before = playback.picture()
    playback.advance(passed)
    if (!this.source.run && playback.position >= playback.timeline.end) playback.pause()

    const picture = playback.picture()
    const hasChanged = picture.act !== before.act || !playback.isRunning
    if (hasChanged || performance.now() - this.#refreshed >= REFRESH) this.draw()
    else this.#drawRows(picture)
  }

  /** @param {import('./model/recording.js').Picture} picture */
  #drawRows(picture) {
    const flights = picture.flights.map(flight => {
      return { ...flight, progress: Math.min(1, (picture.shown - flight.start) / (flight.end - flight.start || 1)) }
    })
    const scene = { ...picture, flights, beat: { turns: picture.act.turn ? [picture.act.turn] : [] } }

    fill(this.root, '.picture', ({ width, height }) =>
      rowsView(scene, {
        width,
        height: this.compact ? undefined : height,
        selection: this.selection,
        select: selection => this.select(selection),
        run: this.source.run && (line => this.run(line)),
        coming: this.compact ? this.recording.timeline.captionEnds().flatMap(frame => frame.nodes) : [],
        showsProgress: /matchIndex|nextIndex/.test(picture.caption?.text ?? ''),
        isPlain: this.isPlain,
      }),
    )
  }
}
