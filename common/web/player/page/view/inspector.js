// The inspector, which shows the fields of the selected node, message or link and offers commands that act on it.
/** @import { View } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
import { nameOf } from '../model/events.js'
import { messageFields, nodeFields } from '../model/fields.js'
import { describeFaults, describeGroups, groupsOf } from '../model/groups.js'
import { h } from './dom.js'
import { spellRole } from './parts.js'
import { suggestionsView } from './prompt.js'

/** @param {Player} player @param {View} view */
export function inspectorView(player, view) {
  const subject = inspect(player, view)
  if (!subject) return undefined

  const { node, link, partition } = player.selection
  const target = player.source.run && (partition ? 'partition' : (node ?? link))
  return h(
    'section.inspector.card',
    { 'aria-label': subject.title },
    h('h2', {}, subject.title),
    target && h('div.offers', {}, suggestionsView(player, target)),
    target && node && linksView(player, node, view),
    h(
      'dl',
      { translate: 'no' },
      [...subject.fields].map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value))),
    ),
    h('button.close', { 'aria-label': 'Close', onclick: () => player.deselect() }, '✕'),
  )
}

/** @param {Player} player @param {View} view */
function inspect({ selection }, view) {
  const { message: m, link } = selection
  if (m)
    return { title: `${m.kind ?? 'A message'} from ${nameOf(m.from)} to ${nameOf(m.to)}`, fields: messageFields(m) }
  if (link) {
    const ends = link.split('>')
    const fields = [link, ends.toReversed().join('>')].map(way => [way, describeFaults(view.faults, way) || 'works'])
    return { title: `The link between ${ends.join(' and ')}`, fields }
  }

  const groups = groupsOf(view)
  if (selection.partition && groups.length > 0)
    return { title: 'These groups can’t reach each other', fields: [['groups', describeGroups(groups)]] }

  const node = view.nodes.find(node => node.name === selection.node)
  return node && { title: `${node.name}, ${spellRole(node, view)}`, fields: nodeFields(node, view) }
}

/** @param {Player} player @param {string} name @param {View} view */
function linksView(player, name, { nodes }) {
  const others = [...nodes.map(node => node.name), 'client'].filter(other => other !== name)
  const buttons = others.map(other => {
    const link = `${name}>${other}`
    return h('button.button', { 'data-link': link, onclick: () => player.select({ link }) }, other)
  })
  return h('div.offers', {}, h('span.soft', {}, 'Its link to'), buttons)
}
