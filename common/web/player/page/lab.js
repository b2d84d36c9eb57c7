// The page of a lab's cluster, which a server on the same machine runs.
/** @import { Event } from './model/events.js' */
import { start } from './start.js'

/** For this many milliseconds, the events are mostly old ones. The page skips them, and opens at the present. */
const LOADING = 500

/** This many milliseconds lie between two looks for the next program. */
const LOOK_PAUSE = 300

const player = start({ run })
const secret = read('secret')
/** @type {(event: Event) => boolean} */
const isCommand = event => Boolean(event.command ?? event.caption)

let clusters = 0
let skipUntil = 0
follow(location.pathname)

/**
 * follow shows the clusters at a path until their program stops, and then those of the next one.
 * @param {string} path
 */
function follow(path) {
  const stream = new EventSource(`${path}events`)
  stream.onopen = () => history.replaceState(null, '', path + location.search)
  stream.onmessage = ({ data }) => receive(JSON.parse(data))
  stream.onerror = () => {
    stream.close() // another cluster may answer next time
    player.disconnect('The cluster has stopped.')
    setTimeout(followNext, LOOK_PAUSE)
  }
}

/**
 * receive skips the past of the first cluster. It shows a later one from its first command on.
 * @param {Event[]} events
 */
function receive(events) {
  const { cluster } = events[0]
  if (cluster) {
    clusters++
    skipUntil = performance.now() + LOADING
    document.title = cluster.title
    player.connect({ run })
  }

  const wanted = clusters > 1 ? events.findIndex(isCommand) : -1
  const old = wanted < 0 ? events : events.slice(0, wanted)
  player.receive(old)
  if (performance.now() < skipUntil) player.playback.skip()

  player.receive(events.slice(old.length))
  if (wanted >= 0) skipUntil = 0
}

/** followNext waits for the next program on this port. key.go has its address. */
async function followNext() {
  const nonce = await read('/nonce')
  if (nonce === '') {
    setTimeout(followNext, LOOK_PAUSE)
    return
  }

  const key = await digest((await secret) + nonce)
  follow(`/${key}/`)
}

/**
 * read returns a text from the server, or '' if there is no server.
 * @param {string} path
 */
async function read(path) {
  try {
    const response = await fetch(path, { cache: 'no-store' })
    return await response.text()
  } catch {
    return ''
  }
}

/** @param {string} text */
async function digest(text) {
  const sum = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text))
  return Array.from(new Uint8Array(sum, 0, 16), byte => byte.toString(16).padStart(2, '0')).join('')
}

/**
 * run sends a line. Its answer is among the events.
 * @param {string} line
 */
async function run(line) {
  const response = await fetch('run', { method: 'POST', body: JSON.stringify(line) })
  if (!response.ok) throw new Error(await response.text())
}
