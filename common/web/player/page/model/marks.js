// Finds the log entries to highlight, because they explain what happens in a frame.
/** @import { Entry, Message } from './events.js' */
/** @import { Node } from './node.js' */
/** @import { Violation } from './safety.js' */
/** @import { Scene } from './scene.js' */
import { notableCalls } from './calls.js'
import { fieldsOf, nameOf, receivedIn } from './events.js'
import { isRejection } from './messages.js'
import { entryAt, erasedBy, isCampaigning } from './node.js'
import { pollsOf } from './quorum.js'
import { lacks } from './safety.js'
import { sticksWithLeader } from './topics.js'

/** @typedef {{name: string, entry: Entry, wasCommitted: boolean, isErased: boolean}} Loss */

/**
 * marksOf returns the log cells to highlight, the most serious first.
 * @param {Scene} scene
 */
export function marksOf(scene) {
  const violations = Object.values(scene.violations ?? {}).flatMap(violation => violation ?? [])
  const cells = {
    broken: violations
      .filter(violation => isStillVisible(scene, violation))
      .flatMap(violation => culpritsOf(scene, violation)),
    compared: comparisonsOf(scene),
    repeated: repeatsOf(scene),
    counted: pollsOf(scene).map(({ node, index }) => ({ name: node.name, index })),
  }
  return Object.entries(cells).flatMap(([kind, all]) =>
    all.flatMap(({ name, index }) => (index ? { name, index, kind } : [])),
  )
}

/**
 * isStillThere reports whether a node still has the entry that a mark is about. A later leader may have replaced it.
 * @param {Node[]} nodes
 * @param {Entry & {name: string}} cell
 */
const isStillThere = (nodes, cell) => nodes.some(node => node.name === cell.name && !lacks(node, cell))

/**
 * culpritsOf returns the cells that break a safety property. If a node is missing an entry, it returns the cell where
 * that entry should be.
 * @param {Scene} scene
 * @param {Violation} violation
 */
function culpritsOf({ nodes }, { nodes: names, index, entries }) {
  if (!entries) return names.map(name => ({ name, index }))
  return entries.map((entry, i) => ({ ...entry, name: names[i] })).filter(cell => isStillThere(nodes, cell))
}

/**
 * isStillVisible reports whether the rows still show a violation. A node may have stepped down or been repaired since.
 * @param {Scene} scene
 * @param {Violation} violation
 */
function isStillVisible(scene, { nodes: names, index = 0, lost }) {
  const [a, b] = scene.nodes.filter(node => names.includes(node.name))
  if (lost) return a?.role === 'leader' && entryAt(a, index)?.term !== lost[0].term
  return (
    !b || entryAt(a, index)?.term !== entryAt(b, index)?.term || entryAt(a, index)?.text !== entryAt(b, index)?.text
  )
}

/**
 * repeatsOf returns the entries of both attempts, if the client's request is a retry that is in the log twice.
 * @param {Scene} scene
 */
function repeatsOf(scene) {
  const [first, second] = notableCalls(scene).map(call => call.request)
  const node = scene.nodes.find(node => node.name === second?.to)
  if (!node || first.text !== second.text) return []

  const attempts = node.log.filter(entry => entry.text === second.text && (entry.seq ?? 0) === fieldsOf(second).seq)
  const isAppended = scene.frame?.turns.some(({ after }) => after.last_index === attempts.at(-1)?.index)
  return attempts.length > 1 && isAppended ? attempts.slice(-2).map(({ index }) => ({ name: node.name, index })) : []
}

/**
 * comparisonsOf returns the entries that the nodes compared to decide on their replies.
 * @param {Scene} scene
 */
function comparisonsOf({ nodes, frame, flights, ignoresLogs }) {
  // A removed node's pre-votes can turn up in any frame, so they only count if the frame draws one.
  const showsPreVote = flights.some(({ message, quiet }) => !quiet && message.kind?.startsWith('PreVote'))
  const listening = (frame?.turns ?? []).filter(turn => !sticksWithLeader(turn))
  const requests = listening.flatMap(({ step, before: voter }) =>
    receivedIn(step)
      .filter(m => m.kind === 'RequestVote' || (m.kind === 'PreVote' && showsPreVote))
      .filter(m => !ignoresLogs && !isGrantedBlindly(voter, m, step.send))
      .map(m => ({ voter, m })),
  )
  const latestTerm = Math.max(...requests.map(({ m }) => m.term ?? 0)) // a caption may span several elections
  const votes = requests
    .filter(({ voter, m }) => m.term === latestTerm && mayVote(voter, m))
    .map(({ voter, m }) => [
      { name: voter.name, index: voter.last_index, term: voter.last_term },
      { name: nameOf(m.from), index: fieldsOf(m).lastLogIndex, term: fieldsOf(m).lastLogTerm },
    ])
    .filter(pair => pair.every(cell => isStillThere(nodes, cell))) // half of a comparison would explain nothing
    .flat()

  // A rejection may arrive a frame later, so keep the entries highlighted for as long as they explain it.
  const rejections = flights.flatMap(({ message: m }) => {
    const [sender, receiver] = [m.from, m.to].map(id => nodes.find(node => node.name === nameOf(id)))
    if (!sender || !receiver || !isRejection(m) || sender.term > receiver.term) return []
    if (m.kind === 'PreVoteReply' && !showsPreVote) return []

    if (m.kind === 'AppendEntriesReply') {
      const { index } = fieldsOf(m)
      const differs = entryAt(sender, index)?.term !== entryAt(receiver, index)?.term
      return differs && index > sender.compacted ? [sender, receiver].map(({ name }) => ({ name, index })) : []
    }
    const isBehind = isCampaigning(receiver) && mayVote(sender, { ...m, from: m.to }) && advantageOf(sender, receiver)
    return isBehind ? [sender, receiver].map(({ name, last_index: index }) => ({ name, index })) : []
  })
  return [...votes, ...rejections]
}

/**
 * isGrantedBlindly reports whether a voter granted a request from a log that is both shorter and no newer.
 * @param {Node} voter
 * @param {Message} request
 * @param {Message[]} replies
 */
function isGrantedBlindly(voter, request, replies = []) {
  const { lastLogIndex, lastLogTerm } = fieldsOf(request)
  const isBehind = lastLogIndex < voter.last_index && lastLogTerm <= voter.last_term
  return isBehind && replies.some(reply => reply.to === request.from && fieldsOf(reply).voteGranted)
}

/**
 * mayVote reports whether a voter's term and earlier vote allow it to grant a request, so that the logs decide.
 * @param {Node} voter
 * @param {Message} request
 */
function mayVote(voter, { kind, from, term = 0 }) {
  const isFree = kind?.startsWith('PreVote') || ['', from].includes(voter.voted_for)
  return term > voter.term || (term === voter.term && isFree)
}

/**
 * advantageOf describes why a voter's log is more up-to-date than a candidate's (§5.4.1), or returns '' if it isn't.
 * @param {Node} voter
 * @param {Node} candidate
 */
export function advantageOf(voter, candidate) {
  if (voter.last_term > candidate.last_term) return `newer: t${voter.last_term} > t${candidate.last_term}`

  const isLonger = voter.last_term === candidate.last_term && voter.last_index > candidate.last_index
  return isLonger ? `longer: ${voter.last_index} > ${candidate.last_index}` : ''
}

/**
 * lossesOf returns the entries that were erased in this frame, and the committed ones that a leader is missing.
 * @param {Scene} scene
 * @returns {Loss[]}
 */
export function lossesOf({ nodes, frame, violations }) {
  const { nodes: [leader] = [], lost = [] } = violations?.['Leader Completeness'] ?? {}

  const erased = (frame?.turns ?? []).flatMap(({ before, after }) =>
    erasedBy(before, after).map(entry => {
      const isLost = lost.some(({ index, term }) => index === entry.index && term === entry.term)
      return { name: after.name, entry, wasCommitted: isLost || entry.index <= before.commit_index, isErased: true }
    }),
  )
  const node = nodes.find(node => node.name === leader && node.role === 'leader')
  const missing = lost.filter(
    ({ index, term }) => node && index > node.compacted && entryAt(node, index)?.term !== term,
  )
  return [...erased, ...missing.map(entry => ({ name: leader, entry, wasCommitted: true, isErased: false }))]
}
