// Lines for the terminal, and their forms in a command, a link and a paste.

const LAST_STAGE = '7'

/**
 * labOf returns the lab that a line starts, if it's one like "make run STAGE=5 BUG=name".
 * @param {string} line
 */
export function labOf(line) {
  if (!/^make run( STAGE=[0-7]| BUG=\w+)*$/.test(line)) return undefined
  return { stage: line.match(/STAGE=(\d)/)?.[1] ?? LAST_STAGE, bug: line.match(/BUG=(\w+)/)?.[1] }
}

/**
 * commandOf is the opposite of labOf.
 * @param {{stage: string | null, bug?: string | null}} lab
 */
export const commandOf = ({ stage, bug }) => `make run STAGE=${stage}${bug ? ` BUG=${bug}` : ''}`

/**
 * countSetUp returns how many of an experiment's first lines only set it up. They start a cluster, and write the data
 * that a fault will then put at risk.
 * @param {string[]} lines
 */
export function countSetUp(lines) {
  const countFirst = (/** @type {RegExp} */ kind) => [...lines, ''].findIndex(line => !kind.test(line))
  const starting = countFirst(/^(make run|reset)\b/)
  const writing = countFirst(/^(make run|reset|put|append)\b/)

  const faultFollows = /^(kill|restart|cut|stall|isolate|partition|snapshot|add)\b/.test(lines[writing] ?? '')
  return starting > 0 && faultFollows ? writing : starting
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
  const first = commandOf({ stage: link.get('stage'), bug: link.get('bug') })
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
