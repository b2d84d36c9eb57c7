// The page of a lab's cluster, which a server on the same machine runs.
/** @import { Event } from './model/events.js' */
import { start } from './start.js'

/** For this many milliseconds, the events are mostly old ones. The page skips them, and opens at the present. */
const LOADING = 500

/** This many milliseconds lie between two looks for the next cluster. */
const LOOK_PAUSE = 300

const player = start({ run })
const secret = read('secret')
follow(location.pathname, () => false)

/**
 * follow shows the cluster at a path until it stops, and then the next one.
 * @param {string} path
 * @param {(event: Event) => boolean} isWanted whether an old event must not be skipped
 */
function follow(path, isWanted) {
  const stream = new EventSource(`${path}events`)
  let skipUntil = 0

  stream.onopen = () => {
    history.replaceState(null, '', path + location.search)
    player.connect({ run })
    skipUntil = performance.now() + LOADING
  }

  stream.onmessage = ({ data }) => {
    /** @type {Event[]} */
    const events = JSON.parse(data)
    const isLoading = player.recording.timeline.now === 0 || performance.now() < skipUntil
    const wanted = events.findIndex(isWanted)
    const old = wanted < 0 ? events : events.slice(0, wanted)

    player.receive(old)
    if (isLoading) player.playback.goLive()
    player.receive(events.slice(old.length))

    if (wanted >= 0) skipUntil = 0
    document.title = player.recording.cluster.title
  }

  stream.onerror = () => {
    stream.close() // another cluster may answer next time
    player.disconnect('The cluster has stopped.')
    setTimeout(followNext, LOOK_PAUSE)
  }
}

/** followNext waits for the next lab on this port, and shows it from its first command on. key.go has its address. */
async function followNext() {
  const nonce = await read('/nonce')
  if (nonce === '') {
    setTimeout(followNext, LOOK_PAUSE)
    return
  }

  const key = await digest((await secret) + nonce)
  follow(`/${key}/`, event => Boolean(event.command ?? event.caption))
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
  player.playback.stayLive()

  const response = await fetch('run', { method: 'POST', body: JSON.stringify(line) })
  if (!response.ok) throw new Error(await response.text())
}
