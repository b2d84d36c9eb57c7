// A page that was opened as a file runs its scripts, but browsers don't let it load WebAssembly.

/** The message of a NoServerError is all that the reader needs. */
export class NoServerError extends Error {}

/** requireServer throws a NoServerError, unless the page can load a program. */
export function requireServer() {
  if (location.protocol !== 'file:') return
  throw new NoServerError('This can’t run in a page that was opened as a file. Use “make read” to serve the site.')
}
