// The entry point for a lab's live view, which streams its events from a local server.
/** @import { Event } from './model/events.js' */
import { start } from './start.js'

/** The delay between attempts to reconnect, in milliseconds. */
const LOOK_PAUSE = 300

const player = start({ run })
const secret = read('secret')
/** @type {(event: Event) => boolean} */
const isCommand = event => Boolean(event.command ?? event.caption)
/** @type {(event: Event) => boolean} */
const isClock = event => Object.keys(event).join() === 'at'

let clusters = 0
/** A cluster's events so far, for as long as the server is sending its history. @type {Event[] | undefined} */
let past
/** @type {EventSource | undefined} */
let stream
/** The ID of the last batch of events that the page has received. */
let lastBatch = ''
follow(location.pathname)

/**
 * follow streams events from the server at path. When that server stops, it waits for the next one.
 *
 * A browser allows only six connections to a server, for all of its tabs together. A hidden tab therefore closes its
 * stream, and catches up when it's shown again.
 * @param {string} path
 */
function follow(path) {
  document.onvisibilitychange = () => follow(path)
  stream?.close()
  if (document.hidden) return

  let hasOpened = false
  stream = new EventSource(`${path}events?after=${encodeURIComponent(lastBatch)}`)
  stream.onopen = () => {
    hasOpened = true
    history.replaceState(null, '', path + location.search)
  }
  stream.onmessage = ({ data, lastEventId }) => {
    lastBatch = lastEventId
    receive(JSON.parse(data))
  }
  stream.onerror = () => {
    // Don't retry this URL, because the next server will have a different key.
    document.onvisibilitychange = null
    stream?.close()

    const missed = 'The cluster stopped while this tab was hidden, so its last events are missing.'
    player.disconnect(lastBatch && !hasOpened ? missed : 'The cluster has stopped.')
    lastBatch = ''
    setTimeout(followNext, LOOK_PAUSE)
  }
}

/**
 * receive passes events to the player. It holds back a cluster's history until that is complete, so that the page never
 * shows the past as the present. The server ends the history with an event that only advances the clock.
 * @param {Event[]} events
 */
function receive(events) {
  if (events[0].cluster) past = []
  if (!past) {
    player.receive(events)
    return
  }

  past.push(...events)
  if (events.some(isClock)) {
    showCluster(past)
    past = undefined
  }
}

/**
 * showCluster switches to a cluster. It skips the first cluster's history, but plays later clusters from their first
 * command.
 * @param {Event[]} events the history
 */
function showCluster(events) {
  clusters++
  document.title = events[0].cluster?.title ?? ''
  player.connect({ run })

  const wanted = clusters > 1 ? events.findIndex(isCommand) : -1
  const old = wanted < 0 ? events : events.slice(0, wanted)
  player.receive(old)
  player.playback.skip()
  player.receive(events.slice(old.length))
}

/** followNext waits for the next server on this port and connects to it. See key.go for how the URL is derived. */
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
 * read fetches path and returns the response body, or '' if the server is unreachable.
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
 * run sends a command to the server and returns its answer, which also arrives through the event stream.
 * @param {string} line
 * @returns {Promise<string>}
 */
async function run(line) {
  const response = await fetch('run', { method: 'POST', body: JSON.stringify(line) })
  if (!response.ok) throw new Error(await response.text())
  return response.json()
}
