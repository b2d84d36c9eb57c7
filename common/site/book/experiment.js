// Gives each experiment a button that turns its block into a terminal, with the cluster's picture beside or below it.
import { h, render } from '../../web/player/page/view/dom.js'
import { HOME } from '../playground/cluster.js'
import { countSetUp, toLink } from '../playground/lines.js'
import { Terminal } from '../playground/terminal.js'
import { outputView } from '../playground/view.js'
import { reveal } from './guess.js'

/** These begin another subject, or have a picture of their own. */
const OTHER_SUBJECT = 'h2, h3, figure, .book-grids, .book-turn'

// The page has one lab, which moves to the experiment that runs.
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
  const href = `${HOME}index.html#${toLink([...terminal.typed, ...terminal.pending])}`
  return [
    h('a.plain', { href, title: 'Open this stage and these lines there' }, 'Playground'),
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

/** readOn scrolls to the text below the experiment. The last answers stay in view if the picture is beside them. */
function readOn() {
  const isBeside = getComputedStyle(terminal.picture).position === 'fixed'
  const top = isBeside
    ? lab.getBoundingClientRect().bottom - innerHeight / 3
    : terminal.picture.getBoundingClientRect().bottom

  const isStill = matchMedia('(prefers-reduced-motion: reduce)').matches
  scrollBy({ top: Math.max(top, innerHeight / 8), behavior: isStill ? 'auto' : 'smooth' })
}

/** followText takes the picture away while the reader is at a text that isn't about its cluster. */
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

/** @param {Element} anchor stays where it is in the window */
function remove(anchor) {
  terminal.stop()
  keepInPlace(
    () => anchor.getBoundingClientRect().top,
    () => lab.remove(),
  )
}

/**
 * keepInPlace scrolls so that a change of the layout doesn't move what the reader looks at.
 * @param {() => number} position
 * @param {() => void} change
 */
function keepInPlace(position, change) {
  const before = position()
  change()
  scrollBy(0, position() - before)
}

/**
 * joinGuess lets the reader run a guess's command without a choice. A choice runs it too, if its cluster is there.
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

// An answer that is folded takes its experiment along.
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
