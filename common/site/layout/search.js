// The search field at the top of each page. It scans the book's sections, which it loads when it's first used.
import { h, render } from '../../web/player/page/view/dom.js'

/** @typedef {{path: string, page: string, heading: string, text: string}} Section */

const MAX_RESULTS = 20

// An excerpt has this many characters, of which some come before the first match.
const EXCERPT = 150
const BEFORE = 40

const form = /** @type {HTMLFormElement} */ (document.querySelector('.site-search'))
const field = /** @type {HTMLInputElement} */ (form.querySelector('input'))
const status = /** @type {HTMLElement} */ (form.querySelector('[role=status]'))
const list = /** @type {HTMLElement} */ (form.querySelector('ul'))
const home = /** @type {HTMLAnchorElement} */ (document.querySelector('.site-name')).href

/** @type {Promise<Section[]> | undefined} */
let loading

async function search() {
  try {
    loading ??= fetch(new URL('search.json', home)).then(response => response.json())
    show(await loading)
  } catch {
    loading = undefined
    status.textContent = "The index didn't load. Check your connection, and type again."
  }
}

/** @param {Section[]} sections */
function show(sections) {
  const query = field.value.trim().toLowerCase()
  const words = wordsOf(query)
  const found = query ? rank(sections, words) : []

  status.textContent = query && summary(found.length)
  render(
    list,
    found.slice(0, MAX_RESULTS).map(section => resultView(section, words)),
  )
}

/**
 * wordsOf leaves out the small words of a question, unless it has no others.
 * @param {string} query
 */
function wordsOf(query) {
  const all = query.replace(/\?$/, '').split(/\s+/)
  const telling = all.filter(word => !/^(what|why|how|is|are|do|does|a|an|the)$/.test(word))
  return telling.length > 0 ? telling : all
}

/** @param {number} count */
function summary(count) {
  if (count === 0) return 'No section has all of these words.'
  if (count > MAX_RESULTS) return `The best ${MAX_RESULTS} of ${count} sections`
  return count === 1 ? '1 section' : `${count} sections`
}

/**
 * rank returns the sections that have all words, the best first.
 * @param {Section[]} sections
 * @param {string[]} words
 */
function rank(sections, words) {
  const scored = sections.flatMap(section => {
    const heading = section.heading.toLowerCase()
    const text = section.text.toLowerCase()
    if (!words.every(word => heading.includes(word) || text.includes(word))) return []

    const inHeading = words.every(word => heading.includes(word))
    const mentions = text.split(words.join(' ')).length - 1
    return [{ section, score: inHeading ? 1000 + mentions : mentions }]
  })
  return scored.sort((a, b) => b.score - a.score).map(({ section }) => section)
}

/** @param {Section} section @param {string[]} words */
function resultView({ path, page, heading, text }, words) {
  const parts = [h('b', {}, heading), page !== heading && h('small', {}, page), h('span', {}, excerpt(text, words))]
  return h('li', {}, h('a', { href: new URL(path, home).href }, parts))
}

/**
 * excerpt returns the text around the first match, with the match marked.
 * @param {string} text
 * @param {string[]} words
 */
function excerpt(text, words) {
  const lower = text.toLowerCase()
  const match = [words.join(' '), ...words].find(word => lower.includes(word)) ?? ''
  const start = lower.indexOf(match)
  const end = start + match.length

  const from = start > BEFORE ? text.lastIndexOf(' ', start - BEFORE) + 1 : 0
  const before = (from > 0 ? '… ' : '') + text.slice(from, start)
  return [before, h('mark', {}, text.slice(start, end)), text.slice(end, from + EXCERPT), ' …']
}

/** @param {number} by */
function moveFocus(by) {
  const stops = [field, ...list.querySelectorAll('a')]
  const current = stops.findIndex(stop => stop === document.activeElement)
  stops[current + by]?.focus()
}

/** The results are visible while the focus is in the form. */
function close() {
  if (document.activeElement instanceof HTMLElement) document.activeElement.blur()
}

/** @type {Record<string, () => void>} */
const keys = { ArrowDown: () => moveFocus(1), ArrowUp: () => moveFocus(-1), Escape: close }

form.addEventListener('keydown', event => {
  event.stopPropagation() // a player listens to the whole window
  if (!keys[event.key]) return

  event.preventDefault()
  keys[event.key]()
})

form.addEventListener('submit', async event => {
  event.preventDefault()
  await search()
  list.querySelector('a')?.click()
})

field.addEventListener('focus', search)
field.addEventListener('input', search)
list.addEventListener('click', close)
list.addEventListener('mousedown', event => event.preventDefault()) // Safari would take the focus out of the form

addEventListener('keydown', event => {
  const isTyping = event.target instanceof Element && event.target.matches('[type=text], textarea')
  const isModified = event.ctrlKey || event.metaKey
  if (event.key !== '/' || isTyping || isModified) return

  event.preventDefault()
  field.focus()
  field.select()
})
