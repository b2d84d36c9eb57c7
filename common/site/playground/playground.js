// The page of a simulation in the browser. Its time passes only as it's shown, so one can go back and change the past.
/** @import { Program } from './simulation.js' */
import { AHEAD } from '../../web/player/page/player.js'
import { start } from '../../web/player/page/start.js'
import { h } from '../../web/player/page/view/dom.js'
import { startProgram } from '../cores/start.js'
import { Simulation } from './simulation.js'

const STAGES = new Map([
  [5, 'Leader election'],
  [6, 'Log compaction'],
  [7, 'Membership changes'],
])

/** IDLE_SPEED slows the time down while nothing happens and nothing is awaited. A simulation has only so much. */
const IDLE_SPEED = 0.1

/** SETTLE is how long a pasted line waits at most for the cluster to calm down, as in the lab. */
const SETTLE = 2000

/** An answer of more than this many characters doesn't fit beside the prompt. */
const SHORT_ANSWER = 30

/** A line that ONLY_LOOKS changes nothing, so the reader's later lines stay. */
const ONLY_LOOKS = /^(help|status|log|members|trace)\b/

class Playground {
  stage = 0
  /** The pasted lines that have yet to run. @type {string[]} */
  #pasted = []

  /** @param {Program} program */
  constructor(program) {
    this.simulation = new Simulation(program)
    this.player = start({
      run: async line => this.#type(line),
      simulate: until => this.#simulate(until),
      titleView: () => this.#titleView(),
    })

    this.player.playback.playing = true
    this.#followAddress()

    addEventListener('hashchange', () => this.#followAddress())
    this.player.root.addEventListener('paste', event => this.#paste(event))
  }

  /** #followAddress opens the stage that the address names. Other anchors, such as #main, leave the cluster alone. */
  #followAddress() {
    const named = Number(location.hash.slice(1))
    const [first] = STAGES.keys()
    if (STAGES.has(named)) this.#open(named)
    else if (!this.stage) this.#open(first)
  }

  /** @param {number} stage */
  #open(stage) {
    this.stage = stage
    this.simulation.start(stage)
    this.#pasted = []
    this.player.selection = {}
    this.#showPresent()

    const { playback } = this.player
    playback.waitForReader(playback.picture().caption)
  }

  /** @param {number} until */
  #simulate(until) {
    const { playback } = this.player
    this.simulation.advance(until)

    const isWaiting = playback.recording.waiting(playback.position).length > 0
    playback.idleSpeed = isWaiting || this.#pasted.length > 0 ? 1 : IDLE_SPEED

    const isDue = this.#pasted.length > 0 && !isWaiting && this.#isSettled()
    if (isDue) this.#run(this.#pasted.shift() ?? '')
  }

  /** #isSettled reports whether the reader has seen what the last command has caused, or enough of it. */
  #isSettled() {
    const { playback, recording } = this.player
    const answeredAt = recording.commands.at(-1)?.at ?? 0
    return playback.nextStep === undefined || playback.picture().at >= answeredAt + SETTLE
  }

  /**
   * #type runs a line at once. The reader has taken over, so the rest of what they've pasted doesn't run.
   * @param {string} line
   */
  #type(line) {
    this.#pasted = []
    this.player.showAnswers(false)
    this.#run(line)
  }

  /**
   * #paste takes several lines, and runs one after the other. Of a chapter's experiment, it takes what one types.
   * @param {ClipboardEvent} event
   */
  #paste(event) {
    const lines = (event.clipboardData?.getData('text') ?? '').trim().split(/\s*\n\s*/)
    if (lines.length < 2) return
    event.preventDefault()

    const prompted = lines.filter(line => /^[>$] /.test(line)).map(line => line.slice(2))
    const [first, ...rest] = prompted.length > 0 ? prompted : lines
    this.#type(first)
    this.#pasted = rest
  }

  /**
   * #run runs a line at the time that is shown, and forgets what came after it.
   * @param {string} line
   */
  #run(line) {
    const { player, simulation } = this
    const moment = player.playback.picture().at
    const kept = ONLY_LOOKS.test(line) ? simulation.linesAfter(moment) : []

    const stage = Number(line.match(/^make run STAGE=(\d)$/)?.[1]) // the first line of an experiment
    if (STAGES.has(stage)) {
      history.replaceState(null, '', `#${stage}`)
      this.stage = stage
      simulation.start(stage)
      simulation.run('reset', 0)
    } else {
      simulation.run(line, moment)
    }

    if (line.startsWith('make ') && !STAGES.has(stage)) this.#pasted = [] // they're meant for another cluster

    const answer = simulation.recording.commands.at(-1)?.answer ?? ''
    this.#showPresent()
    if (answer.length > SHORT_ANSWER && line !== 'reset') player.showAnswers(true)

    simulation.repeat(kept)
    player.playback.recording = simulation.recording
    player.draw()
  }

  /** #showPresent shows the latest event. A pause stays a pause. */
  #showPresent() {
    const { playback } = this.player
    const { playing } = playback

    playback.recording = this.simulation.recording
    playback.pause(playback.timeline.last.shown)
    playback.playing = playing

    this.simulation.advance(playback.timeline.now + AHEAD)
    this.player.draw()
  }

  #titleView() {
    /** @param {{target: HTMLSelectElement}} event */
    const onchange = ({ target }) => {
      location.hash = target.value
    }
    const options = [...STAGES].map(([value, title]) =>
      h('option', { value, selected: value === this.stage }, `Stage ${value}: ${title}`),
    )

    return h(
      'div.playground-title',
      {},
      h('h1', {}, 'Playground'),
      h('select.button', { 'aria-label': 'Stage', onchange }, options),
      h('button.button', { 'data-do': 'reset', title: 'reset', onclick: () => this.#type('reset') }, 'Start afresh'),
    )
  }
}

/** load starts the program, and says how that goes. */
async function load() {
  const status = /** @type {Element} */ (document.querySelector('.playground-notice [role=status]'))
  status.textContent = 'Loading the simulator…'
  status.setAttribute('aria-busy', 'true')

  try {
    return await startProgram('simulation', () => {
      throw new Error('The simulator has stopped.')
    })
  } catch (error) {
    status.textContent = `The simulator couldn’t be loaded (${error}). Check your connection, and reload this page.`
    return undefined
  } finally {
    status.removeAttribute('aria-busy')
  }
}

const program = await load()
if (program) new Playground(program)
