// The page of a lab's cluster, which a server on the same machine runs.
import { start } from './start.js'

const player = start({ run })
player.playback.goLive()

const events = new EventSource('events')
const opened = performance.now()

/** For this many milliseconds, the events are mostly old ones. The page skips them, and opens at the present. */
const LOADING = 500

/** @param {MessageEvent} event */
events.onmessage = ({ data }) => {
  const isLoading = player.recording.timeline.now === 0 || performance.now() - opened < LOADING
  player.receive(JSON.parse(data))
  if (!isLoading) return

  player.playback.goLive()
  document.title = player.recording.cluster.title
}

events.onerror = () => {
  events.close() // another cluster may answer next time
  player.disconnect('The cluster has stopped.')
}

/**
 * run sends a line. Its answer is among the events.
 * @param {string} line
 */
async function run(line) {
  player.playback.stayLive()

  const response = await fetch('run', { method: 'POST', body: JSON.stringify(line) })
  if (!response.ok) throw new Error(await response.text())
}
