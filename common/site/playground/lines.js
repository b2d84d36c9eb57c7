// Parses the terminal's commands, and converts them to and from links and pasted text.

const LAST_STAGE = '7'

/**
 * labOf parses a command such as "make run STAGE=5 BUG=name". It returns undefined for any other line.
 * @param {string} line
 */
export function labOf(line) {
  if (!/^make run( STAGE=[0-7]| BUG=\w+)*$/.test(line)) return undefined
  return { stage: line.match(/STAGE=(\d)/)?.[1] ?? LAST_STAGE, bug: line.match(/BUG=(\w+)/)?.[1] }
}

/**
 * commandOf is the inverse of labOf.
 * @param {{stage: string | null, bug?: string | null}} lab
 */
export const commandOf = ({ stage, bug }) => `make run STAGE=${stage}${bug ? ` BUG=${bug}` : ''}`

/**
 * countSetUp returns the number of setup lines at the start of an experiment. These are the lines that start a cluster,
 * plus the writes after them if a fault comes next.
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
 * A Run is everything that determines what a cluster does.
 * @typedef {object} Run
 * @property {string[]} lines the first one starts a lab
 * @property {number[]} [pauses] for each line, the number of idle steps that the cluster took before it
 */

/**
 * toLink encodes a run as a URL fragment, such as "stage=5&line=put+x+1&idle=12&line=get+x".
 * @param {Run} run
 */
export function toLink({ lines, pauses = [] }) {
  const { stage = '', bug } = labOf(lines[0] ?? '') ?? {}
  const link = new URLSearchParams(bug ? { stage, bug } : { stage })
  for (let i = 1; i < lines.length; i++) {
    if (pauses[i] > 0) link.append('idle', String(pauses[i]))
    link.append('line', lines[i])
  }
  return link.toString()
}

/**
 * fromLink is the inverse of toLink. It returns undefined if the fragment doesn't describe a lab.
 * @param {string} text
 * @returns {Run | undefined}
 */
export function fromLink(text) {
  const link = new URLSearchParams(text)
  const first = commandOf({ stage: link.get('stage'), bug: link.get('bug') })
  if (!labOf(first)) return undefined

  const lines = [first]
  const pauses = []
  for (const [name, value] of link) {
    if (name === 'idle') pauses[lines.length] = Number(value)
    if (name === 'line') lines.push(value)
  }
  return { lines, pauses }
}

/**
 * fromPaste splits pasted text into commands. If the text is a transcript, it drops the prompts and the output.
 * @param {string} text
 */
export function fromPaste(text) {
  const lines = text.trim().split(/\s*\n\s*/)
  const prompted = lines.filter(line => /^[>$] /.test(line)).map(line => line.slice(2))
  return prompted.length > 0 ? prompted : lines
}
