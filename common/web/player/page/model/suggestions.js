// The commands that the page suggests as buttons. Each row already has a button that restarts its node.
/** @import { Cluster } from './events.js' */
/** @import { Node } from './node.js' */
/** @import { Moment } from './timeline.js' */
import { isOutsider, leaderOf } from './node.js'

/**
 * suggestions returns the commands to offer for a subject: a node, a link such as n1>n2, the partition or the cluster.
 * @param {Cluster} cluster
 * @param {Moment} moment the moment at which they would run
 */
export function suggestions(cluster, moment, subject = '') {
  const { commands = [] } = cluster
  const { nodes } = moment
  const node = nodes.find(node => node.name === subject)

  let lines = clusterLines(cluster, moment)
  if (node) lines = nodeLines(node, nodes)
  else if (subject === 'partition') lines = ['heal']
  else if (subject) lines = linkLines(subject)
  return lines.filter(line => commands.includes(line.split(' ')[0]))
}

/** @param {Node[]} nodes */
const newName = nodes => `n${Math.max(0, ...nodes.map(node => Number(node.name.slice(1)) || 0)) + 1}`

/** @param {Cluster} cluster @param {Moment} moment */
function clusterLines({ features }, { nodes, faults }) {
  const lines = ['put x 1', 'get x', features.includes('cluster') ? 'kill leader' : 'kill n1']

  const needsOperator = !features.includes('elections') && !leaderOf(nodes)
  const running = nodes.find(node => node.state === 'running')
  if (needsOperator && running) lines.push(`lead ${running.name}`)
  if (faults.length > 0) lines.push('heal')
  return [...lines, `add ${newName(nodes)}`]
}

/** @param {Node} node @param {Node[]} nodes */
function nodeLines(node, nodes) {
  const { name, state } = node
  if (state === 'dead') return [`restart ${name}`, `wipe ${name}`, `replace ${name} ${newName(nodes)}`]
  if (state === 'paused') return [`resume ${name}`, `kill ${name}`]

  // Offer a partition just below the node's row, provided that it leaves at least two nodes on each side.
  const above = nodes.slice(0, nodes.indexOf(node) + 1).map(node => node.name)
  const partition = above.length > 1 && above.length < nodes.length - 1 ? [`partition ${above.join()}`] : []
  const forMembers = isOutsider(node, nodes) ? [] : ['lead', 'transfer', 'snapshot', 'remove']
  const lines = ['kill', 'pause', 'isolate', ...forMembers].map(verb => `${verb} ${name}`)
  return [...lines, ...partition]
}

/** @param {string} link */
function linkLines(link) {
  const [a, b] = link.split('>')
  return [`cut ${a} ${b}`, `cut ${link}`, `cut ${b}>${a}`, `slow ${link} 500ms`, `stall ${link}`, `heal ${a} ${b}`]
}
