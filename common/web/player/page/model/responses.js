// The captions for the end of a client's request. What the client got matters more than how the nodes got there.
/** @import { Call } from './calls.js' */
/** @import { Caption, Phrase } from './claims.js' */
/** @import { Node } from './node.js' */
/** @import { Scene } from './scene.js' */
import { earlierAttempt, isWrite, outcomeOf, writesTo } from './calls.js'
import { alarm, caption, named, say, tallied, they } from './claims.js'
import { fieldsOf } from './events.js'
import { isSuccess } from './messages.js'
import { leaderOf, namesakeOf } from './node.js'
import { canReachMajority, isReached, pollOf } from './quorum.js'
import { differingKeys, divergedKeys, readsDivergedCopy, reports, valueOf } from './stores.js'
import { whyStuck } from './summary.js'
import { quote, spell } from './words.js'

/**
 * serverOf names the node that a request went to, for a caption that states the outcome of that request.
 * @param {Call} call
 */
export const serverOf = call => named(call.request.to, { outcome: outcomeOf(call) })

/** The reason for each error code. @type {Record<string, string>} */
const REFUSALS = {
  not_leader: 'it isn’t the leader',
  stale: 'its data may be out of date',
  session_expired: 'it doesn’t know the client’s session',
}

/**
 * surpriseIn returns a caption if the outcome of a request is the main news, whatever else happens in the frame.
 * @param {Scene} scene
 * @param {Call} call
 * @returns {Caption | undefined}
 */
export function surpriseIn(scene, call) {
  const { request, response, missed } = call
  const server = serverOf(call)
  const asked = quote(request.text)

  if (request.lost) {
    return caption(say`${asked} is lost on its way to ${server}.`, 'To the client, this looks like a lost response.')
  }
  if (!response) return undefined
  if (response.late) {
    const headline = say`${server} responds to ${asked}, but the client has stopped waiting.`
    const isExecuted = isWrite(request) && isSuccess(response)
    return caption(headline, isExecuted ? 'The write has taken effect, but the client doesn’t know that.' : '')
  }
  if (response.lost) {
    const detail = 'The client can’t tell whether its request was executed.'
    return caption(say`${server} responds, but the response is lost.`, detail)
  }
  if (missed) return wrongRead(scene, call, missed)

  const node = scene.nodes.find(node => node.name === request.to)
  const outcome = outcomeOf(call)
  if (outcome === 'unknown') return undefined
  if (outcome === 'refused') {
    const reason = node && reasonToRefuse(scene, node, call)
    const what = fieldsOf(request).op === 'register' ? 'to open a session' : asked
    const headline = say`${server} refuses ${what}${reason ? say`, because ${reason}` : ` with ${quote(response.text)}`}.`
    const isLogged = scene.frame?.turns.some(({ before, after }) => after.commit_index > before.commit_index)
    const isCutOff = node && node.voters.length > 0 && !canReachMajority(scene, node)
    const obstacle = obstacleIn(scene) || (isCutOff ? `${node.name} can’t reach a majority of the cluster.` : '')
    return caption(headline, isLogged ? 'The entry is committed, but it doesn’t change the store.' : obstacle)
  }

  const entry = node?.log.findLast(entry => entry.text === request.text)
  if (entry && node?.retries.includes(entry.index)) {
    const detail = 'It repeats the first response, which it kept in the client’s session.'
    return caption(say`${server} has seen this request before, so it doesn’t apply it again.`, detail)
  }

  const first = earlierAttempt(scene.calls ?? [], call)?.response
  const isRepeated = isWrite(request) && first && fieldsOf(first).ok && !fieldsOf(first).notSwapped
  if (outcome === 'not swapped') {
    const detail = isRepeated
      ? 'The first attempt did swap, but the client never found out.'
      : 'The store stays as it was, and the client gets “not swapped”.'
    return caption(
      say`${server} doesn’t swap, because ${fieldsOf(request).key} doesn’t have the expected value.`,
      detail,
    )
  }
  if (!isRepeated) return repeatedOnFollowers(scene, call)

  const report = fieldsOf(request).op === 'append' ? alarm : caption // repeating a put or a delete is harmless
  const fate = first.late ? 'came too late' : 'was lost'
  return report(say`${server} applies ${asked} a second time.`, `The first attempt worked, but its response ${fate}.`)
}

/** @param {Scene} scene @param {Node} node @param {Call} call */
function reasonToRefuse(scene, node, { request, response }) {
  const code = response?.text ?? ''
  const { key } = fieldsOf(request)
  const write = writesTo(scene.calls ?? [], key).findLast(call => outcomeOf(call) === 'ok')?.request
  const isBehind = write && fieldsOf(write).op === 'put' && valueOf(node, key) !== fieldsOf(write).value
  if (code === 'stale' && isBehind && reports(node, key)) return `it hasn’t applied the client’s ${quote(write.text)}`

  const round = pollOf(scene, node.name, 'read')
  if (round && !isReached(round)) return say`only ${tallied(round, 'confirms')} that it still leads`
  if (!node.traced || node.role === 'leader') return REFUSALS[code]
  if (namesakeOf(node, scene.nodes) && node.voters.length === 0) return `the cluster knows only the old ${node.name}`
  return code === 'unavailable' && !node.leader ? 'it doesn’t know of a leader' : REFUSALS[code]
}

/**
 * repeatedOnFollowers describes a retried append whose first attempt timed out after reaching some of the followers.
 * @param {Scene} scene
 * @param {Call} call
 */
function repeatedOnFollowers({ calls = [] }, call) {
  const twice = earlierAttempt(calls, call)?.reached?.filter(name => call.reached?.includes(name)) ?? []
  if (twice.length === 0 || fieldsOf(call.request).op !== 'append') return undefined

  return alarm(
    say`${they(twice, 'has')} now received ${quote(call.request.text)} twice.`,
    say`${serverOf(call)} reports success, but a follower applies every attempt, even one that times out.`,
  )
}

/** @param {Scene} scene @param {Call} call @param {Call} missed */
function wrongRead(scene, call, missed) {
  const { features, violations } = scene
  const server = serverOf(call)
  const value = quote(call.response?.text)
  const acknowledged = `${quote(missed.request.text)} was acknowledged`
  if (outcomeOf(call) === 'stale') {
    if (readsDivergedCopy(scene, call)) {
      const detail = `${acknowledged}, but ${server.text} doesn’t have that write, and nobody will resend it.`
      return alarm(say`${server} has diverged and responds with ${value}.`, detail)
    }

    const detail = `${acknowledged}, but ${server.text}’s store doesn’t reflect it.`
    return alarm(say`${server} responds with ${value}, which is stale.`, detail)
  }

  let reason = `it’s missing from ${server.text}’s store`
  if (!features.includes('log')) reason = `${server.text} kept it only in memory`
  if (violations?.['Leader Completeness']) reason = 'a later leader didn’t have it'

  const othersDiffer = differingKeys(scene.nodes).has(fieldsOf(call.request).key)
  const loss = othersDiffer ? say`${server} has lost a write, so it` : say`A write has been lost, so ${server}`
  return alarm(say`${loss} responds with ${value}.`, `${acknowledged}, but ${reason}.`)
}

/** @param {Scene} scene @returns {Phrase | string} */
function obstacleIn(scene) {
  const hasLeader = leaderOf(scene.nodes) || scene.nodes.length === 1
  const noLeader = scene.features.includes('log')
    ? 'There is no leader at the moment.'
    : 'The leader is down, and no other node can take over.'
  return whyStuck(scene) ?? (hasLeader ? '' : noLeader)
}

/**
 * describeCall returns the caption for a request that no step of Raft explains.
 * @param {Scene} scene
 * @param {Call} call
 * @returns {Caption}
 */
export function describeCall(scene, call) {
  const { request, response, copies = [], reached = [] } = call
  const server = serverOf(call)
  const asked = quote(request.text)
  const result = quote(response?.text)
  const isOK = outcomeOf(call) === 'ok'

  const poll = copies.length > 0 && pollOf(scene, request.to, 'copies')
  if (poll) {
    const confirmed = say`${tallied(poll, 'has')} confirmed the write`
    const majority = spell(poll.tallies[0].needed)
    if (isOK) {
      const detail = isReached(poll) ? `It only waits for a majority, which is ${majority}.` : 'That isn’t a majority.'
      return caption(say`${confirmed}, and ${server} responds to the client.`, detail)
    }
    if (!isReached(poll)) {
      const keepers = reached.filter(name => scene.nodes.some(node => node.name === name && node.state === 'running'))
      const kept = keepers.length > 0 ? say` Even so, ${they(keepers, 'keeps')} the write.` : ''
      const effect = response ? `responds with ${result}` : 'hasn’t responded'
      return caption(say`Only ${confirmed}, so ${server} ${effect}.`, say`A majority is ${majority}.${kept}`)
    }
  }

  if (!response) return caption(say`The client has no response to ${asked} from ${server}.`, obstacleIn(scene))
  if (!isOK) {
    const doubt = isWrite(request) ? 'The client can’t tell whether the write will be applied.' : ''
    return caption(say`${server} can’t complete ${asked}, and responds with ${result}.`, obstacleIn(scene) || doubt)
  }

  if (!['get', 'list'].includes(fieldsOf(request).op)) {
    return caption(say`${server} executes ${asked} and responds to the client.`)
  }
  if (!scene.features.includes('cluster')) return caption(say`${server} responds with ${result} from its store.`)
  const { within } = fieldsOf(request)
  const bound = within ? `The client accepts a value that is up to ${within} stale.` : ''
  const detail = say`${bound} ${compareValues(scene, call)}`
  return caption(say`${server} responds with ${result} without asking any other node.`, detail)
}

/** @param {Scene} scene @param {Call} call */
function compareValues(scene, { request }) {
  const { key } = fieldsOf(request)
  const server = scene.nodes.find(node => node.name === request.to)
  if (!server || !reports(server, key)) return ''
  if (divergedKeys(scene, server).includes(key)) return `Its copy of ${key} has diverged, and nothing will repair it.`

  const others = scene.nodes.filter(node => reports(node, key) && valueOf(node, key) !== valueOf(server, key))
  return others.length > 0 ? say`The value is different on ${named(others.map(node => node.name))}.` : ''
}
