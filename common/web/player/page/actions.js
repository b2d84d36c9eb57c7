// Offers lines for what is selected: a node, a link such as n1>n2, or nothing. A button shows the line that it runs.
import { h, redraw } from './dom.js'

export function drawActions(recording, { nodes }, selected) {
  const { commands = [] } = recording.cluster
  const node = nodes.find(node => node.name === selected)

  let heading = 'Select a node or a link, or draw a loop around nodes to cut them off.'
  let lines = clusterLines(commands, nextName(recording))
  let links = []
  if (node) {
    heading = `Node ${selected}:`
    lines = [...nodeLines(node, nextName(recording)), 'heal']
    links = linksOf(selected, nodes)
  } else if (selected.includes('>')) {
    heading = `The link ${selected}:`
    lines = linkLines(selected)
  }
  lines = lines.filter(line => commands.includes(line.split(' ')[0]))

  redraw('actions', [selected, lines, links], () => {
    const elements = [h('p', {}, heading), ...lines.map(line => h('button', { 'data-line': line }, line))]
    if (links.length > 0) {
      const options = ['link…', ...links].map(link => h('option', {}, link))
      elements.push(h('select', { 'aria-label': 'Select a link' }, ...options))
    }
    return elements
  })
}

/** nextName returns a name for a new node. */
function nextName(recording) {
  const numbers = [...recording.nodes.keys()].map(name => Number(name.slice(1)) || 0)
  return `n${Math.max(...numbers) + 1}`
}

function clusterLines(commands, newName) {
  const hasSeveralNodes = commands.includes('isolate')
  return ['put x 1', 'get x', hasSeveralNodes ? 'kill leader' : 'kill n1', 'restart all', 'heal', `add ${newName}`]
}

function nodeLines({ name, state }, newName) {
  if (state === 'dead') return [`restart ${name}`, `wipe ${name}`, `replace ${name} ${newName}`]
  if (state === 'paused') return [`resume ${name}`, `kill ${name}`]
  return ['kill', 'pause', 'isolate', 'lead', 'transfer', 'snapshot', 'remove'].map(command => `${command} ${name}`)
}

function linkLines(link) {
  const both = link.replace('>', ' ')
  return [`cut ${link}`, `cut ${both}`, `slow ${link} 500ms`, `stall ${link}`, `heal ${both}`]
}

function linksOf(name, nodes) {
  const others = [...nodes.map(node => node.name), 'client'].filter(other => other !== name)
  return others.flatMap(other => [`${name}>${other}`, `${other}>${name}`])
}
