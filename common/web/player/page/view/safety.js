// Shows the status of the safety properties and lists any violations.
/** @import { View } from '../model/recording.js' */
import { outcomeOf } from '../model/calls.js'
import { PROPERTIES } from '../model/safety.js'
import { h } from './dom.js'
import { verdict } from './parts.js'

/** @param {View} view */
export function safetyView({ violations, features, hasGaps, calls = [] }) {
  if (!features.includes('log')) return undefined

  const broken = Object.keys(violations).length
  const wrongRead = calls.findLast(
    call => outcomeOf(call) === 'lost write' || (outcomeOf(call) === 'stale' && !call.isPast),
  )

  let status = verdict(true, '5 safety rules hold')
  if (hasGaps) status = h('b', {}, '? some steps weren’t checked')
  if (wrongRead) status = verdict(false, wrongRead.isLoss ? `${wrongRead.request.to} lost a write` : 'stale read')
  if (broken) status = verdict(false, `${broken} of 5 rules broken`)

  return h(
    'details.safety',
    {},
    h('summary', {}, status),
    h(
      'ul.popup.card',
      { 'aria-label': 'Safety properties', tabindex: 0 },
      hasGaps && h('li', {}, 'Some steps weren’t recorded while the cluster was busy. In the rest:'),
      wrongRead && !broken && h('li', {}, 'A read missed an acknowledged write. These rules only cover the logs:'),
      Object.entries(PROPERTIES).map(([name, meaning]) =>
        h(
          'li',
          {},
          verdict(!violations[name], name),
          `: ${meaning}`,
          violations[name] && h('p.bad', {}, `${violations[name].text}.`),
        ),
      ),
    ),
  )
}

/** @param {View} view */
export function violationsView({ violations }) {
  return h(
    'div.violations',
    { role: 'alert' },
    Object.entries(violations).map(([name, violation]) =>
      h('p', { 'data-violated': name }, verdict(false, name), h('span', {}, `: ${violation?.text}.`)),
    ),
  )
}
