// The safety line.
/** @import { Picture } from '../model/recording.js' */
import { PROPERTIES } from '../model/safety.js'
import { h } from './dom.js'
import { verdict } from './parts.js'

/** @param {Picture} picture */
export function safetyView({ violations, features }) {
  if (!features.includes('log')) return undefined

  const broken = Object.keys(violations).length
  return h(
    'details.safety',
    {},
    h('summary', {}, verdict(broken === 0, broken ? `${broken} of 5 rules broken` : '5 safety rules hold')),
    h(
      'ul.popup.card',
      { 'aria-label': 'Safety properties' },
      Object.entries(PROPERTIES).map(([name, meaning]) =>
        h('li', {}, verdict(!violations[name], name), `: ${meaning}`),
      ),
    ),
  )
}

/** @param {Picture} picture */
export function violationsView({ violations }) {
  return h(
    'div.violations',
    { role: 'alert' },
    Object.entries(violations).map(([name, text]) =>
      h('p', { 'data-violated': name }, verdict(false, name), `: ${text}.`),
    ),
  )
}
