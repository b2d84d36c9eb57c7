// Parses search queries and ranks the matching sections.

/** @typedef {{path: string, page: string, heading: string, text: string, folded?: boolean}} Section */
/** @typedef {{words: RegExp[], phrase: RegExp}} Query */

// A section scores one point for each occurrence of the phrase, plus this bonus if its heading contains all the words.
// A folded box's heading earns only one point, because an aside shouldn't come before the main explanation.
const IN_HEADING = 1000

// A word may contain punctuation, as in pre-vote, leader's or 4@2, and may begin with a sign, as in -election or §5.2.
// Any other punctuation only separates words.
const WORD = /[-§@]?[\p{L}\d]+([-'._/@=]+[\p{L}\d]+)*/gu

const STOP_WORD = /^(what|why|how|is|are|do|does|a|an|the)$/
const ENDING = /(?<=[a-z]{4})(ability|able|ions?|ing|ed|es|e|ies|y|s)$/

/**
 * parseQuery turns the input into patterns. It drops the punctuation around words, and stop words such as "what" and
 * "the", unless nothing would be left.
 * @param {string} typed
 * @returns {Query}
 */
export function parseQuery(typed) {
  const plain = typed.toLowerCase().replace(/’/g, "'")
  const all = plain.match(WORD) ?? [plain]
  const keywords = all.filter(word => !STOP_WORD.test(word))
  const patterns = (keywords.length > 0 ? keywords : all).map(patternOf)

  return { words: patterns.map(pattern => new RegExp(pattern, 'i')), phrase: new RegExp(patterns.join('\\W*'), 'i') }
}

/**
 * patternOf returns a pattern that matches a word regardless of its suffix or hyphenation. For example, "pre-votes"
 * finds both "PreVote" and "pre vote".
 * @param {string} word
 */
function patternOf(word) {
  const escape = (/** @type {string} */ letter) => letter.replace(/[\\^$.*+?()[\]{}|]/, '\\$&')
  const parts = word.replace(ENDING, '').split(/(?<=\w)-/)
  return parts.map(part => [...part].map(escape).join('-?')).join('[- ]?') + '[a-z]*'
}

/**
 * rank returns the sections that contain every word of the query, best match first.
 * @param {Section[]} sections
 * @param {Query} query
 */
export function rank(sections, { words, phrase }) {
  const hasWords = (/** @type {string} */ text) => words.every(word => word.test(text))

  /** @param {Section} s */
  const score = s => (hasWords(s.heading) ? (s.folded ? 1 : IN_HEADING) : 0) + s.text.split(phrase).length - 1

  return sections.filter(s => hasWords(`${s.heading} ${s.text}`)).sort((a, b) => score(b) - score(a))
}
