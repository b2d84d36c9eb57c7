// Adds Copy buttons and guess buttons to a page of the book, and highlights the current section in the contents.
import { offerChoices } from './guess.js'

/** How long a Copy button shows its confirmation, in milliseconds. */
const COPIED = 1500

/** @param {Element} run commands at the same prompt */
function addCopyButton(run) {
  const typed = [...run.querySelectorAll('kbd')].map(command => command.textContent).join('\n')

  const button = run.appendChild(document.createElement('button'))
  button.textContent = 'Copy'
  button.title = 'Copy what you type, without prompts and output'
  button.ariaLive = 'polite'
  button.onclick = async () => {
    button.textContent = await navigator.clipboard.writeText(typed).then(
      () => 'Copied',
      () => 'Failed',
    )
    setTimeout(() => (button.textContent = 'Copy'), COPIED)
  }
}

/**
 * showInContents scrolls the contents to a link that is out of view. Unlike scrollIntoView, it never moves the text.
 * @param {Element | null} link
 */
function showInContents(link) {
  if (!link?.checkVisibility()) return

  const { top, bottom } = link.getBoundingClientRect()
  if (top < 0 || bottom > innerHeight) link.closest('.book-contents')?.scrollBy(0, top - innerHeight / 3)
}

/** markSection highlights the link to the last section that begins in or above the top third of the window. */
function markSection() {
  const headings = [...document.querySelectorAll('.book-text > [id]:not(div)')]
  const current = headings.findLast(heading => heading.getBoundingClientRect().top < innerHeight / 3)

  for (const link of document.querySelectorAll('.book-sections a')) {
    const isCurrent = link.getAttribute('href') === `#${current?.id}`
    // The reader may be scrolling the contents, so move them only for a new section, and never under the pointer.
    if (isCurrent && !link.ariaCurrent && !link.closest('.book-contents:hover')) showInContents(link)
    link.ariaCurrent = isCurrent ? 'location' : null
  }
}

/** openBox opens the folded box that a search result links to. The box's anchor comes right before it. */
function openBox() {
  document.querySelector(`div[id="${CSS.escape(location.hash.slice(1))}"] + details`)?.setAttribute('open', '')
}

// The clipboard API is available only in secure contexts, such as HTTPS or localhost.
if (navigator.clipboard) document.querySelectorAll('.book-run').forEach(addCopyButton)
document.querySelectorAll('.book-guess').forEach(offerChoices)

addEventListener('popstate', openBox)
openBox()
showInContents(document.querySelector('.book-contents [aria-current=page]'))
addEventListener('scroll', markSection)
markSection()
