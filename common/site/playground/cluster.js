// A stage's lab, in a worker. Its time is virtual, and stands still between two lines.
/** @import { Event } from '../../web/player/page/model/events.js' */
import { loadProgram } from '../cores/load.js'
import { requireServer } from '../cores/server.js'
import { commandOf } from './lines.js'

/**
 * @typedef {object} Report what the worker sends, one field at a time
 * @property {string} [output] for the terminal
 * @property {string} [error] for the terminal
 * @property {string} [events] the next ones, as a JSON array; a new cluster begins with its description
 * @property {true} [ready] the cluster has settled, and waits for a line
 * @property {string} [ended] the last words of the program
 *
 * @typedef {object} Listener
 * @property {(part: number) => void} loaded gets how much of the program has arrived, from 0 to 1
 * @property {(text: string, isError: boolean) => void} print
 * @property {(events: Event[]) => void} receive
 */

/** A lab that works reports several times in each of its seconds. After this many real seconds without, it hangs. */
const SILENCE = 20

/** The playground's directory. This script is somewhere below the site's assets. */
export const HOME = /** @type {HTMLScriptElement} */ (document.currentScript).src.replace(
  /assets\/site\/\w+\/\w+\.js$/,
  'playground/',
)

/** The programs that have been loaded, by stage. @type {Map<string, WebAssembly.Module>} */
const programs = new Map()

/**
 * isBuilt reports whether a stage's program has a bug. It has only those of the book's experiments.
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
   * start loads a stage, and returns when its cluster is ready. Like run, it throws if the cluster is gone.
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
   * run runs a line, and returns when the cluster has settled. It must not be called before that. An empty line lets
   * a moment pass.
   * @param {string} line
   */
  run(line) {
    return this.#ask(line)
  }

  /** @param {string} reason is the message of the error that start and run throw from now on */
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
      this.#watch()
    })
  }

  /** #watch counts the seconds one by one, because a browser may freeze the whole page for many. */
  #watch() {
    let seconds = 0
    clearInterval(this.#watchdog)
    this.#watchdog = setInterval(() => {
      seconds++
      if (seconds === SILENCE) this.stop('The cluster hangs, so it has been stopped.')
    }, 1000)
  }

  /** @param {Report} report */
  #handle({ output, error, events, ready, ended }) {
    if (this.#stopped.signal.aborted) return
    this.#watch()

    if (output) this.#listener.print(output, false)
    if (error) this.#listener.print(error, true)
    if (events) this.#listener.receive(JSON.parse(events))
    if (ended !== undefined) this.stop(`The cluster has ended: ${ended.trim().split('\n')[0]}`)
    if (ready) {
      clearInterval(this.#watchdog)
      this.#waiting.resolve()
    }
  }
}
