// The page of a recording that is in the file. A golden trace is a figure, unless the address ends with #full.
import { start } from './start.js'

const player = start({})
player.receive(JSON.parse(document.getElementById('recording')?.textContent ?? ''))
player.open({ compact: Boolean(player.recording.cluster.figure) && location.hash !== '#full' })
document.title = player.recording.title
