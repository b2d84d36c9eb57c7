// The nodes' rows and the client's row.
/** @import { Call } from '../model/calls.js' */
/** @import { Node } from '../model/node.js' */
/** @import { Sheet } from './sheet.js' */
import { fieldsOf } from '../model/events.js'
import { faultyLinks } from '../model/groups.js'
import { isRejection, plainLabelOf } from '../model/messages.js'
import { isDown, leaderOf, missedRemoval, roleOf } from '../model/node.js'
import { describeOutcome, progressOn, remarkOn, saidBy, speechOf } from '../model/speech.js'
import { classes, h, once } from './dom.js'
import { logView, lossesView, storeView } from './log.js'
import { spellRole, termClass } from './parts.js'

/** @param {Sheet} sheet @param {Node} node */
export function rowView(sheet, node) {
  const { scene, options, hasLogs, hasStores } = sheet
  const role = roleOf(node, scene)
  const losses = lossesView(sheet, node)
  const isBlank = hasLogs ? node.last_index === 0 && !sheet.marks.some(mark => mark.name === node.name) : !node.store

  return h(
    'div.row',
    {
      'data-log': node.name,
      class: classes({ dead: isDown(node), blank: isBlank }),
      style: `top:${sheet.ys.get(node.name)}px`,
    },
    discView(sheet, node, role),
    hasLogs && h('span.term', { title: `term ${node.term}` }, `t${node.term}`),
    h(
      'div.middle',
      {},
      h('div.cells', {}, hasLogs ? logView(sheet, node) : storeView(sheet, node)),
      h('p.words', {}, losses ? [losses, options.remark?.(node)] : wordsView(sheet, node, role)),
    ),
    hasLogs && hasStores && storeView(sheet, node),
    options.end && h('div.end', {}, options.end.view(node)),
    options.run && switchView(options.run, node),
  )
}

/** @param {Sheet} sheet @param {Node} node @param {string} role */
function discView({ scene, options, hasLogs }, node, role) {
  const { select, selection } = options
  const isSelected = selection?.node === node.name
  const sign = { leader: '★', dead: '✕' }[role] ?? ''
  const broken = scene.violations?.['Election Safety']?.nodes.includes(node.name) && role === 'leader'
  const removed = missedRemoval(node, scene.nodes)

  const attributes = {
    class: `${role} ${termClass(node.term)} ${classes({ broken, removed })}`,
    'data-node': node.name,
    'data-role': node.state === 'running' ? node.role : role,
    'data-term': node.term,
    'data-commit': node.commit_index,
    'data-last': node.last_index,
    'aria-label': `${sign}${node.name}, ${role}${hasLogs ? `, term ${node.term}` : ''}`, // starts with the visible text
  }
  const content = [timerView(scene.timers?.get(node.name)), sign + node.name]
  if (!select) return h('span.node', { ...attributes, role: 'img' }, content)

  const onclick = () => select(isSelected ? {} : { node: node.name })
  return h('button.node', { ...attributes, 'aria-pressed': isSelected, onclick }, content)
}

/** @param {{left: number, timeout: number}} [timer] */
function timerView(timer) {
  if (!timer) return undefined

  const left = Math.round((100 * timer.left) / timer.timeout)
  const circle = { cx: 50, cy: 50, r: 50, pathLength: 100, 'stroke-dasharray': `${left} 100` }
  return h('svg.timer', { viewBox: '0 0 100 100', 'data-left': left }, h('circle', circle))
}

/**
 * wordsView draws the note below a log, including the node's role if unusual, its latest message and its faulty links.
 * @param {Sheet} sheet
 * @param {Node} node
 * @param {string} role
 */
function wordsView({ scene, options, calls }, node, role) {
  const selected = scene.nodes.find(other => other.name === options.selection?.node && other.role === 'leader')
  const progress = progressOn(selected ?? (options.showsProgress ? leaderOf(scene.nodes) : undefined), node)

  // If the client's row is visible, responses are shown there instead.
  const flights = scene.flights.filter(({ message }) => message.to !== 'client' || calls.length === 0)
  const said = saidBy(flights, node.name)
  const message = said?.kind === 'RequestVote' && node.role === 'leader' ? undefined : said // it has already won
  const commits = scene.frame?.turns.some(({ before, after }) => after.commit_index > before.commit_index) ?? false
  const speech = message && (options.isPlain ? plainLabelOf(message, commits) : speechOf(scene, node, message))
  const tone = message && classes({ good: speech?.startsWith('✓'), no: isRejection(message) })

  return [
    !['follower', 'running'].includes(role) && h('b', {}, spellRole(node, scene)),
    missedRemoval(node, scene.nodes) && h('b', {}, 'removed, but doesn’t know it'),
    progress && h('b', {}, progress),
    options.remark?.(node),
    speech
      ? h(tone ? 'span' : 'q', { class: tone }, speech)
      : remarkOn(scene, node) && h('span', {}, remarkOn(scene, node)),
    faultsView(scene, node.name),
  ]
}

/** @param {Sheet['scene']} scene @param {string} name */
function faultsView(scene, name) {
  // The client's row may be hidden, so faults on the client's links are listed in the node's row.
  const links = faultyLinks(scene).filter(({ from, to }) => (to === 'client' ? from : to) === name)
  if (links.length > 2 && links.every(link => link.mutual && link.text === 'cut'))
    return h('span.bad', {}, `no link to ${links.map(link => link.from).join(' ')}`)
  return links.map(({ from, to, text, mutual }) => h('span.bad', {}, `${from} ${mutual ? '↔' : '→'} ${to} ${text}`))
}

/** @param {(line: string) => void} run @param {Node} node */
function switchView(run, { name, state }) {
  const verb = state === 'dead' ? 'restart' : 'kill'
  const line = `${verb} ${name}`
  return h(
    'button.switch',
    { 'data-line': line, 'aria-label': line, onclick: once(() => run(line)) },
    h('span', {}, verb),
  )
}

/** @param {Sheet} sheet */
export function clientView({ scene, calls, ys }) {
  const error = calls.length === 0 ? scene.frame?.error : undefined
  return h(
    'div.row.client',
    { style: `top:${ys.get('client')}px` },
    h('b.name', {}, 'client'),
    h(
      'div.calls',
      {},
      calls.map((call, i) => callView(scene, call, calls[i - 1])),
      error &&
        h(
          'span.call',
          {},
          h('span', {}, error.line),
          h('b', {}, `${error.code === 'timeout' ? '?' : '✗'} ${error.code ?? 'error'}`),
        ),
    ),
  )
}

/** @param {Sheet['scene']} scene @param {Call} call @param {Call} [earlier] */
function callView(scene, call, earlier) {
  const { request, missed } = call
  const outcome = describeOutcome(scene, call)
  const { within } = fieldsOf(request)
  const command = earlier?.request.text === request.text ? 'again' : `${request.text}${within && ` within ${within}`}`
  return [
    earlier && h('span.soft', {}, 'then'),
    h(
      'span.call',
      { class: classes({ wrong: missed }) },
      h('span', {}, `${command} @${request.to}`),
      h('b', { class: missed ? 'bad' : classes({ good: outcome.startsWith('✓') }) }, outcome),
    ),
  ]
}
