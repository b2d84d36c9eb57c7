// Small helpers shared by several views.
/** @import { Node } from '../model/node.js' */
import { isStale, roleOf } from '../model/node.js'
import { h } from './dom.js'

/**
 * termClass returns the CSS class for a term's color.
 * @param {number} term
 */
export const termClass = term => (term ? `t${((term - 1) % 8) + 1}` : 't0')

/** @param {boolean} ok @param {string} text */
export const verdict = (ok, text) => h('b', { class: ok ? 'good' : 'bad' }, ok ? '✓ ' : '✗ ', text)

/** @param {Node} node @param {{nodes: Node[], features: string[]}} view */
export function spellRole(node, { nodes, features }) {
  const role = roleOf(node, { nodes, features })
  if (role === 'leader' && isStale(node, nodes)) return 'stale leader'
  return role === 'precandidate' ? 'pre-candidate' : role
}

const ruler = document.createElement('canvas').getContext('2d')
const { fontFamily } = getComputedStyle(document.body)

/**
 * textWidth measures a label in pixels. The default font is the widest that any label uses.
 * @param {string} text
 */
export function textWidth(text, font = 'bold 13px') {
  if (!ruler) return 0

  ruler.font = `${font} ${fontFamily}`
  return Math.ceil(ruler.measureText(text).width)
}
