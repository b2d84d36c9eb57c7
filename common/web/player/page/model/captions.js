// Generates the caption for each topic. A caption describes the state at the end of its frame and takes its counts from
// the tally shown there. It gives a reason only if the nodes' state supports it, because the core may have a bug.
/** @import { Caption } from './claims.js' */
/** @import { Entry, Fault } from './events.js' */
/** @import { Node } from './node.js' */
/** @import { Poll } from './quorum.js' */
/** @import { Scene } from './scene.js' */
/** @import { Turn } from './timeline.js' */
/** @import { Kind, Topic } from './topics.js' */
import { deletedIn } from './actions.js'
import { outcomeOf } from './calls.js'
import { objectionIn, rejectionIn } from './checks.js'
import { alarm, caption, named, say, tallied, termOf, they } from './claims.js'
import { fieldsOf, linkOf, nameOf, receivedIn } from './events.js'
import { groupsOf } from './groups.js'
import { lossesOf } from './marks.js'
import { isRejection } from './messages.js'
import { entryAt, leaderOf, replacedIn } from './node.js'
import { canReachMajority, isReached, pollOf } from './quorum.js'
import { describeCall, serverOf, surpriseIn } from './responses.js'
import { lacks } from './safety.js'
import { summarize, whyStuck } from './summary.js'
import { committedIn, describeEntry, errorOf, isWrite } from './topics.js'
import { called, conjugate, entries, names, quote, shorten, spell, subject } from './words.js'

/** @typedef {ReturnType<typeof factsOf>} Facts */

/** @param {Topic} topic @param {Scene} scene at the end of the frame @returns {Caption} */
export function captionFor(topic, scene) {
  const facts = factsOf(topic, scene)
  return (facts.call && surpriseIn(scene, facts.call)) ?? CAPTIONS[topic.kind](facts)
}

/** @param {Topic} topic @param {Scene} scene */
function factsOf({ kind, moments }, scene) {
  const turns = moments.flatMap(moment => moment.act.turn ?? [])
  const messages = moments.flatMap(moment => moment.act.message ?? [])
  const answered = scene.calls?.findLast(({ response }) => response && messages.includes(response))
  const endsCall = kind === 'answer' || (kind !== 'error' && moments.some(moment => moment.act.command))
  return {
    scene,
    moments,
    messages,
    turns,
    first: turns[0],
    last: turns[turns.length - 1],
    /** The nodes that act. */
    who: [...new Set(turns.map(turn => turn.after.name))],
    /** The client's request, if it ends in this frame. */
    call: endsCall ? scene.calls?.at(-1) : answered,
  }
}

/** @type {Record<Kind, (facts: Facts) => Caption>} */
const CAPTIONS = {
  process,
  gone,
  faults,
  gap: () => caption('The cluster is too busy to trace, so some steps aren’t shown.'),
  forward,
  answer,
  error,
  append,
  commit,
  learn,
  read,
  poll: preVote,
  campaign,
  grant,
  deny,
  ignore,
  taken: alreadyVoted,
  split,
  count,
  noOp,
  stepDown,
  reject,
  erase,
  refuse,
  catchUp,
  snapshot,
  install,
  change,
}

// Processes and links

/** @param {Facts} facts */
function process({ moments, scene }) {
  const were = moments.flatMap(moment => moment.act.was ?? [])
  const who = [...new Set(were.map(node => node.name))]
  const { state, wiped } = moments[moments.length - 1].act.process ?? {}
  const claim = { is: { state } }
  const hasDisk = scene.features.includes('log')
  const stuck = whyStuck(scene)

  if (wiped) {
    const gone = scene.features.includes('elections') ? 'The log, the term and the vote' : 'The log and the term'
    const disks = who.length > 1 ? 'their disks' : 'its disk'
    return caption(say`${they(who, 'loses', { is: { last_index: 0 } })} ${disks}.`, `${gone} are gone.`)
  }

  if (state !== 'running') {
    const hadLeader = were.some(node => node.role === 'leader')
    const stopped = hadLeader && who.length === 1 ? say`The leader, ${named(who, claim)},` : named(who, claim)
    const running = scene.nodes.filter(node => node.state === 'running')
    const isPaused = state === 'paused'

    let detail = hasDisk ? 'Only the data on disk survives.' : 'The data was only in memory.'
    if (isPaused) detail = 'A paused node keeps its memory, and its messages queue up.'
    if (hadLeader && scene.features.includes('elections') && running.length > 0 && !leaderOf(running)) {
      detail = 'Without the leader’s heartbeats, nothing resets the election timers.'
    }
    const verb = isPaused ? `${conjugate('is', who.length)} paused` : conjugate('dies', who.length)
    return caption(say`${stopped} ${verb}.`, stuck ?? detail)
  }

  if (were[0].state === 'paused') {
    return caption(say`${they(who, 'resumes', claim)}.`, stuck ?? 'A node can’t tell that it was paused.')
  }
  const restart = they(who, 'restarts', claim)
  if (!hasDisk) {
    const detail = scene.nodes.length > 1 ? 'In this stage, nobody resends the earlier writes.' : ''
    return caption(say`${restart} with an empty store.`, stuck ?? detail)
  }

  const empty = scene.nodes.filter(node => who.includes(node.name) && node.last_index === 0).map(node => node.name)
  if (empty.length === who.length) {
    const identity = scene.features.includes('members')
      ? 'A node with an empty disk gets a new ID, so it isn’t a member.'
      : ''
    return caption(say`${they(who, 'starts', { is: { state, last_index: 0 } })} with an empty log.`, stuck ?? identity)
  }

  const restored = scene.nodes.filter(node => who.includes(node.name) && node.snapshot_index > 0).map(node => node.name)
  let detail = say`A node reloads its log from disk, but it has to find out again how much is committed.`
  if (restored.length > 0) detail = say`${they(restored, 'loads')} a snapshot from disk, and then any later entries.`
  if (empty.length > 0) detail = say`${they(empty, 'has', { is: { last_index: 0 } })} an empty log.`
  return caption(say`${restart}.`, stuck ?? detail)
}

/** @param {Facts} facts */
function gone({ moments }) {
  const who = moments.flatMap(moment => moment.act.was?.name ?? [])
  return caption(`${subject(who, 'is')} shut down.`, 'The cluster doesn’t need its former members.')
}

/** @param {Facts} facts */
function faults({ moments, scene }) {
  const stuck = whyStuck(scene)
  const earlier = (moments[0].act.faults ?? []).map(fault => JSON.stringify(fault))
  const added = scene.faults.filter(fault => !earlier.includes(JSON.stringify(fault)))
  if (added.length === 0) return caption(`${scene.faults.length > 0 ? 'Some' : 'All'} links work again.`, stuck)

  const detail = stuck ?? 'Nobody tells the nodes about this.'
  const before = groupsOf({ nodes: scene.nodes, faults: moments[0].act.faults ?? [] })
  const groups = groupsOf(scene)
  const isNewPartition = groups.length > 0 && JSON.stringify(groups) !== JSON.stringify(before)
  if (!isNewPartition) return caption(describeFaults(added), detail)
  if (groups.length > 2) return caption(`The network is now split into ${spell(groups.length)} groups.`, detail)

  const [smaller, larger] = groups.sort((a, b) => a.length - b.length)
  const others = smaller.length === 1 && larger.length > 1 ? 'the other nodes' : named(larger)
  return caption(say`${they(smaller, 'is')} cut off from ${others}.`, detail)
}

/** @param {Fault[]} added */
function describeFaults(added) {
  const [{ from, to, kind, delay }] = added
  const fate = { cut: 'are dropped', stall: 'are held up' }[kind] ?? `take ${delay} ms`

  if (added.length === 1) return `From now on, messages from ${called(from)} to ${called(to)} ${fate}.`
  const isBothWays = added.length === 2 && linkOf(added[1]) === linkOf({ from: to, to: from })
  return `From now on, messages ${isBothWays ? `between ${called(from)} and ${called(to)}` : 'on some links'} ${fate}.`
}

// Requests

/** @param {Facts} facts */
function forward({ messages, scene }) {
  const [{ from, text }] = messages
  const reached = messages.filter(m => m.text === text && !m.lost).map(m => m.to)
  const missed = messages.filter(m => m.text === text && m.lost).map(m => m.to)
  const forwards = say`${named(from)} forwards ${quote(text)}`
  if (missed.length > 0) {
    return caption(say`${forwards}, but it doesn’t reach ${named(missed)}.`, `${from} never resends a lost message.`)
  }

  const call = scene.calls?.findLast(({ request }) => request.text === text && request.to === from)
  if (call?.isPast) {
    return caption(say`${quote(text)} finally reaches ${named(reached)}.`, 'The write was only delayed, not lost.')
  }

  const stalled = scene.nodes
    .filter(node => scene.faults.some(fault => fault.kind === 'stall' && fault.from === from && fault.to === node.name))
    .map(node => node.name)
  const detail = stalled.length > 0 ? say`The write is held up on its way to ${named(stalled)}.` : ''
  return caption(say`${forwards} to ${named(reached)}.`, detail)
}

/** @param {Facts} facts */
function answer({ scene, call }) {
  return call ? describeCall(scene, call) : summarize(scene)
}

/** @param {Facts} facts */
function error({ moments }) {
  const { line, code, reason } = errorOf(moments[0].act.command) ?? {}
  return caption(
    `“${shorten(line ?? '', 50)}” ends with ${code ? `the error ${quote(code)}` : 'an error'}.`,
    `${reason}.`,
  )
}

/**
 * responseIn returns a sentence about what the client gets, if its request ends in this frame.
 * @param {Facts} facts
 */
function responseIn({ call }) {
  return call
    ? { ...serverOf(call), text: `The client gets ${call.response ? quote(call.response.text) : 'no response'}.` }
    : ''
}

// Replication

/** @param {Facts} facts */
function append({ first: { before, after: sender }, scene }) {
  const entry = sender.log[sender.log.length - 1]
  if (entry.config) return newConfiguration(before, sender)

  const followers = scene.nodes
    .filter(node => node.name !== sender.name && entryAt(node, entry.index)?.term === entry.term)
    .map(node => node.name)
  let copies = say` and copies it to ${named(followers, { holds: entry })}`
  if (followers.length === 0) copies = scene.nodes.length > 1 ? say`, but no follower has a copy yet` : say``

  const leader = named(sender.name, { is: { role: 'leader' }, holds: entry, uncommitted: entry.index })
  return caption(
    say`${leader} saves ${describeEntry(entry)}${copies}.`,
    `The write is now entry ${entry.index} of the log, but it isn’t committed yet.`,
  )
}

/** @param {Node} before @param {Node} after */
function newConfiguration(before, { name, voters, next, last_index: index }) {
  const leader = named(name, { is: { role: 'leader', voters, next } })
  const learners = next.filter(id => !voters.includes(id))
  const leaving = next.length > 0 ? voters.filter(id => !next.includes(id)) : []

  const replaced = names(replacedIn({ voters, next }))
  if (replaced) {
    const detail = `It has a different ID, so the old ${replaced} remains a voter until the change is complete.`
    return caption(say`${leader} adds the new ${replaced} as a learner.`, detail)
  }
  if (learners.length > 0) {
    const headline = say`${leader} adds ${names(learners)} as ${learners.length > 1 ? 'learners' : 'a learner'}.`
    return caption(headline, 'A learner receives the log, but doesn’t count towards any majority yet.')
  }
  const detail = `The configuration is stored in the log, as entry ${index}.`
  if (leaving.length > 0) return caption(say`${leader} announces that ${names(leaving)} will leave.`, detail)
  if (before.next.length > 0 && !before.joint) return caption(say`${leader} cancels the membership change.`)
  return caption(say`${leader} appends a new configuration: ${names(voters)}.`, detail)
}

/**
 * copiesIn returns the tally of copies that is drawn beside the leader, if there is one, and the entry that it counts.
 * @param {Facts} facts
 */
function copiesIn({ scene, last, call }) {
  const poll = pollOf(scene, last?.after.name ?? call?.request.to, 'copies')
  if (!poll?.index) return undefined

  const { node, index } = poll
  const isCommitted = index <= node.commit_index
  const leader = named(node.name, isCommitted ? { committed: index } : { uncommitted: index })
  return { poll, leader, isCommitted, entry: entryAt(node, index) ?? { index, term: 0 } }
}

/** @param {Facts} facts */
function commit(facts) {
  const copies = copiesIn(facts)
  if (!copies) return answer(facts)

  const { poll, leader, entry, isCommitted } = copies
  const what = describeEntry(entry)
  const confirmed = say`${tallied(poll, 'has')} confirmed ${what}` // more nodes may have saved it
  const response = responseIn(facts)

  if (!isCommitted && isReached(poll)) {
    const reason = poll.objection ? 'The entry is from an earlier term, so counting copies isn’t enough.' : ''
    return caption(say`${confirmed}, but ${leader} doesn’t commit it.`, say`${reason} ${response}`)
  }
  if (!isCommitted) {
    const detail = say`${leader} needs ${needs(poll)}, so it keeps trying. ${response}`
    return caption(say`Only ${confirmed}, so it isn’t committed.`, detail)
  }

  let detail = say`It’s now safe to apply. ${response}`
  if (facts.call && outcomeOf(facts.call) === 'ok') detail = say`${leader} applies it and responds to the client.`
  if (poll.node.retries.includes(entry.index))
    detail = say`It’s a retry, so ${leader} doesn’t apply it again. ${response}`

  if (isAlone(poll)) return caption(say`${leader} is the only voter, so it commits ${what} immediately.`, detail)
  if (isReached(poll)) return caption(say`${confirmed}, so it’s committed.`, detail)
  return alarm(say`${leader} commits, although only ${confirmed}.`, detail)
}

/** @param {Facts} facts */
function noOp(facts) {
  const copies = copiesIn(facts)
  if (!copies?.isCommitted || !isReached(copies.poll)) return commit(facts)

  return caption(
    say`${copies.leader} commits its no-op, and with it all earlier entries.`,
    say`Every new leader starts with this empty entry, and ${tallied(copies.poll, 'has')} confirmed it.`,
  )
}

/** @param {Facts} facts */
function change(facts) {
  const { before, after } = facts.last
  const copies = copiesIn(facts)
  const confirmed = copies ? say`${tallied(copies.poll, 'has')} confirmed it.` : ''
  if (after.commit_index === before.commit_index) return caption('The change isn’t committed yet.', confirmed)
  if (entryAt(after, after.commit_index)?.config?.joint) {
    return caption('The old and the new voters commit the joint configuration together.', confirmed)
  }

  const { name, voters, role } = after
  const members = { ...named(name, { is: { voters, role } }), text: subject(voters, 'is') }
  const leaves = role === 'leader' ? '' : ` ${name} isn’t part of it, so it steps down.`
  return caption(
    say`${members} now the ${voters.length > 1 ? 'members' : 'only member'}.`,
    `The new configuration is committed.${leaves}`,
  )
}

/** @param {Facts} facts */
function learn({ who, turns, last, scene }) {
  const mistake = turns.map(turn => mistakeIn(turn, scene)).find(Boolean)
  if (mistake) {
    const { follower, leader, entry } = mistake
    return alarm(
      say`${named(follower, { committed: entry.index })} treats ${describeEntry(entry)} as committed.`,
      say`But its leader, ${named(leader)}, doesn’t have that entry.`,
    )
  }

  const committed = committedIn(last)
  const { index, text } = committed[committed.length - 1]
  const what = committed.length === 1 && text ? quote(text) : `the log up to entry ${index}`
  return caption(
    say`${they(who, 'learns', { committed: index })} that ${what} is committed.`,
    'A follower applies an entry only after the leader has told it that the entry is committed.',
  )
}

/**
 * mistakeIn finds the first entry that a follower has committed in this turn but that its leader doesn't have.
 * @param {Turn} turn
 * @param {Scene} scene
 */
function mistakeIn(turn, { nodes }) {
  const leader = nodes.find(node => node.id === turn.after.leader && node.traced)
  const entry = leader && committedIn(turn).find(entry => lacks(leader, entry))
  return entry && { follower: turn.after.name, leader: leader.name, entry }
}

/** @param {Facts} facts */
function read(facts) {
  const { scene, first, call } = facts
  const poll = first && pollOf(scene, first.after.name, 'read')
  if (!poll) return answer(facts)

  const leader = named(poll.node.name, { is: { role: 'leader' } })
  const confirm = say`${tallied(poll, 'confirms')} that ${leader} still leads`
  const detail = 'There might be a newer leader, so every read waits for a round of heartbeats.'
  if (!call || outcomeOf(call) !== 'ok') {
    const headline = isReached(poll) ? say`${confirm}.` : say`Only ${confirm}, so it can’t serve the read.`
    return caption(headline, responseIn(facts) || detail)
  }

  const responds = `responds with ${quote(call.response?.text)}`
  if (isAlone(poll)) return caption(say`${leader} is the only voter, so it ${responds} immediately.`)
  if (!isReached(poll)) return alarm(say`${leader} ${responds}, although only ${confirm}.`)
  return caption(say`${confirm}, so it ${responds}.`, detail)
}

// Elections

/** @param {Facts} facts */
function preVote({ who }) {
  return caption(
    say`${they(who, 'times', { is: { role: 'precandidate' } })} out and ${conjugate('asks', who.length)} for pre-votes.`,
    'A pre-vote only asks who would vote, so nobody’s term changes.',
  )
}

/** @param {Facts} facts */
function campaign({ who, first: { step, before, after } }) {
  const candidates = named(who, { is: { role: 'candidate', term: after.term } })
  const starts = say`starts an election in ${termOf(after)} and votes for itself.`
  if (who.length > 1) return caption(say`${candidates} ask for votes in the same term.`, say`Each ${starts}`)

  const received = receivedIn(step)
  let cause = ''
  if (step.because?.some(reason => reason.section === '§5.2') && received.length === 0) cause = '’s timer runs out'
  if (received.some(m => m.kind === 'TimeoutNow')) cause = ' is told to take over'
  if (before.role === 'precandidate' && received.length > 0) cause = ' has won the pre-vote'
  return caption(say`${candidates}${cause && `${cause}, so it`} asks for votes.`, say`It ${starts}`)
}

/** @param {Facts} facts */
function grant({ turns, first, scene }) {
  const { term } = first.after
  const candidates = [...new Set(turns.flatMap(({ step }) => step.send?.find(m => fieldsOf(m).voteGranted)?.to ?? []))]
  const votes = candidates
    .map(id => {
      const granting = turns.filter(({ step }) => step.send?.some(m => m.to === id)).map(turn => turn.after)
      const recorded = scene.nodes.filter(node => node.id !== id && node.term === term && node.voted_for === id)
      const voters = [...new Set([...granting, ...recorded].map(node => node.name))]
      return say`${they(voters, 'votes', { is: { term } })} for ${named(id, { votedBy: voters })}`
    })
    .reduce((a, b) => say`${a}, and ${b}`)

  const objection = turns.map(objectionIn).find(Boolean)?.objection
  if (objection) return alarm(say`${votes}, although ${objection}.`)

  const deposed = turns.find(turn => turn.before.role === 'leader')?.after
  if (deposed)
    return caption(
      say`${votes}.`,
      say`${deposed.name} was the leader, but it steps down when it hears about ${termOf(deposed)}.`,
    )

  const fit = candidates.length === 1 ? `, and ${nameOf(candidates[0])}’s log is up-to-date` : ''
  return caption(say`${votes}.`, say`Each node has one vote in ${termOf(first.after)}${fit}.`)
}

/** @param {Facts} facts */
function deny({ turns, who, first }) {
  const candidates = [...new Set(turns.flatMap(turn => turn.step.send?.find(isRejection)?.to ?? []))]
  const isPreVote = first.step.send?.some(m => m.kind === 'PreVoteReply')
  const refuse = isPreVote
    ? say`${named(who)} wouldn’t vote for ${names(candidates)}`
    : say`${they(who, 'refuses')} to vote for ${names(candidates)}`
  if (!objectionIn(first)) return caption(say`${refuse}.`)

  return caption(
    say`${refuse}, whose ${candidates.length > 1 ? 'logs are' : 'log is'} behind.`,
    'Voters compare the last entries, because a leader must have every committed entry.',
  )
}

/** @param {Facts} facts */
function ignore({ who, turns }) {
  const asking = turns.flatMap(({ step }) => receivedIn(step)).filter(m => m.kind?.endsWith('Vote'))
  return caption(
    say`${they(who, 'ignores')} the request for votes from ${names([...new Set(asking.map(m => m.from))])}.`,
    'A node that knows of a live leader doesn’t help to replace it.',
  )
}

/** @param {Facts} facts */
function alreadyVoted({ who, first }) {
  return caption(
    say`${they(who, 'has', { is: { term: first.after.term } })} already voted and can’t vote again.`,
    'A node has only one vote in each term.',
  )
}

/** @param {Facts} facts */
function split({ last: { after }, scene }) {
  const candidates = scene.nodes.filter(node => node.role === 'candidate').map(node => node.name)
  const rivals = named(candidates, { is: { role: 'candidate', term: after.term } })
  return caption(
    say`The vote is split between ${rivals}, so nobody wins ${termOf(after)}.`,
    'Every running node has used its one vote. The next timer to run out starts a new term.',
  )
}

/** @param {Facts} facts */
function count({ last: { after }, scene }) {
  const poll = pollOf(scene, after.name, 'votes')
  const node = named(after.name, { is: { role: after.role } })
  if (after.role !== 'leader') {
    if (!poll) return summarize(scene)

    const outlook = canReachMajority(scene, after) ? '' : ', and it can’t reach that many nodes'
    return caption(
      say`${node} has received only ${votesIn(poll)}, so it hasn’t won.`,
      `It needs ${needs(poll)}${outlook}.`,
    )
  }

  const starts = say`It starts ${termOf(after)} with a no-op, an empty entry.`
  const lost = lossesOf(scene).findLast(loss => loss.name === after.name && !loss.isErased)
  if (lost)
    return alarm(say`${node} becomes the leader without ${describeEntry(lost.entry)}, which was committed.`, starts)

  const rival = scene.nodes.find(n => n.name !== after.name && n.role === 'leader' && n.term === after.term)
  if (rival) return alarm(say`${node} becomes the leader, although ${rival.name} already leads ${termOf(rival)}.`)
  if (!scene.features.includes('elections'))
    return caption(say`${node} becomes the leader without an election.`, starts)
  if (!poll) return caption(say`${node} is the new leader.`, starts)
  if (isAlone(poll)) return caption(say`${node} is the only voter, so it elects itself.`, starts)
  if (!isReached(poll)) return alarm(say`${node} becomes the leader with only ${votesIn(poll)}.`, starts)

  const hasMore = scene.nodes.some(
    n => n.term === after.term && n.voted_for === after.id && !after.votes.includes(n.id),
  )
  const counted = hasMore ? 'It doesn’t wait for the remaining votes.' : 'Its own vote counts too.'
  return caption(say`${node} has received ${votesIn(poll)}, so it’s the leader.`, say`${counted} ${starts}`)
}

/**
 * votesIn returns "three of five votes". These are the votes that have arrived, and more may be on their way.
 * @param {Poll} poll
 */
function votesIn(poll) {
  if (poll.tallies.length > 1) return say`the votes of ${tallied(poll)}`
  return tallied({ ...poll, tallies: [{ ...poll.tallies[0], name: 'votes' }] })
}

/** @param {Facts} facts */
function stepDown({ last: { step, before, after } }) {
  const node = named(after.name, { is: { role: after.role } })
  if (after.term > before.term) {
    const detail = `It was the leader of term ${before.term}, and a higher term always wins.`
    return caption(say`${node} hears about ${termOf(after)}, so it steps down.`, detail)
  }
  const lostQuorum = step.because?.some(reason => reason.section === 'D§6.2')
  return caption(say`${node} ${lostQuorum ? 'no longer hears from a majority, so it ' : ''}steps down.`)
}

// Repairs

/** @param {Facts} facts */
function reject({ turns, first }) {
  const { leader, request, check } = rejectionIn(first)
  const who = turns.filter(turn => rejectionIn(turn).check?.objection === check?.objection).map(turn => turn.after.name)
  const message = `${leader}’s message`
  if (!request || check?.section !== '§5.3') {
    return caption(say`${they(who, 'rejects')} ${message}${check ? `, because ${check.objection}` : ''}.`)
  }

  const { prevLogIndex: index, prevLogTerm: term } = fieldsOf(request)
  const reason = index > first.before.last_index ? `entry ${index} is missing` : `the logs differ at entry ${index}`
  return caption(
    say`${they(who, 'rejects', { lacks: { index, term } })} ${message}, because ${reason}.`,
    'A follower accepts entries only if it has the one before them, so the leader has to back up.',
  )
}

/** @param {Facts} facts */
function erase({ who, first, scene }) {
  const { before, after } = first
  const deleted = /** @type {Entry} */ (deletedIn(first))
  const { index, term } = deleted
  const writes = before.log.filter(entry => entry.index >= index && entry.text && isWrite(entry))
  const what = writes.length === 1 ? quote(writes[0].text) : entries(index, before.last_index)
  const erases = say`${they(who, 'erases', { lacks: deleted })} ${what}`

  const rival = entryAt(after, index)
  const detail =
    rival &&
    `The conflict begins at entry ${index}, which was from term ${term}, while the leader’s is from term ${rival.term}.`
  const wasCommitted = lossesOf(scene).some(loss => loss.isErased && loss.wasCommitted)
  if (wasCommitted) return alarm(say`${erases}, so a committed entry is lost.`, detail)
  return caption(say`${erases}, because the leader’s log wins.`, detail)
}

/** @param {Facts} facts */
function refuse({ who }) {
  const detail = 'The leader doesn’t have that entry, so their logs can’t agree.'
  return alarm(say`${they(who, 'refuses')} to erase a committed entry.`, detail)
}

/** @param {Facts} facts */
function catchUp({ who, turns }) {
  const ends = who.flatMap(name => turns.findLast(turn => turn.after.name === name)?.after.log.at(-1) ?? [])
  const [entry] = ends.sort((a, b) => a.index - b.index)
  const isSingle = turns.every(turn => turn.before.last_index === entry.index - 1)
  const what = isSingle ? `and ${conjugate('saves', who.length)} ${describeEntry(entry)}` : `to entry ${entry.index}`
  return caption(
    say`${they(who, 'catches', { holds: entry })} up ${what}.`,
    'The leader sends each follower the entries that it’s missing.',
  )
}

/** @param {Facts} facts */
function snapshot({ turns, last: { before, after } }) {
  const index = after.snapshot_index
  const who = turns.filter(turn => turn.after.snapshot_index === index).map(turn => turn.after.name)
  return caption(
    say`${they(who, 'saves', { is: { snapshot_index: index } })} a snapshot that covers ${entries(1, index)}.`,
    after.compacted > before.compacted ? `The log up to entry ${after.compacted} is discarded.` : '',
  )
}

/** @param {Facts} facts */
function install({ turns, first }) {
  const chunks = turns.flatMap(({ step }) => [...receivedIn(step), ...(step.send ?? [])])
  const sent = chunks.filter(m => m.kind === 'InstallSnapshot')
  const leader = named(sent[0]?.from ?? first.after.leader)
  const receivers = sent.map(m => m.to)
  const headline = say`${leader} has discarded entries that ${subject(receivers, 'needs')}, so it sends its snapshot.`

  const installed = turns.findLast(turn => turn.after.snapshot_index > turn.before.snapshot_index)?.after
  return caption(headline, installed && `The snapshot replaces ${entries(1, installed.snapshot_index)}.`)
}

// Majorities

/** @param {Poll} poll */
const isAlone = ({ tallies }) => tallies.length === 1 && tallies[0].voters.length === 1

/** @param {Poll} poll */
const needs = ({ tallies }) => (tallies.length === 1 ? spell(tallies[0].needed) : 'a majority of both')
