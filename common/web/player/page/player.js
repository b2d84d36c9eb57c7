// A player shows a recording in an element, as a full page or as a figure. A document can have several.
//
// The code in model/ turns events into views and knows nothing about the browser. The code in view/ draws them.
/** @import { Event } from './model/events.js' */
/** @import { View } from './model/recording.js' */
/** @import { Size } from './view/dom.js' */
/** @import { Options, Selection } from './view/rows.js' */
import { Playback } from './model/playback.js'
import { Recording } from './model/recording.js'
import { diagramView } from './view/diagram.js'
import { fill, isModified, render } from './view/dom.js'
import { figureView, fullView } from './view/layout.js'
import { rowsView } from './view/rows.js'
import { WIDE_FROM } from './view/sheet.js'

/**
 * @typedef {object} Source what the cluster can do, if there is one
 * @property {(line: string) => Promise<string | void>} [run] resolves to the answer, unless the page shows it elsewhere
 * @property {boolean} [virtual] it runs in the browser, and the page around the player has the prompt
 * @property {boolean} [waits] its clock doesn't run by itself, so each frame waits for Next, as in a saved recording
 *
 * @typedef {{label: string, action: () => void}} Offer
 */

// The pauses between redraws, during an animation and at rest. They leave some CPU time for the cluster.
const MOVE = 25
const IDLE = 100

/** The target height of a figure's rows, which leaves room in the window for the caption and the controls. */
const FIGURE_HEIGHT = 380

/** The height in pixels needed to show both the rows and the diagram: a fixed amount, plus an amount per node. */
const ROOM = { fixed: 270, node: 40 }

const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)')

export class Player {
  playback = new Playback(new Recording(), { waits: true })
  compact = false
  /** Whether to hide logs and rules because the reader hasn't learned about them yet. */
  isPlain = false
  /** Whether the "Why?" panel is open. */
  showsWhy = false
  /** @type {Selection} */
  selection = {}
  /** A message that explains why the cluster is no longer connected. */
  notice = ''

  /** A hook for the host page, called after each redraw. */
  onChange = () => {}
  /** A hook that supplies an action for Next when no frames are left. @type {() => Offer | undefined} */
  onward = () => undefined
  /** A hook that adds controls beside "Why?". @type {() => unknown} */
  extras = () => undefined

  #isAwake = false
  #showsLongAnswer = false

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

  /** @param {Event[]} events */
  receive(events) {
    const { playback, recording } = this
    const latest = recording.lines.at(-1)
    for (const event of events) recording.add(event)

    const line = recording.lines.at(-1)
    const isTyped = line?.text && line.comment === undefined
    if (isTyped && line !== latest && !playback.waits) playback.dropBefore(line.start)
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
   * connect discards the current recording and switches to another cluster.
   * @param {Source} source
   */
  connect(source) {
    this.playback = new Playback(new Recording(), { waits: source.waits, real: !source.waits })
    this.source = source
    this.selection = {}
    this.notice = ''
    this.#wake()
  }

  /** @param {string} notice */
  disconnect(notice) {
    this.notice = notice
    this.source = {}
    this.playback.real = false
    this.draw()
  }

  /** next plays the next frame. If there is none, it runs the action offered by the host page. */
  next() {
    const offer = this.playback.nextFrame ? undefined : this.onward()
    this.playback.moves = !reducedMotion.matches
    this.playback.next()
    offer?.action()
    this.draw()
  }

  back() {
    this.playback.back()
    this.draw()
  }

  /** @param {number} position */
  seek(position) {
    this.playback.seek(position)
    this.draw()
  }

  /** @param {Selection} selection */
  select(selection) {
    this.selection = selection
    this.draw()
    this.#focus('.inspector button')
  }

  /** deselect closes the inspector and returns the focus to the selected node. */
  deselect() {
    this.#focus('.node[aria-pressed=true]')
    this.selection = {}
  }

  /** @param {string} line */
  async run(line) {
    try {
      const answer = (await this.source.run?.(line)) ?? ''

      // The prompt has room for one line, so open the history for a longer answer, and close it after the next command.
      const isLong = answer.includes('\n')
      if (isLong || this.#showsLongAnswer) this.showAnswers(isLong)
      this.#showsLongAnswer = isLong
    } catch (error) {
      this.receive([{ at: this.recording.timeline.now, command: { line, done: true, answer: String(error) } }])
    }
  }

  /**
   * showAnswers expands or collapses the history of commands and their output.
   * @param {boolean} open
   */
  showAnswers(open) {
    this.root.querySelector('.answers')?.toggleAttribute('open', open)
  }

  /** @type {Record<string, () => void>} */
  #keys = {
    ArrowLeft: () => this.back(),
    ArrowRight: () => this.next(),
    Home: () => this.playback.open(),
    End: () => this.playback.skip(),
    Escape: () => {
      this.deselect()
      this.showAnswers(false)
      this.showsWhy = false
    },
  }

  /**
   * press handles keyboard shortcuts, except while the user is typing a command.
   * @param {KeyboardEvent} event
   */
  press(event) {
    const { target, key } = event
    const isTyping = target instanceof HTMLInputElement && target.value !== '' && key !== 'Escape'
    const action = this.#keys[key]
    if (isTyping || isModified(event) || target instanceof HTMLSelectElement || !action) return

    event.preventDefault()
    action()
    this.draw()
  }

  /**
   * #clicked collapses the command history after a click outside it, because it covers the live view.
   * @param {MouseEvent} event
   */
  #clicked({ target }) {
    const isOnCommands = target instanceof Element && target.closest('.commands, .command')
    if (!isOnCommands) this.showAnswers(false)
    this.draw()
  }

  /** @param {string} selector */
  #focus(selector) {
    const element = this.root.querySelector(selector)
    if (element instanceof HTMLElement) element.focus({ preventScroll: true })
  }

  draw() {
    const view = this.playback.view(this.isPlain)
    this.root.className = this.compact ? 'player figure' : 'player full'
    this.root.ariaBusy = String(this.playback.isPlaying)

    render(this.root, this.compact ? figureView(this, view) : fullView(this, view))
    this.#makeRoom()
    fill(this.root, '.cluster', size => rowsView(view, this.#optionsFor(view, size)))
    fill(this.root, '.diagram', size => diagramView(this, view, size))

    if (this.playback.isRunning) this.#wake()
    this.onChange()
  }

  /** #makeRoom hides the diagram if it would leave too little room for the rows. */
  #makeRoom() {
    const stage = this.root.querySelector('.stage')
    const needed = ROOM.fixed + ROOM.node * this.recording.timeline.last.nodes.length
    stage?.classList.toggle('cramped', stage.clientHeight < needed)
  }

  /** @param {View} view @param {Size} size @returns {Options} */
  #optionsFor({ caption }, { width, height }) {
    const isGuidedOnPhone = this.source.waits && width < WIDE_FROM // the logs need the room more than the buttons do
    return {
      width,
      height: this.compact ? FIGURE_HEIGHT : height,
      selection: this.selection,
      select: selection => this.select(selection),
      run: this.source.run && !isGuidedOnPhone ? line => this.run(line) : undefined,
      coming: this.compact ? this.recording.frames().flatMap(frame => frame.moments.at(-1)?.nodes ?? []) : [],
      showsProgress: /matchIndex|nextIndex/.test(caption.headline + caption.detail),
      isPlain: this.isPlain,
    }
  }

  /** #wake schedules a redraw, which repeats for as long as the playback runs. A hidden player isn't redrawn. */
  #wake() {
    if (this.#isAwake) return
    this.#isAwake = true

    const since = performance.now()
    const onFrame = () => {
      this.#isAwake = false
      if (this.root.getClientRects().length === 0) return

      this.playback.moves = !reducedMotion.matches
      // Cap the elapsed time, so that the playback doesn't jump ahead after the tab has been hidden.
      this.playback.advance(Math.min(performance.now() - since, 500))
      this.draw()
    }

    const { isPlaying, isRunning } = this.playback
    setTimeout(() => requestAnimationFrame(onFrame), isRunning && !isPlaying ? IDLE : MOVE)
  }
}
