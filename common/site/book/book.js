// What a page of the book gains with JavaScript: buttons to copy and to guess, and a mark on the current section.
import { offerChoices } from './guess.js'

/** COPIED is how long a button says that it has copied, in milliseconds. */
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

/** markSection marks the last section that begins in the upper third of the window, or above it. */
function markSection() {
  const headings = [...document.querySelectorAll('.book-text > [id]')]
  const current = headings.findLast(heading => heading.getBoundingClientRect().top < innerHeight / 3)

  for (const link of document.querySelectorAll('.book-sections a')) {
    link.ariaCurrent = link.getAttribute('href') === `#${current?.id}` ? 'location' : null
  }
}

// A page from a host without TLS has no clipboard.
if (navigator.clipboard) document.querySelectorAll('.book-run').forEach(addCopyButton)
document.querySelectorAll('.book-guess').forEach(offerChoices)

addEventListener('scroll', markSection)
markSection()
