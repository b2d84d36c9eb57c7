// Gives each experiment a button that turns its block into a terminal, with the cluster's picture beside or below it.
import { h, render } from '../../web/player/page/view/dom.js'
import { HOME } from '../playground/cluster.js'
import { labOf, toLink } from '../playground/lines.js'
import { Terminal } from '../playground/terminal.js'
import { outputView } from '../playground/view.js'

// The page has one lab, which moves to the experiment that runs.
const lab = Object.assign(document.createElement('div'), { className: 'book-lab' })
const bar = Object.assign(document.createElement('div'), { className: 'book-bar' })
const terminal = new Terminal(() => render(bar, barView()))
lab.append(terminal.element, terminal.picture, bar)

// Beside other text, the picture would seem to belong to that.
new IntersectionObserver(changes => lab.classList.toggle('far', !changes.at(-1)?.isIntersecting), {
  rootMargin: '50%',
}).observe(terminal.element)

function barView() {
  const { typed, pending } = terminal
  const { stage, bug } = labOf(typed[0] ?? '') ?? {}
  const link = {
    href: `${HOME}index.html#${toLink([...typed, ...pending])}`,
    title: 'A link to this stage and these lines',
  }

  return [
    h(
      'b',
      {},
      stage && `Stage ${stage}`,
      bug && ` with BUG=${bug}`,
      h('span.soft', {}, ', from an experiment elsewhere'),
    ),
    stage && h('a', link, 'Open in the playground'),
    h('button.button', { 'data-do': 'close', onclick: close }, 'Close'),
  ]
}

/** @param {HTMLElement} block */
function run(block) {
  const actions = /** @type {HTMLElement} */ (block.querySelector('.actions'))
  lab.style.setProperty('--printed', `${block.offsetHeight - actions.offsetHeight}px`)

  keepInPlace(
    () => (block.contains(lab) ? terminal.element : block).getBoundingClientRect().bottom,
    () => {
      block.append(lab)
      terminal.begin(JSON.parse(block.dataset.experiment ?? ''))
    },
  )
  terminal.picture.scrollIntoView({ block: 'nearest' })
  terminal.element.scrollIntoView({ block: 'nearest' })
  terminal.focus()
}

function close() {
  const block = /** @type {HTMLElement} */ (lab.parentElement)
  const isSeen = (/** @type {Element} */ element) => element.getBoundingClientRect().bottom > 0
  const firstSeen = [...document.querySelectorAll('.book-text > *')].find(isSeen) ?? block

  remove(firstSeen)
  const button = /** @type {HTMLElement} */ (block.querySelector('[data-do=run]'))
  button.focus({ preventScroll: true })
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

// An answer that is folded takes its experiment along.
for (const summary of document.querySelectorAll('.book-text > details > summary')) {
  summary.addEventListener('click', () => summary.parentElement?.contains(lab) && remove(summary))
}

for (const block of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll('[data-experiment]'))) {
  for (const output of block.querySelectorAll('samp')) render(output, outputView(output.textContent))

  const actions = block.appendChild(Object.assign(document.createElement('div'), { className: 'actions' }))
  render(actions, h('button.button.filled', { 'data-do': 'run', onclick: () => run(block) }, '▶ Run'))
}
