// A terminal runs lines on a cluster in the browser, and has a player that shows it.
/** @import { Event } from '../../web/player/page/model/events.js' */
import { start } from '../../web/player/page/start.js'
import { render } from '../../web/player/page/view/dom.js'
import { Cluster } from './cluster.js'
import { labOf } from './lines.js'
import { terminalView } from './view.js'

/**
 * @typedef {object} Experiment
 * @property {string[]} [earlier] make the cluster that it continues; the first one starts a lab
 * @property {string[]} lines
 * @property {boolean} [plain] whether its picture has no logs and rules
 *
 * @typedef {{line: string, output: {text: string, isError: boolean}[]}} Entry
 */

/** The screen keeps this many commands, and of each one this many pieces of output. */
const SCROLLBACK = 200

const LAST_STAGE = 'make run STAGE=7'

export class Terminal {
  element = document.createElement('div')
  /** Has the player. The page gives it a place and a size. */
  picture = document.createElement('div')

  /** What the screen shows. @type {Entry[]} */
  entries = []
  /** The lines that wait for the reader to go on. @type {string[]} */
  pending = []
  /** All lines that the cluster has got, from the one that has started it. @type {string[]} */
  typed = []
  /** What the terminal is busy with, if that takes long. */
  progress = ''
  /** Why there's no cluster. */
  failure = ''

  /** @type {Experiment} */
  #experiment = { lines: [] }
  /** @type {Cluster | undefined} */
  #cluster
  /** Tasks run one after the other. When the cluster is stopped, those that wait are dropped. */
  #queue = Promise.resolve()
  /** @type {Set<() => Promise<void>>} */
  #tasks = new Set()
  #onChange

  /** @param {() => void} onChange is called when typed or pending may have changed */
  constructor(onChange) {
    this.#onChange = onChange
    this.element.className = 'terminal'
    this.picture.className = 'player-box'
    this.player = start({}, this.picture.appendChild(document.createElement('div')))
  }

  get isBusy() {
    return this.#tasks.size > 0
  }

  /**
   * begin shows an experiment, and runs it up to its first answer. It keeps the cluster if that is the right one.
   * @param {Experiment} experiment
   */
  begin(experiment = this.#experiment) {
    const { earlier = [], lines, plain = false } = experiment
    const continues = !this.isBusy && earlier.length > 0 && earlier.join('\n') === this.typed.join('\n')
    if (!continues) this.stop()

    this.#experiment = experiment
    this.entries = []
    this.pending = [...lines]
    this.failure = ''
    this.player.isPlain = plain
    this.player.draw()

    if (!continues) this.#replay(earlier)
    if (labOf(lines[0])) this.next()
    this.next()
  }

  /** next runs the first line that is pending. */
  next() {
    this.#enqueue(async () => {
      const line = this.pending.shift()
      if (line !== undefined) await this.#show(line)
    })
  }

  /** all runs all lines that are pending. */
  all() {
    const { pending } = this
    this.#enqueue(async () => {
      while (pending.length > 0) await this.#show(pending.shift() ?? '')
    })
  }

  /** @param {string} line */
  type(line) {
    this.#enqueue(() => this.#show(line))
  }

  /** @param {string[]} lines */
  paste(lines) {
    this.pending = lines
    this.next()
  }

  /** stop ends the cluster, whatever it's doing. To start again means to repeat the lines that have worked. */
  stop(failure = '') {
    if (this.typed.length > 0)
      this.#experiment = { lines: [...this.typed, ...this.pending], plain: this.player.isPlain }

    this.#tasks.clear()
    this.#cluster?.stop(failure)
    this.#cluster = undefined
    this.typed = []
    this.progress = ''
    this.failure = failure

    this.player.disconnect(failure && 'The cluster has stopped.')
    this.draw()
  }

  /** @param {() => Promise<void>} task */
  #enqueue(task) {
    this.#tasks.add(task)
    this.draw()

    this.#queue = this.#queue.then(async () => {
      try {
        if (this.#tasks.has(task)) await task()
      } catch (error) {
        if (this.#tasks.has(task)) this.stop(/** @type {Error} */ (error).message)
      }
      this.#tasks.delete(task)
      this.draw()
    })
  }

  /**
   * #replay runs lines without showing them.
   * @param {string[]} lines
   */
  #replay(lines) {
    lines.forEach((line, i) =>
      this.#enqueue(async () => {
        this.progress = `Repeating the lines before this experiment: ${i + 1} of ${lines.length}`
        await this.#run(line)
        this.player.playback.skip()
        this.progress = ''
      }),
    )
  }

  /** @param {string} line */
  async #show(line) {
    if (line === 'make run') line = LAST_STAGE
    this.entries = [...this.entries.slice(1 - SCROLLBACK), { line, output: [] }]
    this.draw()

    if (line.startsWith('make ') && !labOf(line)) {
      this.#print('only make run STAGE=n works here, with n from 0 to 7; other commands need a shell\n', true)
      return
    }
    await this.#run(line)
  }

  /** @param {string} line */
  async #run(line) {
    const { player } = this
    const lab = labOf(line)
    const { recording } = player

    if (lab) {
      await this.#start(lab)
      this.typed = []
    } else {
      await this.#cluster?.run(line)
    }
    this.typed.push(line)

    const isNewCluster = player.recording !== recording
    if (isNewCluster && !line.startsWith('play')) player.playback.skip() // how it has started isn't the experiment
    player.draw()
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
    if (isNewCluster) this.player.connect({ run: async line => this.type(line), virtual: true })
    this.player.receive(events)
  }

  draw() {
    const { element } = this
    const hadFocus = element.contains(document.activeElement)

    element.ariaBusy = String(this.isBusy)
    this.picture.dataset.progress = this.failure ? 'No cluster runs.' : this.progress
    this.picture.classList.toggle('empty', this.typed.length === 0)
    render(element, terminalView(this))

    if (hadFocus && !element.contains(document.activeElement)) this.focus() // the button was replaced
    this.#scroll()
    if (hadFocus && this.isBusy) element.lastElementChild?.scrollIntoView({ block: 'nearest' }) // the screen has grown
    this.#onChange()
  }

  /** focus goes to the way on. On a touch screen it avoids the prompt, because the keyboard would cover the picture. */
  focus() {
    const selector = matchMedia('(pointer: coarse)').matches ? '.filled' : '.filled, input'
    const control = /** @type {HTMLElement | null} */ (this.element.querySelector(selector))
    control?.focus({ preventScroll: true })
  }

  /** #scroll shows the end of the latest answer. If that's complete and too long, it shows the beginning. */
  #scroll() {
    const screen = /** @type {HTMLElement} */ (this.element.querySelector('.screen'))
    const past = /** @type {HTMLElement} */ (screen.firstElementChild)
    const latest = /** @type {HTMLElement | undefined} */ ([...past.querySelectorAll('.exchange')].at(-1))

    const end = past.offsetHeight - screen.clientHeight
    const beginning = latest && !this.isBusy && !this.failure ? latest.offsetTop - past.offsetTop : end
    screen.scrollTo(0, Math.min(beginning, end))
  }
}
