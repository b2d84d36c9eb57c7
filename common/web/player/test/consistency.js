// Steps through a recording as a reader would, and finds the frames that contradict themselves or the prompt.
/** @import { Claim } from '../page/model/claims.js' */
/** @import { Diagram } from '../page/model/diagram.js' */
/** @import { Entry, Event } from '../page/model/events.js' */
/** @import { View } from '../page/model/recording.js' */
/** @import { Answers } from './answers.js' */
import { isDeepStrictEqual } from 'node:util'
import { outcomeOf } from '../page/model/calls.js'
import { diagramOf } from '../page/model/diagram.js'
import { fieldsOf, linkOf, nameOf, receivedIn } from '../page/model/events.js'
import { areApart, groupsOf } from '../page/model/groups.js'
import { entryAt } from '../page/model/node.js'
import { Playback } from '../page/model/playback.js'
import { pollsOf } from '../page/model/quorum.js'
import { Recording } from '../page/model/recording.js'
import { divergedKeys, valueOf } from '../page/model/stores.js'
import { answersIn, checkAnswers } from './answers.js'

/** The time between two checks of a frame that is playing, in milliseconds. A message takes three times as long. */
const TICK = 200

/**
 * checkFrames checks each frame while it plays and when it has come to rest. It also checks the current state just
 * before each command, which a reader would see after leaving the live view alone for a while. A scene is checked
 * twice: as if its commands had been typed, and with its comments, as the reader gets it.
 * @param {Event[]} events
 */
export function* checkFrames(events) {
  const answers = answersIn(events)
  const recording = new Recording()
  const live = new Playback(recording, { real: true })
  for (const event of events) {
    const startsCommand = event.command && !event.command.done
    if (startsCommand || event === events.at(-1)) {
      live.skip()
      yield inspect(live, answers)
    }
    recording.add({ ...event, scene: undefined, caption: undefined })
  }
  yield* stepThrough(recording, answers)

  if (!events.some(event => event.caption)) return
  const scene = new Recording()
  for (const event of events) scene.add(event)
  yield* stepThrough(
    scene,
    answers,
    events.flatMap(event => event.caption ?? []),
  )
}

/**
 * @param {Recording} recording
 * @param {Answers} answers
 * @param {string[]} comments a scene's comments, all of which the reader must see
 */
function* stepThrough(recording, answers, comments = []) {
  const playback = new Playback(recording, { waits: true })
  const diagram = diagramOf(recording, recording.timeline.first.shown)
  const unseen = new Set(comments)
  /** @type {ReturnType<typeof inspect> | undefined} */
  let previous

  while (playback.nextFrame) {
    const early = []
    for (playback.next(); playback.isPlaying; playback.advance(TICK)) {
      const view = playback.view()
      early.push(...checkClaims(view), ...checkPartition(view), ...checkAnswers(view, answers))
    }

    const result = inspect(playback, answers)
    const { headline, detail, claims } = result.caption
    result.problems.push(...checkWalls(diagram, playback.view()))
    result.problems.push(...early.map(problem => `while the frame plays, ${problem}`))
    if (comments.includes(`${headline} ${detail}`.trim())) {
      result.problems.push('the caption is a comment from the script, so nothing ties it to the moment that is shown')
    }

    const isCount = (/** @type {Claim} */ claim) => claim.tally !== undefined
    const learned =
      previous?.line === result.line && !previous?.caption.claims.some(isCount) && previous?.caption.claims
    const committed = claims.find(claim => claim.committed)?.committed
    if (committed && claims.some(isCount) && learned && learned.some(claim => claim.committed === committed)) {
      result.problems.push('the followers learned of this commit in the frame before')
    }

    unseen.delete(playback.frame?.line.comment ?? '')
    if (!playback.nextFrame) result.problems.push(...[...unseen].map(comment => `no frame showed “${comment}”`))
    yield result
    previous = result
  }
}

/** @param {Playback} playback @param {Answers} answers */
function inspect(playback, answers) {
  const view = playback.view()
  const problems = [
    ...checkClaims(view),
    ...checkPartition(view),
    ...checkArrows(view),
    ...checkOutcome(view),
    ...checkAnswers(view, answers),
    ...checkStores(view),
  ]
  if (playback.waits && !playback.frame) problems.push('the frame comes to rest where its caption no longer holds')

  const line = playback.recording.lines.findLast(line => line.start <= view.shown)
  return { line, command: line?.text ?? '', isLive: playback.real, caption: view.caption, problems }
}

/** @param {View} view */
function checkClaims(view) {
  const falseClaims = view.caption.claims.filter(claim => !isTrue(claim, view))
  return falseClaims.map(claim => `the rows contradict ${JSON.stringify(claim)}`)
}

/**
 * checkPartition checks that no arrow crosses a partition, unless its message got through before the links were cut.
 * @param {View} view
 */
function* checkPartition(view) {
  const groups = groupsOf(view)
  for (const { message, lost, arrived } of view.flights) {
    const [from, to] = [message.from, message.to].map(nameOf)
    if (areApart(groups, from, to) && !lost && !arrived) yield `an arrow from ${from} to ${to} crosses the partition`
  }
}

/**
 * checkWalls checks that no node can reach a node on the other side of a wall in the diagram.
 * @param {Diagram} diagram
 * @param {View} view
 */
function* checkWalls({ lanes }, { nodes, faults, shown }) {
  const cut = faults.filter(fault => fault.kind === 'cut').map(linkOf)
  const names = lanes.map(lane => lane.name)

  for (const [i, { name, walls }] of lanes.entries()) {
    if (!walls.some(({ first, next }) => first.shown <= shown && shown < (next?.shown ?? Infinity))) continue

    const above = nodes.filter(node => names.indexOf(node.name) <= i)
    const below = nodes.filter(node => !above.includes(node))
    const links = above.flatMap(a => below.flatMap(b => [`${a.name}>${b.name}`, `${b.name}>${a.name}`]))
    const working = links.find(link => !cut.includes(link))
    if (working) yield `there is a wall below ${name}, although the link ${working} crosses it`
  }
}

/** @param {Claim} claim @param {View} view */
function isTrue(claim, view) {
  const { nodes, calls } = view
  const node = nodes.find(node => node.name === claim.node)
  if (!node) return false

  const { is, holds, lacks, committed, uncommitted, memberOf, votedBy, tally, running, outcome } = claim
  const has = (/** @type {Entry} */ { index, term }) => index <= node.compacted || entryAt(node, index)?.term === term
  const leader = nodes.find(other => other.name === memberOf)
  const voters = nodes.filter(other => other !== node && other.term === node.term && other.voted_for === node.id)
  const drawn = pollsOf(view)
    .find(poll => poll.node === node)
    ?.tallies.map(({ yes, voters }) => [yes.length, voters.length])
  const electorates = node.voters.length > 0 ? [node.voters, node.next] : [nodes.map(other => other.id)]
  const alive = electorates.map(ids => [
    nodes.filter(n => ids.includes(n.id) && n.state === 'running').length,
    ids.length,
  ])
  const call = calls?.at(-1)

  return [
    isDeepStrictEqual({ ...node, ...is }, node),
    !holds || has(holds),
    !lacks || !has(lacks),
    !committed || committed <= node.commit_index,
    !uncommitted || uncommitted > node.commit_index,
    !memberOf || (leader && [...leader.voters, ...leader.next].includes(node.id)),
    !votedBy || isDeepStrictEqual(new Set(votedBy), new Set(voters.map(voter => voter.name))),
    !tally || isDeepStrictEqual(tally, drawn),
    !running || alive.some(counts => isDeepStrictEqual(counts, running)),
    !outcome || (call?.request.to === node.name && outcomeOf(call) === outcome),
  ].every(Boolean)
}

/** @param {View} view */
function* checkArrows({ flights, nodes, frame }) {
  const latest = frame?.turns.at(-1)?.step
  for (const { message, quiet } of flights) {
    const { kind, from, to, term, key } = message
    if (quiet || !term) continue

    const sender = nodes.find(node => node.name === nameOf(from))
    const arrivesLate = latest && receivedIn(latest).some(m => m.key === key)
    if (sender && sender.term > term && !arrivesLate) {
      yield `${sender.name} is in term ${sender.term}, but its ${kind} from term ${term} is still drawn`
    }

    const winner = nodes.find(node => node.name === nameOf(to) && node.role === 'leader')
    if (kind === 'RequestVoteReply' && winner && entryAt(winner, winner.commit_index)?.term === term) {
      yield `a vote is drawn, although ${winner.name} has already committed its no-op`
    }
  }
}

/**
 * checkOutcome checks that the caption states the outcome whenever an unsuccessful response is drawn.
 * @param {View} view
 */
function* checkOutcome({ calls, flights, caption }) {
  const call = calls?.at(-1)
  if (!call || !flights.some(({ message, quiet }) => !quiet && message === call.response)) return

  const outcome = outcomeOf(call)
  const isStated = caption.claims.some(claim => claim.outcome === outcome)
  if (outcome !== 'ok' && !isStated) yield `the caption ignores the outcome “${outcome}”`
  if (call.missed && outcome !== 'unknown' && !caption.isBad) yield 'a wrong read looks like a routine one'
}

/**
 * checkStores checks that the value of the latest acknowledged put is never marked as wrong.
 * @param {View} view
 */
function* checkStores(view) {
  for (const node of view.nodes) {
    for (const key of divergedKeys(view, node)) {
      const write = view.calls?.findLast(
        ({ request }) => fieldsOf(request).key === key && fieldsOf(request).op !== 'get',
      )
      if (!write || outcomeOf(write) !== 'ok') continue

      const { op, value } = fieldsOf(write.request)
      if (op === 'put' && valueOf(node, key) === value) yield `${node.name}’s correct copy of ${key} is marked as wrong`
    }
  }
}
