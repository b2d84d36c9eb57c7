// The "Why?" panel, which shows a frame's decisive step, the checks that the node made and the values it compared.
/** @import { Check } from '../model/checks.js' */
/** @import { Player } from '../player.js' */
import { explain } from '../model/explain.js'
import { classes, h } from './dom.js'

/** @param {Player} player */
export function whyView({ playback }) {
  const act = playback.frame?.reason?.act
  const attributes = { 'aria-label': 'Why', tabindex: 0 }
  if (!act?.turn)
    return h('section.why.card', attributes, h('p.soft', {}, 'There are no further details for this frame.'))

  const { cause, headline, checks = [], reasons = [], effect } = explain(act)
  return h(
    'section.why.card',
    attributes,
    h('p', {}, cause && h('span.soft', {}, `${cause}. `), h('b', {}, headline)),
    checks.map(checkView),
    reasons.map(({ text, section }) =>
      h('p.reason', {}, h('span.soft', {}, 'Its reason: '), h('span', {}, text), h('cite', {}, section)),
    ),
    effect && h('p.soft', {}, effect),
  )
}

/** @param {Check} check */
function checkView({ ok, question, values, section, decides }) {
  return h(
    'p.check',
    { class: classes({ decides }) },
    h('b', { class: classes({ good: ok }), role: 'img', 'aria-label': ok ? 'yes' : 'no' }, ok ? '✓' : '✗'),
    h('span.question', {}, question),
    h('span.values', {}, values),
    h('cite', {}, section),
  )
}
