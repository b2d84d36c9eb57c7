// The pages of the changes read without this script. It remembers the view, and shows one version at a time.

const viewKey = 'changes-view'

/** rememberView keeps the choice between side by side and unified from page to page. */
function rememberView() {
  const choices = /** @type {NodeListOf<HTMLInputElement>} */ (document.querySelectorAll('.views input'))
  try {
    const view = localStorage.getItem(viewKey)
    for (const choice of choices) {
      if (choice.value === view) choice.checked = true
      choice.addEventListener('change', () => localStorage.setItem(viewKey, choice.value))
    }
  } catch {
    // The browser forbids storage, so the choice holds for this page only.
  }
}

/** A Stepper shows the version of a function that the address names, or else the first. */
class Stepper {
  /** @param {Element} controls */
  constructor(controls) {
    this.versions = [...document.querySelectorAll('.version')]
    this.links = [...controls.querySelectorAll('a')]
    this.buttons = [...controls.querySelectorAll('button')]
    this.current = 0

    controls.querySelector('.arrows')?.removeAttribute('hidden')
    this.listen()
    this.followAddress()
  }

  listen() {
    addEventListener('hashchange', () => this.followAddress())
    addEventListener('keydown', event => this.onKey(event))
    for (const button of this.buttons) {
      button.addEventListener('click', () => this.step(Number(button.dataset.by)))
    }
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    const isShortcut = event.altKey || event.ctrlKey || event.metaKey || event.shiftKey
    const isTyping = event.target instanceof HTMLInputElement
    if (isShortcut || isTyping) return

    if (event.key === 'ArrowLeft') this.step(-1)
    if (event.key === 'ArrowRight') this.step(1)
  }

  /**
   * step neither scrolls nor adds to the history, so the code stays in its place and Back leaves the page.
   * @param {number} by
   */
  step(by) {
    const link = this.links[this.current + by]
    if (!link) return

    history.replaceState(null, '', link.hash)
    this.followAddress()
  }

  followAddress() {
    const named = this.links.findIndex(link => link.hash === location.hash)
    if (named >= 0 || location.hash === '') this.current = Math.max(named, 0)

    this.versions.forEach((version, i) => version.toggleAttribute('hidden', i !== this.current))
    this.links.forEach((link, i) => (link.ariaCurrent = i === this.current ? 'step' : null))
    for (const button of this.buttons) {
      button.ariaDisabled = String(!this.links[this.current + Number(button.dataset.by)])
    }
  }
}

/**
 * offerJump lets the reader go to the first change of a version, because a function may be longer than the screen.
 * @param {Element} version
 */
function offerJump(version) {
  const button = version.querySelector('button')
  if (!button) return

  button.hidden = false
  button.addEventListener('click', () => version.querySelector('del, ins')?.scrollIntoView({ block: 'center' }))
}

rememberView()

const controls = document.querySelector('.stepper')
if (controls) new Stepper(controls)
document.querySelectorAll('.version').forEach(offerJump)
