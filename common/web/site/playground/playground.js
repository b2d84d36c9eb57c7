// The page of a simulation in the browser. Its time passes only as it's shown, so one can go back and change the past.
import { Recording } from '../../player/page/model/recording.js'
import { start } from '../../player/page/start.js'
import { startProgram } from '../cores/start.js'

const player = start({})

/** @type {{advance(time: number): string, run(line: string, time: number): void}} */
const simulation = await startProgram('simulation', () => player.disconnect('The simulation has stopped.'))

player.source = { run, simulate }
player.playback.idleSpeed = 0.1
player.playback.playing = true

/** @param {number} until */
function simulate(until) {
  if (until > player.recording.timeline.now) player.receive(JSON.parse(simulation.advance(until)))
}

/**
 * run runs a line at the time that is shown, and forgets what came after it.
 * @param {string} line
 */
async function run(line) {
  const { playback } = player
  const at = Math.floor(playback.picture().at * 1000) / 1000 // as exact as times in a recording
  simulation.run(line, at)

  playback.recording = new Recording()
  simulate(at)
  playback.position = playback.timeline.shownAt(at)
  playback.playing = true
}
