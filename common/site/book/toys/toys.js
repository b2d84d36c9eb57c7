// Puts a toy in each place that a page has for one. A toy has one idea, and needs no cluster.
import { render } from '../../../web/player/page/view/dom.js'
import { CASES, majorities } from './majorities.js'
import { whoCanWin } from './winners.js'

/** Each starts a toy, and returns its view. @type {Record<string, () => () => unknown>} */
const TOYS = {
  'who-can-win': whoCanWin,
  majorities: () => majorities([CASES.sameList]),
  'old-and-new': () => majorities([CASES.oldAndNew]),
  joint: () => majorities([CASES.oldAndJoint, CASES.jointAndNew]),
}

for (const place of document.querySelectorAll('[data-toy]')) {
  const view = TOYS[place.getAttribute('data-toy') ?? '']()
  render(place, view())

  // A button changes the toy, and then its click arrives here.
  place.addEventListener('click', () => render(place, view()))
}
