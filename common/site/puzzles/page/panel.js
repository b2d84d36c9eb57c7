// Draws the panel beside the board: the goal, pending messages, hints, and after a win, the replay on the correct core.
/** @import { Game } from './game.js' */
/** @import { Message, Replay, MoveResult } from './outcome.js' */
import { range } from '../../../web/player/page/model/lists.js'
import { classes, h, once } from '../../../web/player/page/view/dom.js'
import { countMoves, lastBoard, messagesOf, verbOf } from './outcome.js'
import { bestOf, rate } from './progress.js'
import { contentOf, detailOf, nameMove, tellCommitted, tellEffect, tellMove } from './words.js'

/** The puzzles that the one-page tutorial links to. */
const TUTORIAL = { first: 'node_votes_twice', last: 'old_entry_is_committed_by_counting' }

/** @param {Game} game */
const isInTutorial = game => Object.values(TUTORIAL).includes(game.level.name)

/** @param {Game} game */
export function panelView(game) {
  const { steps, problem, replay } = game.outcome
  const last = steps.length - 1

  return [
    h('section.card.goal', { id: 'goal', tabindex: -1 }, replay ? verdictView(game) : goalView(game)),
    problem && h('p.card.notice', { role: 'alert' }, problem),
    h(
      'div.lists',
      { tabindex: 0, role: 'group', 'aria-label': 'Messages and moves' },
      replay ? replayView(game, replay) : messagesView(game),
      last > 0 &&
        h('section.history', {}, h('h2.eyebrow', {}, 'Your moves'), movesView(steps), reasonsView(steps[last])),
    ),
    h('div.hints', { 'aria-live': 'polite' }, replay ? tutorialView(game) : game.showsHint && hintView(game)),
    controlsView(game),
  ]
}

/** @param {Game} game */
function goalView({ level, outcome: { steps } }) {
  const { elected = [], committed } = lastBoard(steps)
  const leaders = elected.map(({ node, term }) => `${node} in term ${term}`).join(', ')
  const shortest = level.solution.length

  return [
    h('p.eyebrow', {}, 'Goal', h('span', {}, rate(bestOf(level.name), shortest))),
    h('h2', {}, level.goal),
    h('p.soft', {}, `Leaders so far: ${leaders || 'none'}.`),
    committed > 0 && h('p.soft', {}, tellCommitted(steps)),
    h('p.soft', {}, `Your moves: ${countMoves(steps)}. Shortest known solution: ${shortest}.`),
  ]
}

/** @param {Game} game */
function verdictView({ level, outcome: { steps } }) {
  const moves = countMoves(steps)
  const shortest = level.solution.length
  const comparison = moves > shortest ? `It can be done in ${shortest}.` : 'That’s the best we know of.'
  const { violation } = lastBoard(steps)

  return [
    h('p.eyebrow', {}, 'Goal'),
    h('h2.good', {}, `✓ Solved in ${moves} moves`),
    h('p.violation', {}, 'You broke ', violation),
    violation?.startsWith('Leader Completeness') &&
      h('p', {}, 'A leader makes the other logs match its own, so its next messages can erase that entry for good.'),
    h('p.soft', {}, comparison),
  ]
}

/**
 * reasonsView shows the reasons that the node's code traced for its decisions in a step.
 * @param {MoveResult} step
 */
function reasonsView(step) {
  const explaining = (step.because ?? []).filter(({ text }) => !/^n\d n\d/.test(text)) // skip lists of voters
  const reasons = explaining.map(({ text, section }) => (section ? `${text} (${section})` : text))
  const because = [...new Set(reasons)].join('; ')
  return because && h('small.because', {}, `${step.move.node}’s reasoning: ${because}.`)
}

/**
 * messagesView lists the pending messages newest first, because the end of a long list may be scrolled out of view. Old
 * messages aren't dimmed, since some puzzles are won by delivering them.
 * @param {Game} game
 */
function messagesView(game) {
  const messages = messagesOf(lastBoard(game.shown)).toReversed()
  const waiting =
    messages.length === 1 ? '1 message is waiting for you' : `${messages.length} messages are waiting, newest first`
  return h(
    'section.card.messages',
    {},
    h('h2.eyebrow', {}, messages.length > 0 ? waiting : 'No messages'),
    messages.map(message => messageView(game, message)),
    messages.some(m => (contentOf(m) + detailOf(m)).includes('@')) &&
      h('small.soft', {}, '2@1 is entry 2 from term 1.'),
  )
}

/** @param {Game} game @param {Message} message */
function messageView(game, message) {
  const moves = (lastBoard(game.shown).moves ?? []).filter(move => move.message === message.id)
  const buttons = moves.map(move => {
    const label = verbOf(move) === 'drop' ? 'Drop' : 'Deliver'
    const name = `${label} from ${message.from} to ${message.to}: ${contentOf(message)}`
    return h(
      'button.button',
      { 'data-move': move.text, 'aria-label': name, onclick: once(() => game.make(move.text)) },
      label,
    )
  })

  const words = [h('b', {}, `${message.from} → ${message.to} `), contentOf(message)]
  const details = [`term ${message.term}`, detailOf(message)].filter(Boolean).join(', ')
  return h('div.envelope', {}, h('p', {}, h('span', {}, words), h('small.soft', {}, details)), buttons)
}

/** @param {MoveResult[]} steps */
function movesView(steps) {
  const items = range(1, steps.length - 1).map(i => h('li', {}, nameMove(steps, i)))
  return h('ol', {}, items)
}

/** @param {Game} game */
function hintView(game) {
  const { level, hints, solution } = game
  const text = level.hints[hints - 1]
  return [
    h('button.button.close', { 'aria-label': 'Close the hint', onclick: () => (game.showsHint = false) }, '✕'),
    h('h2.eyebrow', {}, `Hint ${hints} of ${level.hints.length + 1}`, !text && ': a solution, from the start'),
    text ? h('p', {}, text) : movesView(solution),
  ]
}

/** @param {Game} game */
function tutorialView(game) {
  if (!isInTutorial(game)) return undefined

  const back = h('a.button', { href: '../common/docs/evening.html#your-turn' }, '‹ Back to the tutorial')
  const onward =
    game.level.name === TUTORIAL.first && h('a.button', { href: `${TUTORIAL.last}.html` }, 'On to Figure 8 ›')
  return [h('h2.eyebrow', {}, 'If you came from “Raft in one evening”'), h('div.actions', {}, back, onward)]
}

/** @param {Game} game @param {Replay} replay */
function replayView(game, replay) {
  const { steps } = game.outcome
  const differs = replay.steps.length - 1
  const at = game.replayed
  const show = (/** @type {number | undefined} */ step) => () => (game.replayed = step)

  const stepping = at !== undefined && [
    button('‹ Back', at > 0 && show(at - 1)),
    button('Next ›', at < differs && show(at + 1)),
    button('Close', show(undefined)),
  ]
  const correct = [tellEffect(replay.steps, differs, steps[differs].board), reasonsView(replay.steps[differs])]

  return h(
    'section.card.replay',
    { 'data-survives': !replay.violation },
    h('h2.eyebrow', {}, 'Your moves on the correct code'),
    h('p', {}, `The first difference is in step ${differs}: `, h('b', {}, `${tellMove(steps, differs)}.`)),
    h('p', {}, h('b.bad', {}, '✗ With the bug, '), tellEffect(steps, differs)),
    h('p', {}, h('b.good', {}, '✓ Without it, '), correct),
    h('p.soft', {}, replay.violation ?? 'The correct code survives your moves.'),
    h('div.actions', {}, stepping || button('Step through it', show(0))),
  )
}

/** @param {Game} game */
function controlsView(game) {
  const hasMoves = game.moves.length > 0
  const hasHints = !game.showsHint || game.hints <= game.level.hints.length
  const next = document.querySelector('[aria-label="Next puzzle"]')?.getAttribute('href')

  const onward = { href: next ?? 'index.html', class: classes({ filled: !isInTutorial(game) }) }
  const forward = game.outcome.replay
    ? h('a.button', onward, next ? 'Next puzzle ›' : 'All puzzles ›')
    : button(game.showsHint ? 'Next hint' : 'Hint', hasHints && (() => game.askForHint()))

  return h(
    'div.actions.controls',
    {},
    button('↶ Undo', hasMoves && (() => game.undo())),
    button('Start over', hasMoves && (() => game.startOver())),
    forward,
  )
}

/**
 * button returns a button that is disabled if action is false. It uses aria-disabled so that it doesn't lose the focus.
 * @param {string} label
 * @param {false | (() => unknown)} action
 */
const button = (label, action) =>
  h('button.button', { 'aria-disabled': !action, onclick: () => void (action && action()) }, label)
