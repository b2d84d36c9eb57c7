// Gives the whole window to a player.
/** @import { Source } from './player.js' */
import { Player } from './player.js'
import { h, render } from './view/dom.js'

/** @param {Source} source */
export function start(source) {
  const alert = document.body.appendChild(document.createElement('div'))
  const root = document.body.appendChild(document.createElement('div'))

  /** @param {unknown} error */
  const showError = error => {
    render(alert, h('p.error', { role: 'alert' }, `This page has failed, so its picture may be wrong. ${error}`))
  }
  addEventListener('error', event => showError(event.error ?? event.message))
  addEventListener('unhandledrejection', event => showError(event.reason))

  const player = new Player(root, source)
  addEventListener('keydown', event => player.press(event))
  return player
}
