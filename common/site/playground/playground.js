// The playground page: a terminal, its live view and the stage's scenes. The URL records the stage, the commands
// typed and the pauses between them, so that it replays the same run.
/** @import { Run } from './lines.js' */
import { fromLink, labOf, toLink } from './lines.js'
import { Terminal } from './terminal.js'

/** The default when the URL doesn't name a stage. Stage 5 is the first with both replication and elections. */
const DEFAULT_RUN = { lines: ['make run STAGE=5'] }

/** How far an idle cluster's clock advances at a time, in milliseconds. It matches the value in memlab. */
const IDLE = 250

const menu = /** @type {HTMLSelectElement} */ (document.querySelector('.playground select'))
const sceneLists = /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll('.playground-scenes'))
const terminal = new Terminal({ onChange: showLines })

function showLines() {
  const { typed, pauses, isBusy } = terminal
  if (isBusy || typed.length === 0) return

  const hash = `#${toLink({ lines: typed, pauses })}`
  if (hash !== location.hash) history.replaceState(null, '', hash)
  showStage(typed[0])
}

/** @param {string} line a "make run" command */
function showStage(line) {
  if (menu.value !== line) menu.value = line
  for (const list of sceneLists) list.hidden = list.dataset.stage !== labOf(line)?.stage
}

/** @param {Run} run */
function open(run) {
  showStage(run.lines[0])
  terminal.begin(run)
}

async function keepRunning() {
  const pause = new Promise(resolve => setTimeout(resolve, IDLE))
  if (!document.hidden) await terminal.idle()
  pause.then(keepRunning)
}

menu.onchange = () => {
  const run = { lines: [menu.value] }
  history.pushState(null, '', `#${toLink(run)}`) // so that Back returns to the earlier run
  open(run)
}

for (const list of sceneLists) {
  for (const card of list.querySelectorAll('button')) card.onclick = () => terminal.type(card.value)
}

// Other anchors, such as #main, leave the cluster alone.
addEventListener('hashchange', ({ newURL }) => {
  const run = fromLink(new URL(newURL).hash.slice(1))
  if (run) open(run)
})

document.querySelector('.playground')?.append(terminal.element, terminal.picture)
open(fromLink(location.hash.slice(1)) ?? DEFAULT_RUN)
keepRunning()
