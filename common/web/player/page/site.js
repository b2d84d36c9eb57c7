// The page of a simulation in the browser. Its time passes only as it's shown, so one can go back and change the past.
import { Recording } from './model/recording.js'
import { start } from './start.js'

/**
 * What Go's loader and the program in raft.wasm add to the window.
 * @type {{
 *   Go: new () => {importObject: WebAssembly.Imports, run(instance: WebAssembly.Instance): Promise<void>},
 *   simulation: {advance(time: number): string, run(line: string, time: number): void},
 * }}
 */
const wasm = /** @type {any} */ (window)

const player = start({})
const go = new wasm.Go()

const program = await fetch('raft.wasm')
if (!program.ok) throw new Error(`raft.wasm: ${program.status} ${program.statusText}`)

const { instance } = await WebAssembly.instantiate(await program.arrayBuffer(), go.importObject)
go.run(instance).then(() => player.disconnect('The simulation has stopped.'))

player.source = { run, simulate }
player.playback.idleSpeed = 0.1
player.playback.playing = true

/** @param {number} until */
function simulate(until) {
  if (until > player.recording.timeline.now) player.receive(JSON.parse(wasm.simulation.advance(until)))
}

/**
 * run runs a line at the time that is shown, and forgets what came after it.
 * @param {string} line
 */
async function run(line) {
  const { playback } = player
  const at = Math.floor(playback.picture().at * 1000) / 1000 // as exact as times in a recording
  wasm.simulation.run(line, at)

  playback.recording = new Recording()
  simulate(at)
  playback.position = playback.timeline.shownAt(at)
  playback.playing = true
}
