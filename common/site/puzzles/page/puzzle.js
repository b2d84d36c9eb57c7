// The page of one puzzle.
import { fill, h, render } from '../../../web/player/page/view/dom.js'
import { NoServerError } from '../../cores/server.js'
import { startProgram } from '../../cores/start.js'
import { boardView } from './board.js'
import { Game } from './game.js'
import { panelView } from './panel.js'
import { ringView } from './ring.js'

const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id))
const main = element('main')
const panel = element('panel')

/** @param {unknown} cause */
function fail(cause) {
  const advice = `This puzzle has failed. Reload the page to try again. ${cause}`
  const text = cause instanceof NoServerError ? cause.message : advice
  render(element('board'), [])
  render(panel, h('p.card.notice', { role: 'alert' }, text))
}

/** @param {Game} game */
function draw(game) {
  const isSolved = Boolean(game.outcome.replay)
  const hadFocus = main.contains(document.activeElement)
  const isNewlySolved = isSolved && element('ending').hidden

  render(element('board'), boardView(game))
  fill(main, '.network', size => ringView(game, size))
  render(panel, panelView(game, { teaches: main.dataset.number === '1' }))
  element('ending').hidden = !isSolved
  element('change').hidden = isSolved

  // The button that was pressed may be gone.
  const lostFocus = hadFocus && !main.contains(document.activeElement)
  if (isNewlySolved) element('goal').focus()
  else if (lostFocus) element('goal').focus({ preventScroll: true })
}

/** @param {Game} game */
function follow(game) {
  const saveLink = () => history.replaceState(null, '', game.link ? `#${game.link}` : location.pathname)
  const openLink = () => {
    const onlySkipsHeader = location.hash === '#main'
    if (onlySkipsHeader) saveLink()
    else game.link = location.hash.slice(1)
    draw(game)
  }
  addEventListener('hashchange', openLink)
  addEventListener('resize', () => draw(game))
  openLink()

  // A button changes the game, and then its click arrives here.
  main.addEventListener('click', ({ target }) => {
    if (!(target instanceof Element) || !target.closest('button, [data-move]')) return
    saveLink()
    draw(game)

    // In one column, the story makes room for the messages.
    const hasBegun = target.closest('[data-move]') && game.moves.length === 1
    if (hasBegun && matchMedia('(width < 820px)').matches) element('goal').scrollIntoView()
  })
}

addEventListener('error', event => fail(event.error ?? event.message))
render(panel, h('p.card.notice', { 'aria-busy': true }, 'Loading Raft …'))
try {
  const level = JSON.parse(element('level').textContent)
  const program = await startProgram('playPuzzle', () => fail('Its program has ended.'))
  follow(new Game(level, program))
} catch (error) {
  fail(error)
}
