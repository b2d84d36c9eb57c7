// Adds a Run button to each experiment, which turns the block into a terminal with a live view of the cluster.
import { h, render } from '../../web/player/page/view/dom.js'
import { HOME } from '../playground/cluster.js'
import { countSetUp, toLink } from '../playground/lines.js'
import { Terminal } from '../playground/terminal.js'
import { outputView } from '../playground/view.js'
import { reveal } from './guess.js'

/** Elements that start a new topic or come with their own illustration. */
const OTHER_SUBJECT = 'h2, h3, figure, .book-grids, .book-turn'

// A page has a single lab element, which moves to whichever experiment is running.
const lab = Object.assign(document.createElement('div'), { className: 'book-lab' })
/** @type {Terminal} */
const terminal = new Terminal({
  onChange: () => lab.classList.toggle('unanswered', !terminal.isOver),
  book: { readOn, linksView },
})
lab.append(terminal.element, terminal.picture)

const blocks = /** @type {HTMLElement[]} */ ([...document.querySelectorAll('[data-experiment]')])

/** @param {HTMLElement} block */
const experimentOf = block => JSON.parse(block.dataset.experiment ?? '')

function linksView() {
  const href = `${HOME}index.html#${toLink({ lines: [...terminal.typed, ...terminal.pending] })}`
  return [
    h('a.plain', { href, title: 'Open this experiment in the playground' }, 'Playground'),
    h('button.plain', { 'data-do': 'close', onclick: close }, 'Close'),
  ]
}

/** @param {HTMLElement} block */
function run(block) {
  const top = () => block.getBoundingClientRect().top
  keepInPlace(top, () => {
    block.append(lab)
    terminal.begin(experimentOf(block))
  })

  lab.classList.remove('away')
  lab.scrollIntoView({ block: 'nearest' })
  terminal.focus()
}

/** readOn scrolls to the text after the experiment. In the side-by-side layout, the last output stays visible. */
function readOn() {
  const isBeside = getComputedStyle(terminal.picture).position === 'fixed'
  const top = isBeside
    ? lab.getBoundingClientRect().bottom - innerHeight / 3
    : terminal.picture.getBoundingClientRect().bottom

  const isStill = matchMedia('(prefers-reduced-motion: reduce)').matches
  scrollBy({ top: Math.max(top, innerHeight / 8), behavior: isStill ? 'auto' : 'smooth' })
}

/** followText hides the live view when the reader scrolls to text that isn't about its cluster. */
function followText() {
  if (!lab.isConnected) return

  const isLater = (/** @type {Element} */ e) => lab.compareDocumentPosition(e) === Node.DOCUMENT_POSITION_FOLLOWING
  const startsAfresh = (/** @type {HTMLElement} */ block) => countSetUp(experimentOf(block).lines) > 0
  const ends = [...document.querySelectorAll(OTHER_SUBJECT), ...blocks.filter(startsAfresh)].filter(isLater)
  const end = Math.min(...ends.filter(e => e.checkVisibility()).map(e => e.getBoundingClientRect().top))

  const { top, bottom } = lab.getBoundingClientRect()
  const hasLeft = bottom < innerHeight / 8 && end < innerHeight / 2
  lab.classList.toggle('away', top > innerHeight || hasLeft)
}

function close() {
  const block = /** @type {HTMLElement} */ (lab.parentElement)
  remove(block)
  const button = /** @type {HTMLElement} */ (block.querySelector('[data-do=run]'))
  button.focus()
}

/** @param {Element} anchor an element that must not move on the screen when the lab is removed */
function remove(anchor) {
  terminal.stop()
  keepInPlace(
    () => anchor.getBoundingClientRect().top,
    () => lab.remove(),
  )
}

/**
 * keepInPlace applies a layout change and then scrolls to compensate, so that the page doesn't appear to jump.
 * @param {() => number} position
 * @param {() => void} change
 */
function keepInPlace(position, change) {
  const before = position()
  change()
  scrollBy(0, position() - before)
}

/**
 * joinGuess adds a button that runs a guess's command without guessing. Picking a choice also runs the command, if the
 * cluster is already in the right state.
 * @param {Element} guess
 * @param {HTMLElement} block
 */
function joinGuess(guess, block) {
  const item = Object.assign(document.createElement('li'), { className: 'book-unsure' })
  const onclick = () => {
    reveal(guess)
    run(block)
  }
  render(item, h('button.plain', { 'data-do': 'try', onclick }, 'Just run it'))
  guess.querySelector('ul')?.append(item)

  guess.addEventListener('guessed', () => terminal.continues(experimentOf(block)) && run(block))
}

addEventListener('scroll', followText)

// Collapsing an answer also closes any experiment that is running inside it.
for (const summary of document.querySelectorAll('.book-text > details > summary')) {
  summary.addEventListener('click', () => summary.parentElement?.contains(lab) && remove(summary))
}

for (const block of blocks) {
  for (const output of block.querySelectorAll('samp')) render(output, outputView(output.textContent))

  const actions = block.appendChild(Object.assign(document.createElement('div'), { className: 'actions' }))
  render(actions, h('button.button', { 'data-do': 'run', onclick: () => run(block) }, '▶ Run'))

  const guess = block.closest('.book-guess')
  if (guess) joinGuess(guess, block)
}
