// How wide the columns of the logs are, in pixels, and which words fit into them.
import { range } from '../model/lists.js'
import { textWidth } from './parts.js'

const WIDEST = 104
const WITH_WORDS = 66
const WRITE = /^put (\S+) (\S+)$/

/**
 * columnsOf divides a width. Only whole entries show, so if some must scroll, the others fill the room exactly.
 * @param {number} width
 * @param {{count: number, longest: string, compact: boolean}} logs longest is the longest index or term
 */
export function columnsOf(width, { count, longest, compact }) {
  const isNarrow = width < 500
  const hasRoles = compact && !isNarrow
  const hasStore = !compact
  const hasCommit = compact || !isNarrow // a phone has room for one of the two, and the hook shows the commit index too

  const name = hasRoles ? 156 : 46
  const end = hasStore && hasCommit ? 136 : hasStore ? 56 : 50
  const room = width - name - end

  const least = hasStore && !isNarrow ? WITH_WORDS : textWidth(longest) + 8
  const visible = Math.max(1, Math.min(count, Math.floor(room / least)))
  const scrolls = visible < count
  const cell = scrolls ? room / visible : Math.min(Math.floor(room / visible), WIDEST)
  return { name, cell, end, scrolls, hasRoles, hasCommit, hasStore }
}

/**
 * fitting returns the first of some labels that has room, or else nothing.
 * @param {string[]} labels
 * @param {number} width
 */
export const fitting = (labels, width) => labels.find(label => textWidth(label, '12px') <= width) ?? ''

/**
 * abridger returns a function that fits a command into a width. It says all writes among commands in the same way:
 * "put x old", "x=old" or "old".
 * @param {string[]} commands
 * @param {number} width
 */
export function abridger(commands, width) {
  const writes = [...new Set(commands)].filter(command => WRITE.test(command))
  const fits = (/** @type {string} */ form) => writes.every(write => fitting([write.replace(WRITE, form)], width))
  const areWords = writes.every(write => /\D$/.test(write)) // a number alone would look like a term or an index
  const form = ['$&', '$1=$2'].find(fits) ?? (areWords ? '$2' : '$1=$2')

  return (/** @type {string} */ command) => {
    if (!WRITE.test(command)) return fitting([command, command.split(' ')[0]], width)

    const label = command.replace(WRITE, form)
    const beginnings = range(3, 12).map(length => `${label.slice(0, length)}…`)
    return fitting([label, ...beginnings.reverse()], width)
  }
}
