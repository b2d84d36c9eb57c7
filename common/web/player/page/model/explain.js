// Explains a single step, for “Why?” and “Every message”.
/** @import { Check } from './checks.js' */
/** @import { Delivery, Process, Step } from './events.js' */
/** @import { Act, Turn } from './timeline.js' */
import { checksOf } from './checks.js'
import { actionsOf } from './actions.js'
import { nameOf, receivedIn } from './events.js'
import { labelOf } from './messages.js'
import { describeStore } from './stores.js'
import { called, names } from './words.js'

/**
 * @typedef {object} Explanation
 * @property {string} headline
 * @property {string} [cause]
 * @property {Check[]} [checks]
 * @property {Step['because']} [reasons] in the node's own words
 * @property {string} [effect]
 * @property {string} [output] a command's output
 */

/** @param {Act} act @returns {Explanation} */
export function explain({ turn, process, message, command, store, faults, gap }) {
  if (gap)
    return { headline: 'Some steps aren’t shown here.', effect: 'Tracing them would slow the busy cluster down.' }
  if (turn) return explainTurn(turn)
  if (process) return explainProcess(process)
  if (message) return explainMessage(message)
  if (store)
    return { headline: `${nameOf(store.node)} reports the contents of its store.`, output: describeStore(store) }
  if (command) return { cause: 'a command has finished', headline: `> ${command.line}`, output: command.answer }
  return { headline: faults ? 'The network faults change.' : '' }
}

/** @param {Turn} turn */
function explainTurn(turn) {
  const { step, after } = turn
  const ignores = step.because?.some(reason => reason.rule === 'ignored')
  const [first = ignores ? 'ignores the message' : 'changes nothing', ...rest] = [
    ...actionsOf(turn),
    ...describeSends(step),
  ]

  const checks = checksOf(turn)
  const reasons = step.because?.filter(({ section }) => {
    if (checks.length === 0) return true
    return section && !checks.some(check => check.section === section)
  })

  const effect = rest.map(action => `It ${action}.`).join(' ')
  return { cause: causeOf(step), headline: `${after.name} ${first}.`, checks, reasons, effect }
}

/** @param {Step} step */
function causeOf(step) {
  const received = receivedIn(step)
  const messages = [...new Set(received.map(m => m.kind))].map(kind => {
    const senders = received.filter(m => m.kind === kind).map(m => m.from)
    return `${kind ?? 'a message'} from ${names(senders)}`
  })

  if (messages.length > 0) return `${nameOf(step.node)} receives ${messages.join(', ')}`
  return (step.inputs ?? []).map(({ kind, text }) => (text ? `${kind}: ${text}` : kind)).join(', ')
}

/** @param {Step} step */
function describeSends({ send = [] }) {
  return [...new Set(send.map(labelOf))].map(label => {
    const receivers = send.filter(m => labelOf(m) === label).map(m => m.to)
    return `sends “${label}” to ${names(receivers)}`
  })
}

/** @param {Process} process */
function explainProcess({ node, state, wiped }) {
  const name = nameOf(node)
  if (wiped) return { headline: `${name} loses its disk.`, effect: 'Its term and its log are gone.' }

  switch (state) {
    case 'running':
      return { headline: `${name} is running.` }
    case 'paused':
      return { headline: `${name} is paused.`, effect: 'It keeps its memory, and its messages queue up.' }
    case 'dead':
      return { headline: `${name} dies.`, effect: 'Everything in its memory is lost.' }
    default:
      return { headline: `${name} has left the cluster.` }
  }
}

/** @param {Delivery} m */
function explainMessage(m) {
  const cause = `${m.kind ?? 'a message'} from ${nameOf(m.from)} to ${nameOf(m.to)}`
  if (m.late && m.to === 'client') {
    return { cause, headline: `${nameOf(m.from)} responds with “${labelOf(m)}”, but the client has stopped waiting.` }
  }
  if (m.lost) return { cause, headline: `“${labelOf(m)}” is lost on its way to ${called(m.to)}.` }

  const receiver = m.to === 'client' ? 'The client' : nameOf(m.to)
  return { cause, headline: `${receiver} receives “${labelOf(m)}” from ${called(m.from)}.` }
}
