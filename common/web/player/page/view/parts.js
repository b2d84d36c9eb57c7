// Small things that several views have.
import { h } from './dom.js'

/**
 * termClass gives an element the colour of a term.
 * @param {number} term
 */
export const termClass = term => (term ? `t${((term - 1) % 5) + 1}` : 't0')

/** @param {boolean} ok @param {string} text */
export const verdict = (ok, text) => h('b', { class: ok ? 'good' : 'bad' }, ok ? '✓ ' : '✗ ', text)

/**
 * signedName returns a name with the sign of a leader or a dead node.
 * @param {import('../model/node.js').Node} node
 */
export function signedName({ name, role, state }) {
  if (state === 'dead') return `✕ ${name}`
  return role === 'leader' ? `★ ${name}` : name
}

/** @param {string} role */
export const spell = role => (role === 'precandidate' ? 'pre-candidate' : role)

/** @param {import('../model/node.js').Node} node @param {string} role */
export const nodeData = (node, role) => ({
  'data-node': node.name,
  'data-role': node.state === 'running' ? node.role : role,
  'data-term': node.term,
  'data-commit': node.commit_index,
  'data-last': node.last_index,
})

const ruler = document.createElement('canvas').getContext('2d')
if (ruler) ruler.font = `bold 13px ${getComputedStyle(document.body).fontFamily}`

/**
 * textWidth returns the most that a label needs, in pixels.
 * @param {string} text
 */
export const textWidth = text => Math.ceil(ruler?.measureText(text).width ?? 0)
