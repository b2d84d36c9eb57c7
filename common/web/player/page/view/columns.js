// How wide the columns of the logs are, in pixels, and which words fit into them.
import { textWidth } from './parts.js'

const WIDEST = 104
const WITH_WORDS = 66

/**
 * columnsOf divides a width. Only whole entries show, so if some must scroll, the others fill the room exactly.
 * @param {number} width
 * @param {{count: number, longest: string, compact: boolean}} logs longest is the longest index or term
 */
export function columnsOf(width, { count, longest, compact }) {
  const isNarrow = width < 500
  const hasRoles = compact && !isNarrow
  const hasStore = !compact && !isNarrow

  const name = hasRoles ? 156 : 46
  const end = hasStore ? 136 : 50
  const room = width - name - end

  const least = hasStore ? WITH_WORDS : textWidth(longest) + 8
  const visible = Math.max(1, Math.min(count, Math.floor(room / least)))
  const scrolls = visible < count
  const cell = scrolls ? room / visible : Math.min(Math.floor(room / visible), WIDEST)
  return { name, cell, end, scrolls, hasRoles, hasStore }
}

/**
 * fitting returns the first of some labels that has room, or else nothing.
 * @param {string[]} labels
 * @param {number} width
 */
export const fitting = (labels, width) => labels.find(label => textWidth(label, '12px') <= width) ?? ''

/**
 * abridged returns a command, and ever shorter ways to say it.
 * @param {string} command
 */
export function abridged(command) {
  const [verb, key, value, ...rest] = command.split(' ')
  const isSimplePut = verb === 'put' && value && rest.length === 0
  if (!isSimplePut) return [command, verb]

  const isWord = /^\D+$/.test(value) // a number alone would look like a term or an index
  return [command, `${key}=${value}`, isWord ? value : verb, verb]
}
