// What a search finds, and in which order.

/** @typedef {{path: string, page: string, heading: string, text: string}} Section */
/** @typedef {{words: RegExp[], phrase: RegExp}} Query */

// A section gets a point each time it has the words in a row. A heading that has them counts more.
const IN_HEADING = 1000

const SMALL_WORD = /^(what|why|how|is|are|do|does|a|an|the)$/
const ENDING = /(?<=[a-z]{4})(ability|able|ions?|ing|ed|es|e|ies|y|s)$/

/**
 * parseQuery leaves out the small words of a question, unless it has no others.
 * @param {string} typed
 * @returns {Query}
 */
export function parseQuery(typed) {
  const question = typed.toLowerCase().replace(/(\?|\(\))$/, '')
  const all = question.split(/\s+/)
  const telling = all.filter(word => !SMALL_WORD.test(word))
  const patterns = (telling.length > 0 ? telling : all).map(patternOf)

  return { words: patterns.map(pattern => new RegExp(pattern, 'i')), phrase: new RegExp(patterns.join('[- ]?'), 'i') }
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
 * rank returns the sections that have all words, the best first.
 * @param {Section[]} sections
 * @param {Query} query
 */
export function rank(sections, { words, phrase }) {
  const hasWords = (/** @type {string} */ text) => words.every(word => word.test(text))

  /** @param {Section} section */
  const score = ({ heading, text }) => (hasWords(heading) ? IN_HEADING : 0) + text.split(phrase).length - 1

  return sections.filter(s => hasWords(`${s.heading} ${s.text}`)).sort((a, b) => score(b) - score(a))
}
