// Runs a stage's lab in a web worker. The lab uses virtual time, which stands still between commands.
/** @import { Event } from '../../web/player/page/model/events.js' */
import { loadProgram } from '../cores/load.js'
import { requireServer } from '../cores/server.js'
import { commandOf } from './lines.js'

/**
 * @typedef {object} Report a message from the worker, with exactly one field set
 * @property {string} [output] text to print in the terminal
 * @property {string} [error] text to print as an error
 * @property {string} [events] new events, as a JSON array; a cluster's first event describes the cluster
 * @property {true} [ready] the cluster has settled and is waiting for a command
 * @property {string} [ended] the program's final output, if it has exited
 *
 * @typedef {object} Listener
 * @property {(part: number) => void} loaded called with the fraction of the program downloaded, from 0 to 1
 * @property {(text: string, isError: boolean) => void} print
 * @property {(events: Event[]) => void} receive
 */

/**
 * Seconds of silence after which the worker is considered hung. A healthy lab reports several times per virtual second.
 * The count begins with its first report, because on a busy machine the browser can take any time to start the program.
 */
const SILENCE = 20

/** The URL of the playground's directory, derived from this script's own URL. */
export const HOME = /** @type {HTMLScriptElement} */ (document.currentScript).src.replace(
  /assets\/site\/\w+\/\w+\.js$/,
  'playground/',
)

/** The programs that have been loaded, by stage. @type {Map<string, WebAssembly.Module>} */
const programs = new Map()

/**
 * isBuilt reports whether a lab is available in the browser. Only the bugs used by the book's experiments are compiled
 * in.
 * @param {{stage: string, bug?: string}} lab
 */
export async function isBuilt(lab) {
  if (!lab.bug) return true

  requireServer()
  const response = await fetch(`${HOME}labs.txt`)
  return (await response.text()).split('\n').includes(commandOf(lab))
}

export class Cluster {
  #listener
  /** @type {Worker | undefined} */
  #worker
  #stopped = new AbortController()
  /** Settles the promise of the latest start or run. @type {{resolve: () => void, reject: (why: Error) => void}} */
  #waiting = { resolve() {}, reject() {} }
  /** @type {ReturnType<typeof setInterval> | undefined} */
  #watchdog

  /** @param {Listener} listener */
  constructor(listener) {
    this.#listener = listener
  }

  /**
   * start loads a stage and resolves when its cluster is ready. Like run, it rejects if the cluster stops.
   * @param {{stage: string, bug?: string}} lab
   */
  async start({ stage, bug }) {
    const { signal } = this.#stopped
    const module = programs.get(stage) ?? (await loadProgram(`${HOME}stage${stage}`, this.#listener.loaded, signal))
    programs.set(stage, module)
    signal.throwIfAborted()

    this.#worker = new Worker(`${HOME}worker.js`)
    this.#worker.onmessage = ({ data }) => this.#handle(data)
    this.#worker.onerror = ({ message }) => this.stop(`The cluster has crashed. ${message ?? ''}`)
    await this.#ask({ module, name: bug ? `${stage}-${bug}` : stage })
  }

  /**
   * run executes a command and resolves when the cluster has settled. Calls must not overlap. An empty line just
   * advances virtual time a little.
   * @param {string} line
   */
  run(line) {
    const settled = this.#ask(line)
    if (!this.#stopped.signal.aborted) this.#watch()
    return settled
  }

  /** @param {string} reason the error message for pending and future calls to start and run */
  stop(reason) {
    this.#stopped.abort(new Error(reason))
    this.#worker?.terminate()
    clearInterval(this.#watchdog)
    this.#waiting.reject(this.#stopped.signal.reason)
  }

  /** @param {unknown} message @returns {Promise<void>} */
  #ask(message) {
    return new Promise((resolve, reject) => {
      this.#stopped.signal.throwIfAborted()
      this.#waiting = { resolve, reject }
      this.#worker?.postMessage(message)
    })
  }

  /**
   * #watch restarts the watchdog. It counts one-second ticks rather than elapsed time, so that a page frozen by the
   * browser isn't mistaken for a hung worker.
   */
  #watch() {
    let seconds = 0
    clearInterval(this.#watchdog)
    this.#watchdog = setInterval(() => {
      seconds++
      if (seconds === SILENCE) this.stop('The cluster wasn’t responding and was stopped.')
    }, 1000)
  }

  /** @param {Report} report */
  #handle({ output, error, events, ready, ended }) {
    if (this.#stopped.signal.aborted) return
    this.#watch()

    if (output) this.#listener.print(output, false)
    if (error) this.#listener.print(error, true)
    if (events) this.#listener.receive(JSON.parse(events))
    if (ended !== undefined) this.stop(`The cluster exited: ${ended.trim().split('\n')[0]}`)
    if (ready) {
      clearInterval(this.#watchdog)
      this.#waiting.resolve()
    }
  }
}
