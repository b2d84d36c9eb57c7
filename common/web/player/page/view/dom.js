// A minimal virtual DOM. Views describe elements, and render updates the document to match. Elements are reused, so
// they keep their focus and scroll position. Text is never interpreted as markup.

/**
 * @typedef {Record<string, string | number | boolean | undefined | ((event: any) => void)>} Attributes
 * @typedef {{selector: string, attributes: Attributes, children: unknown[]}} Tag
 * @typedef {{width: number, height: number}} Size
 */

/**
 * h describes an element, given a selector such as 'p.note'. Children can be tags, strings or arrays of either, and
 * false and undefined render as nothing. An element with no children keeps any content that fill has put in it.
 * @param {string} selector
 * @param {Attributes} attributes
 * @param {unknown[]} children
 * @returns {Tag}
 */
export const h = (selector, attributes = {}, ...children) => ({ selector, attributes, children })

/**
 * classes builds a class attribute from the keys whose values are truthy.
 * @param {Record<string, unknown>} flags
 */
export const classes = flags =>
  Object.keys(flags)
    .filter(name => flags[name])
    .join(' ')

/**
 * isModified reports whether Alt, Ctrl or Cmd is held down. Key handlers leave such combinations to the browser.
 * @param {KeyboardEvent} event
 */
export const isModified = event => event.altKey || event.ctrlKey || event.metaKey

/**
 * once returns a click handler that ignores the second click of a double click. It's for a button that the first click
 * replaces with another one.
 * @param {() => unknown} action
 */
export const once = action => (/** @type {MouseEvent} */ event) => {
  if (event.detail <= 1) action()
}

/** @type {WeakMap<Node, Tag>} */
const rendered = new WeakMap()

/** @param {Element} parent @param {unknown} content */
export function render(parent, content) {
  const children = [content].flat(Infinity)

  children.forEach((child, i) => {
    const old = parent.childNodes[i]
    const node = child instanceof Object ? renderTag(/** @type {Tag} */ (child), old, parent) : renderText(child, old)
    if (!old) parent.append(node)
    else if (node !== old) old.replaceWith(node)
  })

  while (parent.childNodes.length > children.length) parent.lastChild?.remove()
}

/**
 * fill renders a size-dependent view into the element that matches selector, if there is one.
 * @param {Element} root
 * @param {string} selector
 * @param {(size: Size) => unknown} view
 */
export function fill(root, selector, view) {
  const element = root.querySelector(selector)
  if (element) render(element, view({ width: element.clientWidth, height: element.clientHeight }))
}

/** @param {unknown} value @param {Node | undefined} old */
function renderText(value, old) {
  const text = value === false ? '' : String(value ?? '')
  return old instanceof Text && old.data === text ? old : new Text(text)
}

/** @param {Tag} tag @param {Node | undefined} old @param {Element} parent */
function renderTag(tag, old, parent) {
  const [name, ...classNames] = tag.selector.split('.')
  const namespace = name === 'svg' ? 'http://www.w3.org/2000/svg' : parent.namespaceURI
  const fits = old && rendered.get(old)?.selector === tag.selector
  const element = /** @type {HTMLElement} */ (fits ? old : document.createElementNS(namespace, name))

  const before = rendered.get(element)?.attributes ?? {}
  /** @type {Attributes} */
  const attributes = { ...tag.attributes, class: [...classNames, tag.attributes.class].join(' ').trim() || undefined }
  for (const key of Object.keys({ ...before, ...attributes })) {
    if (attributes[key] !== before[key]) setAttribute(element, key, attributes[key])
  }

  rendered.set(element, { ...tag, attributes })
  if (tag.children.length > 0) render(element, tag.children)
  return element
}

/** @param {HTMLElement} element @param {string} name @param {Attributes[string]} value */
function setAttribute(element, name, value) {
  if (name.startsWith('on') || name === 'value' || name === 'selected') Object.assign(element, { [name]: value })
  else if (value === undefined) element.removeAttribute(name)
  else if (name === 'style')
    element.style.cssText = String(value) // the Content Security Policy forbids setting the attribute
  else element.setAttribute(name, String(value))
}
