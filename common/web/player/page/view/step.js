// The panel that says what happened in a step, and by which rule.
/** @import { Check } from '../model/checks.js' */
/** @import { Picture } from '../model/recording.js' */
import { explain } from '../model/explain.js'
import { classes, h } from './dom.js'

/**
 * A screen reader would lag behind a playback, so it reads only while the reader steps.
 * @param {Picture} picture
 * @param {boolean} playing
 */
export function stepView({ act }, playing) {
  const { cause, headline, checks = [], reasons = [], effect, output } = explain(act)

  return h(
    'section.step.card',
    { 'aria-label': 'This step', 'aria-live': playing ? 'off' : 'polite', tabindex: 0 },
    h('p.cause', {}, h('span.eyebrow', {}, 'This step'), cause),
    h('h2', {}, headline),
    checks.map((check, i) => checkView(check, i === checks.length - 1)),
    reasons.map(({ text, section }) =>
      h('p.reason', {}, h('span.soft', {}, 'It says: '), h('span', {}, text), h('cite', {}, section)),
    ),
    effect && h('p.effect', {}, effect),
    output && h('pre', { class: classes({ table: output.includes('\n') }) }, output),
  )
}

/** @param {Check} check @param {boolean} decides */
function checkView({ ok, question, values, section }, decides) {
  return h(
    'p.check',
    { class: classes({ decides }) },
    h('b', { class: ok ? 'good' : 'bad', role: 'img', 'aria-label': ok ? 'yes' : 'no' }, ok ? '✓' : '✗'),
    h('span.question', {}, question),
    h('span.values', {}, values),
    h('cite', {}, section),
  )
}
