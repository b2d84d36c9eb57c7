// The panel that says what happened in a step, and by which rule.
/** @import { Check } from '../model/checks.js' */
/** @import { Highlight } from '../model/highlights.js' */
/** @import { Picture } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
import { explain, explainPlainly } from '../model/explain.js'
import { isDown } from '../model/node.js'
import { names } from '../model/words.js'
import { classes, h } from './dom.js'

/**
 * A screen reader would lag behind a playback, so it reads only while the reader steps.
 * @param {Player} player
 * @param {Picture} picture
 */
export function stepView({ playback, isPlain }, { act }) {
  const { cause, headline, checks = [], reasons = [], effect, output } = isPlain ? explainPlainly(act) : explain(act)

  return h(
    'section.step.card',
    { 'aria-label': 'This step', 'aria-live': playback.isRunning ? 'off' : 'polite', tabindex: 0 },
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

/**
 * highlightsView takes the place of the step while time stands still. Each line leads back to its step.
 * @param {Player} player
 * @param {Picture} picture
 */
export function highlightsView({ playback, recording, isPlain }, { nodes }) {
  const { line, all } = recording.highlights
  const told = all.filter(highlight => highlight.plain || !isPlain)
  if (!playback.isAtRest || !line || told.length === 0) return undefined

  /** @param {Highlight} highlight */
  const lineView = ({ deed, plain, nodes: [first, ...others], shown }) =>
    h(
      'li',
      {},
      h(
        'button',
        { title: 'Show this step', onclick: () => playback.pause(shown) },
        `${first} ${isPlain ? plain : deed}`,
      ),
      others.length > 0 && h('span.soft', {}, ` (${names(others)} too)`),
    )

  const waiting = nodes.filter(node => node.role === 'leader' && !isDown(node) && node.commit_index < node.last_index)
  return h(
    'section.step.highlights.card',
    { 'aria-label': 'What has happened', tabindex: 0 },
    h('p.soft', {}, 'After ', h('b', {}, line), '. Time stands still now.'),
    h('ol', {}, told.map(lineView)),
    waiting.map(node => h('p', {}, `${node.name} hasn’t committed entry ${node.last_index}.`)),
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
