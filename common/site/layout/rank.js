// What a search finds, and in which order.

/** @typedef {{path: string, page: string, heading: string, text: string}} Section */
/** @typedef {{sections: Section[], functions: Section[]}} Index A function's name is its heading. */
/** @typedef {{name: string, words: RegExp[], phrase: RegExp}} Query */

// A section gets a point each time it has the words in a row. These count more than that.
const IN_HEADING = 1000
const IS_NAME = 500

const SMALL_WORD = /^(what|why|how|is|are|do|does|a|an|the)$/
const ENDING = /(?<=[a-z]{4})(ability|able|ions?|ing|ed|es|e|ies|y|s)$/

/**
 * parseQuery leaves out the small words of a question, unless it has no others.
 * @param {string} typed
 * @returns {Query}
 */
export function parseQuery(typed) {
  const name = typed.toLowerCase().replace(/(\?|\(\))$/, '')
  const all = name.split(/\s+/)
  const telling = all.filter(word => !SMALL_WORD.test(word))
  const patterns = (telling.length > 0 ? telling : all).map(patternOf)

  return {
    name,
    words: patterns.map(pattern => new RegExp(pattern, 'i')),
    phrase: new RegExp(patterns.join('[- ]?'), 'i'),
  }
}

/**
 * patternOf matches a word with any ending, and however it's joined: "pre-votes" finds "PreVote" and "pre vote".
 * @param {string} word
 */
function patternOf(word) {
  const escape = (/** @type {string} */ letter) => letter.replace(/[\\^$.*+?()[\]{}|]/, '\\$&')
  const parts = word.replace(ENDING, '').split(/(?<=\w)-/)
  return parts.map(part => [...part].map(escape).join('-?')).join('[- ]?') + '[a-z]*'
}

/**
 * rank returns the sections and functions that have all words, the best first.
 * @param {Index} index
 * @param {Query} query
 */
export function rank({ sections, functions }, { name, words, phrase }) {
  const hasWords = (/** @type {string} */ text) => words.every(word => word.test(text))

  /** @param {Section} section */
  const scoreSection = ({ heading, text }) => (hasWords(heading) ? IN_HEADING : 0) + text.split(phrase).length - 1

  /** @param {Section} section */
  const scoreFunction = ({ heading }) => (`.${heading}`.toLowerCase().endsWith(`.${name}`) ? IS_NAME : 0)

  const scored = [
    ...sections.filter(s => hasWords(`${s.heading} ${s.text}`)).map(s => ({ found: s, score: scoreSection(s) })),
    ...functions.filter(f => hasWords(f.heading)).map(f => ({ found: f, score: scoreFunction(f) })),
  ]
  return scored.sort((a, b) => b.score - a.score).map(({ found }) => found)
}
