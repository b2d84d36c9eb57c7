// Creates and changes elements. All text gets in as text, never as markup.

export const $ = id => document.getElementById(id)

const SVG = 'http://www.w3.org/2000/svg'
const SVG_ELEMENTS = ['g', 'svg', 'circle', 'rect', 'line', 'path', 'text', 'title']

/** h creates an element. Attributes that are undefined or false are left out. Strings among the children are text. */
export function h(name, attributes = {}, ...children) {
  const element = SVG_ELEMENTS.includes(name) ? document.createElementNS(SVG, name) : document.createElement(name)
  for (const [key, value] of Object.entries(attributes)) {
    if (value !== undefined && value !== false) element.setAttribute(key, value)
  }

  element.append(...children)
  return element
}

/** set changes an attribute. What stays the same costs the browser nothing. */
export function set(element, name, value) {
  if (element.getAttribute(name) !== String(value)) element.setAttribute(name, value)
}

/** write is like set, for the text of an element. */
export function write(element, text) {
  if (element.textContent !== text) element.textContent = text
}

const drawn = new Map() // what each element shows, by its id

/** redraw replaces the children of an element, and returns true, unless what they show is the same as before. */
export function redraw(id, shown, build) {
  const key = JSON.stringify(shown)
  if (drawn.get(id) === key) return false
  drawn.set(id, key)

  const element = $(id)
  const childHadFocus = element.contains(document.activeElement) && element !== document.activeElement
  element.replaceChildren(...build())
  if (childHadFocus) element.querySelector('button')?.focus()
  return true
}
