// Compares the client's calls in the live view with the answers that the prompt printed for them.
/** @import { Call } from '../page/model/calls.js' */
/** @import { Delivery, Event } from '../page/model/events.js' */
/** @import { View } from '../page/model/recording.js' */
import { outcomeOf } from '../page/model/calls.js'
import { fieldsOf, linkOf } from '../page/model/events.js'
import { describeOutcome } from '../page/model/speech.js'

/** @typedef {Map<string, {at: number, text: string}>} Answers what the prompt printed, by the key of the request */

/** The commands that make a call with the lab's own client, and print its outcome. */
const CALLS = /^(put|append|cas|delete|get|list|retry)\b/

/** @param {Delivery} request */
const keyOf = request => `${linkOf(request)} ${request.sent} ${request.text}`

/**
 * answersIn finds the answer to each command's last request. The earlier requests only open a session or look for the
 * leader, so the prompt doesn't print their outcomes.
 * @param {Event[]} events
 * @returns {Answers}
 */
export function answersIn(events) {
  const requests = events.flatMap(({ message }) => (message?.from === 'client' ? message : []))
  const answers = new Map()

  for (const [i, { at, command }] of events.entries()) {
    if (!command?.done || !CALLS.test(command.line)) continue

    const start = events.slice(0, i).findLast(event => event.command?.line === command.line)?.at ?? Infinity
    const own = requests.filter(({ sent }) => start <= sent && sent < at)
    const last = own.toSorted((a, b) => a.sent - b.sent).at(-1)
    if (last && fieldsOf(last).op !== 'register') answers.set(keyOf(last), { at, text: command.answer ?? '' })
  }
  return answers
}

/**
 * checkAnswers checks that no call has another outcome than the prompt printed for it.
 * @param {View} view
 * @param {Answers} answers
 */
export function* checkAnswers(view, answers) {
  for (const call of view.calls ?? []) {
    const answer = answers.get(keyOf(call.request))
    if (!answer) continue

    const shown = describeOutcome(view, call)
    const isRight = shown === 'waiting…' ? view.at <= answer.at : agrees(call, answer.text)
    if (!isRight) yield `“${call.request.text}” is shown as “${shown}”, but the prompt printed “${answer.text}”`
  }
}

/** @param {Call} call @param {string} answer */
function agrees(call, answer) {
  const outcome = outcomeOf(call)

  // One attempt can be refused although the command times out, but the client's row must not end with that refusal.
  const isEarlierAttempt = outcome === 'refused' && (!call.isDone || call.isPast)
  if (answer.startsWith('error timeout')) return outcome === 'unknown' || isEarlierAttempt
  if (answer.startsWith('error')) return outcome === 'refused'
  return outcome !== 'unknown' && answer.startsWith(call.response?.text ?? '')
}
