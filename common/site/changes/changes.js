// The pages of the changes read without this script. It only remembers the view.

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

rememberView()
