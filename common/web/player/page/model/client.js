// Works out whether the client is still waiting for a request. The network can deliver a request or its response long
// after the command that sent it has timed out, and the recording shows that like any other delivery.
/** @import { Command, Delivery } from './events.js' */

export class Client {
  /** The commands that haven't ended. There can be several, because of "after". @type {{line: string, at: number}[]} */
  #running = []
  /** The time at which a command last ended. */
  #lastEnd = -Infinity
  /** The requests that have no response yet, by node and ID. @type {Map<string, Delivery>} */
  #unanswered = new Map()

  /** @param {Command} command @param {number} at */
  addCommand({ line, done }, at) {
    if (!done) {
      this.#running.push({ line, at })
      return
    }

    const ended = this.#running.find(command => command.line === line)
    this.#running = this.#running.filter(command => command !== ended)
    this.#lastEnd = at
  }

  /**
   * addMessage returns a message as the client experiences it. It's marked as late if the client has stopped waiting.
   * A late response also counts as lost, because the client never sees it.
   * @param {Delivery} message
   * @returns {Delivery}
   */
  addMessage(message) {
    if (message.from === 'client') {
      this.#unanswered.set(`${message.to} ${message.id}`, message)
      return this.hasStoppedWaiting(message) ? { ...message, late: true } : message
    }
    if (message.to !== 'client' || message.lost) return message

    const key = `${message.from} ${message.id}`
    const request = this.#unanswered.get(key)
    this.#unanswered.delete(key)
    return request && this.hasStoppedWaiting(request) ? { ...message, late: true, lost: true } : message
  }

  /**
   * hasStoppedWaiting reports whether every command that could have sent a request has ended.
   * @param {Delivery} request
   */
  hasStoppedWaiting({ sent }) {
    return sent <= this.#lastEnd && this.#running.every(command => command.at > sent)
  }
}
