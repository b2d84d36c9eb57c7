// The words of the step panel, and the sentence about the whole cluster.
/** @import { Check } from './checks.js' */
/** @import { Delivery, Process, Step } from './events.js' */
/** @import { Picture } from './recording.js' */
/** @import { Act, Turn } from './timeline.js' */
import { checksOf } from './checks.js'
import { deedsOf, plainDeedOf } from './deeds.js'
import { nameOf, receivedIn } from './events.js'
import { labelOf } from './messages.js'
import { isCampaigning, leaderOf } from './node.js'
import { compareStores, describeStore } from './stores.js'
import { names } from './words.js'

/**
 * @typedef {object} Explanation
 * @property {string} headline
 * @property {string} [cause]
 * @property {Check[]} [checks]
 * @property {Step['because']} [reasons] in the node's own words
 * @property {string} [effect]
 * @property {string} [output] of a command
 */

/**
 * actorOf returns the name of the node that acts, if one does.
 * @param {Act} act
 */
export function actorOf({ turn, process, message, store }) {
  if (message) return message.lost ? '' : nameOf(message.to)
  return nameOf(turn?.step.node ?? process?.node ?? store?.node ?? '')
}

/** @param {Act} act @returns {Explanation} */
export function explain({ turn, process, message, command, store, gap, rest }) {
  if (rest) return { headline: 'Time stands still until your next command.', effect: 'Back goes through the steps.' }
  if (gap) return { headline: 'Steps are left out here.', effect: 'Tracing them would slow the busy cluster down.' }
  if (turn) return explainTurn(turn)
  if (process) return explainProcess(process)
  if (message) return explainMessage(message)
  if (store) return { headline: `${nameOf(store.node)} reports what it stores by now.`, output: describeStore(store) }
  if (command) return { cause: 'a command is done', headline: `> ${command.line}`, output: command.answer }
  return { headline: 'Before the next step', effect: 'Next goes to it. Choose a node to see what it knows.' }
}

/**
 * explainPlainly is for a reader who doesn't know of terms and logs yet.
 * @param {Act} act
 * @returns {Explanation}
 */
export function explainPlainly(act) {
  if (!act.turn) return { ...explain(act), cause: undefined }

  // Without their names, the followers' steps are one sentence, which stays long enough to be read.
  const { name, role } = act.turn.after
  return { headline: `${role === 'follower' ? 'A follower' : name} ${plainDeedOf(act.turn)}.` }
}

/** @param {Turn} turn */
function explainTurn(turn) {
  const { step, after } = turn
  const ignores = step.because?.some(reason => reason.rule === 'ignored')
  const [first = ignores ? 'ignores the message' : 'changes nothing', ...rest] = [...deedsOf(turn), ...sendings(step)]

  const checks = checksOf(turn)
  const reasons = step.because?.filter(({ section }) => {
    if (checks.length === 0) return true
    return section && !checks.some(check => check.section === section)
  })

  const effect = rest.map(deed => `It ${deed}.`).join(' ')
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
function sendings({ send = [] }) {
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
      return { headline: `${name} runs.` }
    case 'paused':
      return { headline: `${name} is paused.`, effect: 'It keeps its memory, and its messages wait.' }
    case 'dead':
      return { headline: `${name} dies.`, effect: 'All that it had in memory is lost.' }
    default:
      return { headline: `${name} is gone from the cluster.` }
  }
}

/** @param {string} id */
const called = id => (id === 'client' ? 'the client' : nameOf(id))

/** @param {Delivery} m */
function explainMessage(m) {
  const cause = `${m.kind ?? 'a message'} from ${nameOf(m.from)} to ${nameOf(m.to)}`
  if (m.lost) return { cause, headline: `“${labelOf(m)}” gets lost on its way to ${called(m.to)}.` }

  const receiver = m.to === 'client' ? 'The client' : nameOf(m.to)
  return { cause, headline: `${receiver} receives “${labelOf(m)}” from ${called(m.from)}.` }
}

/**
 * summarize returns the state of the cluster, and maybe a remark on it.
 * @param {Picture} picture
 */
export function summarize({ nodes, features }) {
  if (!features.includes('cluster') || nodes.length === 0) return []
  if (!features.includes('log')) return [compareStores(nodes)]

  const leader = leaderOf(nodes)
  if (leader) {
    const rivals = nodes.filter(node => node.role === 'leader' && node !== leader).map(node => node.name)
    const remark = rivals.length > 0 ? `Also acting as leader: ${names(rivals)}.` : ''
    return [`${leader.name} leads term ${leader.term}.`, remark]
  }

  const candidates = nodes.filter(isCampaigning).map(node => node.name)
  if (candidates.length === 0) return ['No leader.']
  return ['No leader.', `${names(candidates)} ${candidates.length === 1 ? 'wants' : 'want'} to be elected.`]
}
