// The search field at the top of each page. It loads its index when it's first used.
/** @import { Query, Section } from './rank.js' */
import { h, isModified, render } from '../../web/player/page/view/dom.js'
import { parseQuery, rank } from './rank.js'

const MAX_RESULTS = 20

// An excerpt is EXCERPT characters long and starts about BEFORE characters ahead of the first match.
const EXCERPT = 150
const BEFORE = 40

const form = /** @type {HTMLFormElement} */ (document.querySelector('.site-search'))
const field = /** @type {HTMLInputElement} */ (form.querySelector('input'))
const status = /** @type {HTMLElement} */ (form.querySelector('[role=status]'))
const list = /** @type {HTMLElement} */ (form.querySelector('ul'))
const home = /** @type {HTMLAnchorElement} */ (document.querySelector('.site-name')).href

/** @type {Promise<Section[]> | undefined} */
let loading

/** @returns {Promise<Section[]>} */
function loadIndex() {
  return new Promise((resolve, reject) => {
    const script = document.head.appendChild(document.createElement('script'))
    script.onload = () => resolve(/** @type {any} */ (window).searchIndex)
    script.onerror = reject
    script.src = new URL('search-index.js', home).href
  })
}

async function search() {
  try {
    loading ??= loadIndex()
    show(await loading)
  } catch {
    loading = undefined
    status.textContent = "The index didn't load. Check your connection and try again."
  }
}

/** @param {Section[]} index */
function show(index) {
  const typed = field.value.trim()
  const query = parseQuery(typed)
  const found = typed ? rank(index, query) : []

  status.textContent = typed && summary(found.length)
  render(
    list,
    found.slice(0, MAX_RESULTS).map(section => resultView(section, query)),
  )
}

/** @param {number} count */
function summary(count) {
  if (count === 0) return 'No section contains all these words.'
  if (count > MAX_RESULTS) return `Top ${MAX_RESULTS} of ${count} results`
  return count === 1 ? '1 result' : `${count} results`
}

/** @param {Section} section @param {Query} query */
function resultView({ path, page, heading, text }, query) {
  const parts = [h('b', {}, heading), page !== heading && h('small', {}, page), h('span', {}, excerpt(text, query))]
  return h('li', {}, h('a', { href: new URL(path, home).href }, parts))
}

/**
 * excerpt returns the text around the first match, with the match marked.
 * @param {string} text
 * @param {Query} query
 */
function excerpt(text, { phrase, words }) {
  const match = [phrase, ...words].map(pattern => pattern.exec(text)).find(Boolean)
  const start = match?.index ?? 0
  const end = start + (match?.[0].length ?? 0)

  const from = start > BEFORE ? text.lastIndexOf(' ', start - BEFORE) + 1 : 0
  const to = Math.max(end, from + EXCERPT)
  const before = (from > 0 ? '… ' : '') + text.slice(from, start)
  return [before, h('mark', {}, text.slice(start, end)), text.slice(end, to), to < text.length && ' …']
}

/** @param {number} by */
function moveFocus(by) {
  const stops = [field, ...list.querySelectorAll('a')]
  const current = stops.findIndex(stop => stop === document.activeElement)
  stops[current + by]?.focus()
}

/** close hides the results by moving the focus out of the form. */
function close() {
  if (document.activeElement instanceof HTMLElement) document.activeElement.blur()
}

/** @type {Record<string, () => void>} */
const keys = { ArrowDown: () => moveFocus(1), ArrowUp: () => moveFocus(-1), Escape: close }

form.addEventListener('keydown', event => {
  event.stopPropagation() // keep the key from triggering a player's shortcuts
  if (!keys[event.key] || isModified(event)) return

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
// Without this, Safari would move the focus out of the form, hiding the results before the click lands.
list.addEventListener('mousedown', event => event.preventDefault())

addEventListener('keydown', event => {
  const isTyping = event.target instanceof Element && event.target.matches('[type=text], textarea')
  if (event.key !== '/' || isTyping || isModified(event)) return

  event.preventDefault()
  field.focus()
  field.select()
})
