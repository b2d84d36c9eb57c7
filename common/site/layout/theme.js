// Light or dark: as the reader's system has it, until the reader chooses the other one.

const KEY = 'raft-workbook-theme'
const page = document.documentElement
const systemIsDark = matchMedia('(prefers-color-scheme: dark)')

const systemTheme = () => (systemIsDark.matches ? 'dark' : 'light')

/** The reader's choice, if it differs from the system's. @type {string | null} */
let chosen = null

function show() {
  page.dataset.theme = chosen ?? systemTheme()
  document.querySelector('.site-theme')?.setAttribute('aria-pressed', String(page.dataset.theme === 'dark'))
}

function toggle() {
  const other = page.dataset.theme === 'dark' ? 'light' : 'dark'
  chosen = other === systemTheme() ? null : other
  withStorage(storage => (chosen ? storage.setItem(KEY, chosen) : storage.removeItem(KEY)))
  show()
}

function restore() {
  withStorage(storage => (chosen = storage.getItem(KEY)))
  show()
}

/** @param {(storage: Storage) => unknown} use */
function withStorage(use) {
  try {
    use(localStorage)
  } catch {
    // The browser forbids it, so a choice lasts only for this page.
  }
}

restore()
systemIsDark.addEventListener('change', show)
addEventListener('pageshow', restore) // also after Back, when the choice may have changed on another page
addEventListener('DOMContentLoaded', () => document.querySelector('.site-theme')?.addEventListener('click', toggle))
