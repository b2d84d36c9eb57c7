// Pieces of sentences.
import { nameOf } from './events.js'
import { byNumber } from './lists.js'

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
export const names = ids => withAnd.format([...new Set(ids.map(nameOf))].sort(byNumber))

/** @param {string} id */
export const called = id => (id === 'client' ? 'the client' : nameOf(id))

/** @type {Record<string, string>} */
const PLURALS = { is: 'are', has: 'have', goes: 'go', catches: 'catch', misses: 'miss' }

/**
 * conjugate returns "votes" for one, and "vote" for several.
 * @param {string} verb in the singular
 * @param {number} n
 */
export const conjugate = (verb, n) => (n === 1 ? verb : (PLURALS[verb] ?? verb.slice(0, -1)))

/**
 * subject returns "n1 votes" or "n1 and n2 vote".
 * @param {string[]} ids
 * @param {string} verb in the singular
 */
export const subject = (ids, verb) => `${names(ids)} ${conjugate(verb, new Set(ids.map(nameOf)).size)}`

/**
 * capital begins a sentence, unless a node's name does.
 * @param {string} text
 */
export const capital = text => text.trim().replace(/^[a-z](?![\d#])/, letter => letter.toUpperCase())

export const quote = (text = '') => `“${shorten(text, 28)}”`

/** @param {string} text @param {number} length */
export const shorten = (text, length) => (text.length > length ? text.slice(0, length - 1) + '…' : text)

/** @param {number} milliseconds */
export const seconds = milliseconds => `${(milliseconds / 1000).toFixed(2)} s`
