// Interprets link faults. A partition is represented as the groups of nodes that can still communicate.
/** @import { Fault } from './events.js' */
import { linkOf, nameOf } from './events.js'

/**
 * groupsOf returns the names of the nodes on each side of a partition, or an empty list if there is no partition.
 * @param {{nodes: {name: string}[], faults: Fault[]}} view
 */
export function groupsOf({ nodes, faults }) {
  /** @param {string} from @param {string} to */
  const isCut = (from, to) => faults.some(f => f.kind === 'cut' && nameOf(f.from) === from && nameOf(f.to) === to)
  const names = nodes.map(node => node.name)

  /** @type {string[][]} */
  const groups = []
  for (const first of names) {
    if (groups.flat().includes(first)) continue

    const reached = new Set([first]) // the loop also visits the names that it adds
    for (const a of reached) {
      for (const b of names.filter(b => !isCut(a, b) || !isCut(b, a))) reached.add(b)
    }
    groups.push(names.filter(name => reached.has(name)))
  }
  return groups.length > 1 ? groups : []
}

/** @param {string[][]} groups @param {string} a @param {string} b */
export function areApart(groups, a, b) {
  const [ofA, ofB] = [a, b].map(name => groups.find(group => group.includes(name)))
  return Boolean(ofA && ofB) && ofA !== ofB
}

/**
 * describeGroups returns "n1, n2 | n3".
 * @param {string[][]} groups
 */
export const describeGroups = groups => groups.map(group => group.join(', ')).join(' | ')

/**
 * describeFaults returns "cut" or "+500 ms", for example.
 * @param {Fault[]} faults
 * @param {string} link
 */
export function describeFaults(faults, link) {
  return faults
    .filter(fault => linkOf(fault) === link)
    .map(({ kind, delay }) => (delay ? `+${delay} ms` : kind))
    .join(', ')
}

/**
 * faultyLinks returns the faulty links that don't cross a partition. If both directions have the same faults, they are
 * merged into one link, which is marked as mutual.
 * @param {{nodes: {name: string}[], faults: Fault[]}} view
 */
export function faultyLinks({ nodes, faults }) {
  const groups = groupsOf({ nodes, faults })

  return [...new Set(faults.map(linkOf))].flatMap(link => {
    const [from, to] = link.split('>')
    const text = describeFaults(faults, link)
    const mutual = text === describeFaults(faults, `${to}>${from}`)
    return areApart(groups, from, to) || (mutual && from > to) ? [] : { from, to, text, mutual }
  })
}

/**
 * isHeldUp reports whether messages from a sender to a node are neither lost nor handled immediately, because the link
 * is slow or stalled, or the node is paused.
 * @param {import('./events.js').Fault[]} faults
 * @param {string} sender
 * @param {{name: string, state: string}} node
 */
export function isHeldUp(faults, sender, { name, state }) {
  const kinds = faults.filter(({ from, to }) => from === sender && to === name).map(fault => fault.kind)
  return !kinds.includes('cut') && (kinds.length > 0 || state === 'paused')
}
