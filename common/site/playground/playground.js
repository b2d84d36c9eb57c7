// The page that has only a terminal and its picture. Its address holds the stage and the lines.
import { fromLink, toLink } from './lines.js'
import { Terminal } from './terminal.js'

/** The stage that an address without one gets: the first with all of Raft. */
const USUAL = ['make run STAGE=5']

const menu = /** @type {HTMLSelectElement} */ (document.querySelector('.playground select'))
const terminal = new Terminal(showLines)

function showLines() {
  const { typed, pending, isBusy } = terminal
  if (isBusy || typed.length === 0) return

  menu.value = typed[0]
  history.replaceState(null, '', `#${toLink([...typed, ...pending])}`)
}

/** @param {string[]} lines */
function open(lines) {
  menu.value = lines[0]
  terminal.begin({ lines })
}

menu.onchange = () => {
  location.hash = toLink([menu.value])
}

// Other anchors, such as #main, leave the cluster alone.
addEventListener('hashchange', () => {
  const lines = fromLink(location.hash.slice(1))
  if (lines) open(lines)
})

document.querySelector('.playground')?.append(terminal.element, terminal.picture)
open(fromLink(location.hash.slice(1)) ?? USUAL)
