// A Terminal runs commands on a cluster in the browser and shows the cluster in a player.
//
// In an experiment, the player's Next button runs one line at a time, and each answer appears when the live view
// shows it reaching the client. In the playground, lines run and answers appear immediately.
/** @import { Line } from '../../web/player/page/model/frames.js' */
/** @import { Event } from '../../web/player/page/model/events.js' */
/** @import { Recording } from '../../web/player/page/model/recording.js' */
import { start } from '../../web/player/page/start.js'
import { render } from '../../web/player/page/view/dom.js'
import { Cluster, isBuilt } from './cluster.js'
import { commandOf, countSetUp, labOf } from './lines.js'
import { terminalView } from './view.js'

/**
 * @typedef {object} Experiment
 * @property {string[]} [earlier] commands from earlier experiments that this one builds on; the first starts a lab
 * @property {string[]} lines
 * @property {number[]} [pauses] for each line of a run in the playground, the idle steps to take before it
 * @property {boolean} [plain] whether to hide the logs and rules in the live view
 *
 * @typedef {object} Entry a command on the screen, with its output
 * @property {string} line
 * @property {{text: string, isError: boolean}[]} output
 * @property {boolean} isSetUp
 * @property {Span} [span] set once the command has finished
 *
 * @typedef {{recording: Recording, lines: Line[], answered: number}} Span an entry's place in the recording
 *
 * @typedef {object} Book hooks provided by the page that contains an experiment
 * @property {() => void} readOn called when the reader presses Next after the last command
 * @property {() => unknown} linksView renders the links beside the prompt
 */

/** The maximum number of commands kept on the screen, and of output chunks kept per command. */
const SCROLLBACK = 200

export class Terminal {
  element = document.createElement('div')
  /** The container for the live view. The page is responsible for positioning and sizing it. */
  picture = document.createElement('div')

  /** @type {Entry[]} */
  entries = []
  /** The commands still to be run with the Next button. @type {string[]} */
  pending = []
  /** Every command that this cluster has run, beginning with its "make run". @type {string[]} */
  typed = []
  /** The number of idle steps before each of those commands, and before the next one. @type {number[]} */
  pauses = []
  /** A progress message, shown while a stage is loading or starting, or a pause is being replayed. */
  progress = ''
  /** What the reader had typed at the prompt before pressing ArrowUp. */
  draft = ''
  /** The reason why the cluster stopped, if any. */
  failure = ''

  /** @type {Experiment} */
  #experiment = { lines: [] }
  /** @type {Cluster | undefined} */
  #cluster
  /** Tasks run one at a time. Stopping the cluster discards any that are still queued. */
  #queue = Promise.resolve()
  /** @type {Set<() => Promise<void>>} */
  #tasks = new Set()
  #onChange
  /** The layout at the time of the last automatic scroll, so that we scroll again only when it changes. */
  #scrolledFor = ''

  /** @param {{onChange: () => void, book?: Book}} options onChange is called after each redraw */
  constructor({ onChange, book }) {
    this.#onChange = onChange
    this.book = book
    this.waits = Boolean(book)

    this.element.className = 'terminal'
    this.element.onkeydown = event => this.player.press(event)
    this.picture.className = 'player-box'
    this.player = start({}, this.picture.appendChild(document.createElement('div')))
    this.player.onChange = () => this.draw()
    this.player.onward = () => this.#onward()
  }

  get isBusy() {
    return this.#tasks.size > 0
  }

  /** The entry that the live view shows. */
  get current() {
    return this.entries.findLast(entry => this.#isPast(entry, entry.span?.lines[0]?.start))
  }

  /** The line in a scene's output that has the command which the live view shows, if it shows a scene. */
  get sceneLine() {
    const { recording, frame, nextFrame, position } = this.player.playback
    const line = (nextFrame && frame?.line) || recording.lines.findLast(line => line.start <= position)
    if (this.waits || line?.comment === undefined) return undefined

    const entry = this.entries.find(entry => entry.span?.lines.includes(line))
    const echoes = entry?.output.filter(({ text }) => text.startsWith(`> ${line.text}\n`))
    const earlier = recording.commands.filter(c => !c.done && c.line === line.text && c.shown < line.start)
    return echoes?.[earlier.length]
  }

  /** Whether the reader has seen all answers. */
  get isOver() {
    return !this.isBusy && this.pending.length === 0 && this.entries.every(entry => this.isAnswered(entry))
  }

  /**
   * isAnswered reports whether the screen may show an entry's answer.
   * @param {Entry} entry
   */
  isAnswered(entry) {
    if (!this.waits || entry.isSetUp || this.failure) return true
    return Boolean(entry.span) && this.#isPast(entry, entry.span?.answered)
  }

  /**
   * #isPast reports whether the live view has reached the given time in an entry's recording.
   * @param {Entry} entry
   */
  #isPast({ span }, time = 0) {
    return span?.recording !== this.player.recording || time <= this.player.playback.position
  }

  /**
   * continues reports whether an experiment can reuse the current cluster, which must have run exactly its earlier
   * commands.
   * @param {Experiment} experiment
   */
  continues({ earlier = [] }) {
    return !this.isBusy && earlier.length > 0 && earlier.join('\n') === this.typed.join('\n')
  }

  /**
   * begin sets up an experiment. If the cluster is already in the right state, it runs the first command right away.
   * @param {Experiment} experiment
   */
  begin(experiment = this.#experiment) {
    const { earlier = [], lines, pauses = [], plain = false } = experiment
    const continues = this.continues(experiment)
    if (continues) this.#skipSetUp()
    else this.stop()

    this.#experiment = experiment
    this.entries = continues ? this.entries.map(entry => ({ ...entry, isSetUp: true })) : []
    this.failure = ''
    this.player.isPlain = plain

    const count = this.waits ? countSetUp(lines) : lines.length
    const atOnce = [...(continues ? [] : earlier), ...lines.slice(0, count)]
    this.pending = lines.slice(count)
    for (const [i, line] of atOnce.entries()) {
      if (pauses[i] > 0) this.#enqueue(() => this.#replayPause(pauses[i]))
      this.#enqueue(() => this.#show(line, this.waits))
    }
    if (atOnce.length === 0) this.#next()
  }

  /** #onward returns the Next button's label and action for when the live view has no more frames. */
  #onward() {
    const [line] = this.pending
    if (!this.book || this.isBusy || this.failure) return undefined
    if (line === undefined) return { label: 'Read on', action: this.book.readOn }
    return { label: `Next: ${line}`, action: () => this.#next() }
  }

  #next() {
    const line = this.pending.shift()
    if (line !== undefined) this.type(line)
  }

  /** @param {string} line */
  type(line) {
    this.#enqueue(() => this.#show(line, false))
  }

  /**
   * idle advances the cluster's clock a little, unless a command is running or the live view has frames left to show.
   */
  async idle() {
    const cluster = this.#cluster
    if (!cluster || this.isBusy || this.player.playback.nextFrame) return

    this.#queue = this.#idleStep(cluster).catch(error => {
      if (cluster === this.#cluster) this.stop(error.message)
    })
    await this.#queue
  }

  /**
   * #idleStep lets the cluster run by itself for a moment, and adds that to the pause before the next command.
   * @param {Cluster} cluster
   */
  #idleStep(cluster) {
    const next = this.typed.length
    this.pauses[next] = (this.pauses[next] ?? 0) + 1
    return cluster.run('')
  }

  /** @param {number} steps */
  async #replayPause(steps) {
    const cluster = this.#cluster
    for (let i = 0; cluster && i < steps; i++) {
      this.progress = `Replaying a pause: ${Math.round((100 * i) / steps)}%`
      await this.#idleStep(cluster)
    }
    this.progress = ''
  }

  /**
   * stop terminates the cluster, even in mid-command. In the playground, a restart replays the commands that had
   * finished.
   */
  stop(failure = '') {
    if (!this.waits && this.typed.length > 0) this.#experiment = { lines: this.typed, pauses: this.pauses }

    this.#tasks.clear()
    this.#cluster?.stop(failure)
    this.#cluster = undefined
    this.typed = []
    this.pauses = []
    this.progress = ''
    this.failure = failure

    this.player.disconnect(failure && 'The cluster has stopped.')
  }

  /** @param {() => Promise<void>} task */
  #enqueue(task) {
    this.#tasks.add(task)
    this.player.draw()

    this.#queue = this.#queue.then(async () => {
      try {
        if (this.#tasks.has(task)) await task()
      } catch (error) {
        if (this.#tasks.has(task)) this.stop(/** @type {Error} */ (error).message)
      }
      this.#tasks.delete(task)
      this.player.draw()
    })
  }

  /** @param {string} line @param {boolean} isSetUp */
  async #show(line, isSetUp) {
    const { player } = this
    /** @type {Entry} */
    const entry = { line, output: [], isSetUp }
    this.entries = [...this.entries.slice(1 - SCROLLBACK), entry]

    const before = player.recording
    const known = [...before.lines]
    if (this.waits) player.playback.skip()
    await this.#run(line)

    const { recording } = player
    const lines = recording.lines.filter(line => !known.includes(line))
    const lastRest = lines.flatMap(line => line.frames).at(-1)?.end ?? Infinity // the command may finish later
    entry.span = { recording, lines, answered: Math.min(recording.commands.at(-1)?.shown ?? 0, lastRest) }

    const startsCluster = countSetUp([line]) > 0 && recording !== before
    if (isSetUp || startsCluster) this.#skipSetUp()
    else if (this.waits) this.#play()
  }

  /** #play starts the latest command's first frame and scrolls the terminal into view. */
  #play() {
    this.player.playback.next()
    this.player.draw()
    this.element.querySelector('.screen')?.scrollIntoView({ block: 'nearest' })
  }

  #skipSetUp() {
    this.player.recording.endPreparation()
    this.player.playback.skip()
  }

  /** @param {string} line */
  async #run(line) {
    const lab = labOf(line)
    if (lab && (await isBuilt(lab))) {
      await this.#start(lab)
      this.typed = [commandOf(lab)]
      this.pauses = []
    } else if (line.startsWith('make ')) {
      const refusal = `${line} needs a terminal; the browser supports only make run, and only the bugs from the chapters`
      if (!this.#cluster) throw new Error(refusal)
      this.#print(`${refusal}\n`, true)
    } else {
      await this.#cluster?.run(line)
      this.typed.push(line)
    }
  }

  /** @param {{stage: string, bug?: string}} lab */
  async #start(lab) {
    this.#cluster?.stop('')
    this.#cluster = new Cluster({
      loaded: part => this.#report(`Loading stage ${lab.stage}: ${Math.round(part * 100)}%`),
      print: (text, isError) => this.#print(text, isError),
      receive: events => this.#receive(events),
    })

    this.#report(`Starting stage ${lab.stage}`)
    await this.#cluster.start(lab)
    this.progress = ''
  }

  /** @param {string} progress */
  #report(progress) {
    this.progress = progress
    this.draw()
  }

  /** @param {string} text @param {boolean} isError */
  #print(text, isError) {
    const entry = this.entries.at(-1)
    if (entry) entry.output = [...entry.output.slice(1 - SCROLLBACK), { text, isError }]
    this.draw()
  }

  /** @param {Event[]} events */
  #receive(events) {
    const isNewCluster = Boolean(events[0]?.cluster)
    if (isNewCluster) this.player.connect({ run: async line => this.type(line), virtual: true, waits: this.waits })
    this.player.receive(events)
  }

  draw() {
    const { element, picture } = this
    const hadFocus = element.contains(document.activeElement)

    element.ariaBusy = String(this.isBusy)
    picture.dataset.progress = this.failure ? 'No cluster is running.' : this.progress || 'Setting up'
    picture.classList.toggle('empty', this.typed.length === 0 || (this.isBusy && this.#setsUp))
    render(element, terminalView(this))

    if (hadFocus && !element.contains(document.activeElement)) this.focus() // the button was replaced
    this.#scroll()
    this.#onChange()
  }

  get #setsUp() {
    return Boolean(this.entries.at(-1)?.isSetUp)
  }

  /** focus moves the focus to the Next button in an experiment, or to the prompt in the playground. */
  focus() {
    const control = this.waits ? this.picture.querySelector('[data-do=next]') : this.element.querySelector('input')
    if (control instanceof HTMLElement) control.focus({ preventScroll: true })
  }

  /**
   * #scroll keeps the current entry in view as it changes. If a finished entry is too tall to fit, it shows the
   * beginning. A scene's current command goes to the top, so that no outdated answer stands beside the live view.
   */
  #scroll() {
    const screen = /** @type {HTMLElement} */ (this.element.querySelector('.screen'))
    const entry = /** @type {HTMLElement | null} */ (
      screen.querySelector('[aria-current]') ?? screen.querySelector('[role=log] > :last-child')
    )
    const state = `${entry?.offsetTop} ${entry?.offsetHeight} ${this.isBusy}`
    if (!entry || state === this.#scrolledFor) return
    this.#scrolledFor = state

    const end = entry.offsetTop + entry.offsetHeight - screen.clientHeight
    if (entry.matches('samp')) screen.scrollTo(0, entry.offsetTop)
    else screen.scrollTo(0, this.isBusy ? end : Math.min(entry.offsetTop, end))
  }
}
