// The captions of a scene or a golden trace.
/** @import { Picture } from '../model/recording.js' */
/** @import { Frame } from '../model/timeline.js' */
import { classes, h } from './dom.js'

/**
 * captionView lays all captions on top of each other, so that its height stays.
 * @param {Frame[]} ends
 * @param {Picture} picture
 */
export function captionView(ends, picture) {
  return h(
    'div.caption',
    { 'aria-live': 'polite' },
    ends.map(({ caption }) => {
      const [first, ...rest] = (caption?.text ?? '').split(/(?<=[.?!]) /)
      return h('p', { 'aria-hidden': caption !== picture.caption }, h('b', {}, first), ' ', rest.join(' '))
    }),
  )
}

/** @param {Frame[]} ends @param {Picture} picture */
export function counterView(ends, picture) {
  const current = ends.findIndex(frame => frame.caption === picture.caption)
  return h(
    'p.counter',
    {},
    ends.map((_, i) => h('i', { class: classes({ on: i <= current }) })),
    h('span', {}, `${current + 1} of ${ends.length}`),
  )
}
