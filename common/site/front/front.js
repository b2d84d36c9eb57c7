// Plays the first screen's election in a loop, for as long as the reader can see it.
/** @import { Picture } from '../../web/player/page/model/recording.js' */
import { isDown } from '../../web/player/page/model/node.js'
import { Player } from '../../web/player/page/player.js'
import { clusterView } from '../../web/player/page/view/cluster.js'
import { fill, h, render } from '../../web/player/page/view/dom.js'

/** The pause between two drawings, in milliseconds. */
const FRAME = 25

/** The speed while votes travel, so that their labels and the caption can be read. */
const VOTING_SPEED = 0.4

const figure = /** @type {HTMLElement} */ (document.querySelector('.front-film'))
const part = (/** @type {string} */ selector) => /** @type {HTMLElement} */ (figure.querySelector(selector))

/** A Film shows only the ring of a recording, and keeps its own time. */
class Film extends Player {
  #isPaused = false
  #isInView = false
  #isTicking = false

  get isMoving() {
    return !this.#isPaused
  }

  /** @param {boolean} isPaused */
  setPaused(isPaused) {
    this.#isPaused = isPaused
    part('figcaption button').textContent = isPaused ? 'Play' : 'Pause'
    this.#tick()
  }

  /** @param {boolean} isInView */
  setInView(isInView) {
    this.#isInView = isInView
    this.#tick()
  }

  draw() {
    const picture = onlyElection(this.playback.picture())
    fill(this.root, '.cluster', size => clusterView(this, picture, size))
    render(part('figcaption p'), captionOf(picture))
  }

  /** #tick goes on until the film is paused or out of view. A hidden tab gets no frames, so it waits there too. */
  #tick(since = performance.now()) {
    if (this.#isTicking || this.#isPaused || !this.#isInView) return
    this.#isTicking = true

    const onFrame = () => {
      const now = performance.now()
      this.#isTicking = false
      if (!this.#isPaused) this.#advance(Math.min(now - since, 10 * FRAME))
      this.#tick(now)
    }
    setTimeout(() => requestAnimationFrame(onFrame), FRAME)
  }

  /** @param {number} passed */
  #advance(passed) {
    const { playback } = this
    playback.position += passed * (candidateOf(playback.picture()) ? VOTING_SPEED : 1)

    if (playback.position > playback.timeline.end) {
      playback.position = playback.start
      this.root.animate({ opacity: [0, 1] }, 600) // or the dead leader would seem to return
    }
    this.draw()
  }
}

/** @param {Picture} picture */
const candidateOf = ({ nodes }) => nodes.find(node => node.role === 'candidate')

/**
 * onlyElection leaves labels only to the votes. Entries look like heartbeats, because the picture has no logs.
 * @param {Picture} picture
 * @returns {Picture}
 */
function onlyElection(picture) {
  const flights = picture.flights.map(flight => ({ ...flight, quiet: !flight.message.kind?.startsWith('RequestVote') }))
  return { ...picture, act: {}, flights: flights.filter(({ message }) => message.kind !== 'AppendEntriesReply') }
}

/** @param {Picture} picture */
function captionOf(picture) {
  const candidate = candidateOf(picture)
  const leader = picture.nodes.find(node => node.role === 'leader' && !isDown(node))
  const hasCrashed = picture.nodes.some(isDown)

  if (candidate) return [h('b', {}, `${candidate.name} times out first.`), ' It asks the others for their votes.']
  if (!leader) return [h('b', {}, 'The leader crashes.'), ' Without heartbeats, the timers run out.']
  if (hasCrashed) return [h('b', {}, `${leader.name} is the new leader,`), ' because a majority voted for it.']
  return [h('b', {}, `${leader.name} is the leader.`), ' Its heartbeats reset the others’ timers.']
}

const film = new Film(part('.player'), {})
film.receive(JSON.parse(part('script').textContent))
film.open({ compact: true })
film.playback.position = film.playback.start

// A reader who wants no motion gets the moment that says the most: the votes are on their way.
if (matchMedia('(prefers-reduced-motion: reduce)').matches) {
  const votes = film.recording.flights.all.filter(flight => flight.message.kind === 'RequestVoteReply')
  film.playback.position = votes[votes.length - 1].start
  film.setPaused(true)
}

film.draw()
part('figcaption button').onclick = () => film.setPaused(film.isMoving)
new IntersectionObserver(changes => film.setInView(changes[changes.length - 1].isIntersecting)).observe(film.root)
