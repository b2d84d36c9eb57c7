// Lines for the terminal, and their forms in a command, a link and a paste.

/**
 * labOf returns the lab that a line starts, if it's one like "make run STAGE=5 BUG=name".
 * @param {string} line
 */
export function labOf(line) {
  const [, stage, bug] = line.match(/^make run STAGE=([0-7])(?: BUG=(\w+))?$/) ?? []
  return stage ? { stage, bug } : undefined
}

/**
 * toLink returns the part of an address after the #, such as "stage=5&line=put+x+1".
 * @param {string[]} lines the first one starts a lab
 */
export function toLink([first = '', ...rest]) {
  const { stage = '', bug } = labOf(first) ?? {}
  const link = new URLSearchParams(bug ? { stage, bug } : { stage })
  for (const line of rest) link.append('line', line)
  return link.toString()
}

/**
 * fromLink is the opposite of toLink. It returns nothing for other links.
 * @param {string} text
 */
export function fromLink(text) {
  const link = new URLSearchParams(text)
  const first = `make run STAGE=${link.get('stage')}` + (link.has('bug') ? ` BUG=${link.get('bug')}` : '')
  return labOf(first) && [first, ...link.getAll('line')]
}

/**
 * fromPaste returns the lines of a text. Of a chapter's experiment, it takes what one types.
 * @param {string} text
 */
export function fromPaste(text) {
  const lines = text.trim().split(/\s*\n\s*/)
  const prompted = lines.filter(line => /^[>$] /.test(line)).map(line => line.slice(2))
  return prompted.length > 0 ? prompted : lines
}
