// The lines that the page offers as buttons.
/** @import { Cluster } from './events.js' */
/** @import { Node } from './node.js' */
/** @import { Frame } from './timeline.js' */
import { leaderOf } from './node.js'

/**
 * offers returns lines for a node, for a link such as n1>n2, for the partition, or for the cluster.
 * @param {Cluster} cluster
 * @param {Frame} frame the moment at which they would run
 */
export function offers(cluster, frame, subject = '') {
  const { commands = [] } = cluster
  const { nodes } = frame
  const node = nodes.find(node => node.name === subject)

  let lines = clusterLines(cluster, frame)
  if (node) lines = nodeLines(node, newName(nodes))
  else if (subject === 'partition') lines = ['heal']
  else if (subject) lines = linkLines(subject)
  return lines.filter(line => commands.includes(line.split(' ')[0]))
}

/** @param {Node[]} nodes */
const newName = nodes => `n${Math.max(0, ...nodes.map(node => Number(node.name.slice(1)) || 0)) + 1}`

/** @param {Cluster} cluster @param {Frame} frame */
function clusterLines({ features }, { nodes, faults }) {
  const lines = ['put x 1', 'get x', features.includes('cluster') ? 'kill leader' : 'kill n1']

  const needsOperator = !features.includes('elections') && !leaderOf(nodes)
  const running = nodes.find(node => node.state === 'running')
  if (needsOperator && running) lines.push(`lead ${running.name}`)
  for (const { name } of nodes.filter(node => node.state === 'dead')) lines.push(`restart ${name}`)
  if (faults.length > 0) lines.push('heal')
  return [...lines, `add ${newName(nodes)}`]
}

/** @param {Node} node @param {string} successor */
function nodeLines({ name, state }, successor) {
  if (state === 'dead') return [`restart ${name}`, `wipe ${name}`, `replace ${name} ${successor}`]
  if (state === 'paused') return [`resume ${name}`, `kill ${name}`]
  return ['kill', 'pause', 'isolate', 'lead', 'transfer', 'snapshot', 'remove'].map(command => `${command} ${name}`)
}

/** @param {string} link */
function linkLines(link) {
  const both = link.replace('>', ' ')
  return [`cut ${link}`, `cut ${both}`, `slow ${link} 500ms`, `stall ${link}`, `heal ${both}`]
}
