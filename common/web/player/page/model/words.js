// Helpers for building English sentences.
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

const NUMBERS = ['none', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine']

/** @param {number} n */
export const spell = n => NUMBERS[n] ?? String(n)

/**
 * share returns "three of five nodes" or "all five nodes".
 * @param {number} some
 * @param {number} all
 * @param {string} noun in the plural
 */
export function share(some, all, noun) {
  if (all === 1) return `${some ? 'one' : 'no'} ${noun.slice(0, -1)}`
  if (some < all) return `${spell(some)} of ${spell(all)} ${noun}`
  return all === 2 ? `both ${noun}` : `all ${spell(all)} ${noun}`
}

const withAnd = new Intl.ListFormat('en-GB')

/**
 * names returns "n1, n2 and n3".
 * @param {string[]} ids
 */
export const names = ids => withAnd.format([...new Set(ids.map(nameOf))].sort(byNumber))

/**
 * tagOf returns a node's name with the start of its ID, such as n3#5f0, which tells it from another node of that name.
 * @param {string} id
 */
export const tagOf = id => id.replace(/(#...).*/, '$1')

/** @param {string} id */
export const called = id => (id === 'client' ? 'the client' : nameOf(id))

/** @type {Record<string, string>} */
const PLURALS = { is: 'are', has: 'have', catches: 'catch' }

/**
 * conjugate makes a verb agree with a count: "votes" if n is 1, and "vote" otherwise.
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
 * capital capitalizes a sentence, unless it starts with a node's name.
 * @param {string} text
 */
export const capital = text => text.trim().replace(/^[a-z](?![\d#])/, letter => letter.toUpperCase())

export const quote = (text = '') => `“${shorten(text, 28)}”`

/** @param {string} text @param {number} length */
export const shorten = (text, length) => (text.length > length ? text.slice(0, length - 1) + '…' : text)

/** @param {number} milliseconds */
export const seconds = milliseconds => `${(milliseconds / 1000).toFixed(2)} s`
