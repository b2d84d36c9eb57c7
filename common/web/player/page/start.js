// Gives the page's <main> to a player.
/** @import { Source } from './player.js' */
import { Player } from './player.js'
import { h, render } from './view/dom.js'

/** @param {Source} source */
export function start(source) {
  const alert = document.body.appendChild(document.createElement('div'))
  const root = /** @type {HTMLElement} */ (document.querySelector('main'))

  /** @param {unknown} error */
  const showError = error => {
    const text = `This page has failed, so its picture may be wrong. Reload it. ${error}`
    render(alert, h('p.error', { role: 'alert' }, text))
  }
  addEventListener('error', event => showError(event.error ?? event.message))
  addEventListener('unhandledrejection', event => showError(event.reason))

  const player = new Player(root, source)
  addEventListener('keydown', event => {
    // Keys in the rest of a page, such as a search field, aren't the player's.
    const target = /** @type {Node} */ (event.target)
    if (target === document.body || root.contains(target)) player.press(event)
  })
  return player
}
