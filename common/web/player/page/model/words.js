// Pieces of sentences.
import { nameOf } from './events.js'

/**
 * count returns "1 vote" or "2 votes".
 * @param {number} n
 * @param {string} noun
 */
export const count = (n, noun) => (n === 1 ? `1 ${noun}` : `${n} ${noun}s`)

/**
 * entries returns "entry 4" or "entries 4–6".
 * @param {number} first
 * @param {number} last
 */
export const entries = (first, last) => (first === last ? `entry ${first}` : `entries ${first}–${last}`)

const withAnd = new Intl.ListFormat('en-GB')

/**
 * names returns "n1, n2 and n3".
 * @param {string[]} ids
 */
export const names = ids => withAnd.format([...new Set(ids)].map(nameOf))

/** @param {string} text @param {number} length */
export const shorten = (text, length) => (text.length > length ? text.slice(0, length - 1) + '…' : text)

/** @param {number} milliseconds */
export const seconds = milliseconds => `${(milliseconds / 1000).toFixed(2)} s`
