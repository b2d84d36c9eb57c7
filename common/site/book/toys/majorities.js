// The "Majorities" toy, in which the reader tries to pick two majorities that don't overlap.
/** @import { Tally } from '../../../web/player/page/model/quorum.js' */
import { tallyOf, verdictOf } from '../../../web/player/page/model/quorum.js'
import { names } from '../../../web/player/page/model/words.js'
import { slotsView } from '../../../web/player/page/view/cells.js'
import { classes, h } from '../../../web/player/page/view/dom.js'
import { verdict } from '../../../web/player/page/view/parts.js'
import { sentenceView } from './sentence.js'

/**
 * @typedef {{name: string, lists: Record<string, string[]>}} Rule a group needs a majority of each list
 * @typedef {Rule & {picked: Set<string>}} Group
 *
 * @typedef {object} Case
 * @property {Rule[]} rules
 * @property {string[][]} start the nodes that are already picked in the first group, and optionally in the second
 * @property {string} remark is shown when the majorities overlap
 */

const THREE = ['n1', 'n2', 'n3']
const FIVE = [...THREE, 'n4', 'n5']

const OLD = { name: 'Old', lists: { old: THREE } }
const NEW = { name: 'New', lists: { new: FIVE } }
const JOINT = { name: 'Joint', lists: { old: THREE, new: FIVE } }

/** @satisfies {Record<string, Case>} */
export const CASES = {
  sameList: {
    rules: ['First', 'Second'].map(name => ({ name, lists: { '': FIVE } })),
    start: [THREE],
    remark: 'Keeping them apart takes six nodes, but there are only five.',
  },
  oldAndNew: {
    rules: [OLD, NEW],
    start: [
      ['n1', 'n2'],
      ['n3', 'n4', 'n5'],
    ],
    remark: 'Can you keep them apart?',
  },
  oldAndJoint: { rules: [OLD, JOINT], start: [['n1', 'n2']], remark: 'Each needs two of the old three.' },
  jointAndNew: { rules: [JOINT, NEW], start: [THREE], remark: 'Each needs three of the new five.' },
}

/** @param {Case[]} cases the scenarios that the reader can switch between */
export function majorities(cases) {
  let game = begin(cases[0])

  /** @param {Case} choice */
  function choiceView(choice) {
    const label = `${choice.rules[0].name} and ${choice.rules[1].name.toLowerCase()}`
    return h('button.button', { 'aria-pressed': choice === game.choice, onclick: () => (game = begin(choice)) }, label)
  }

  return () => [
    sentenceView(judge(game.groups, game.choice)),
    h(
      'div.toy-groups',
      {},
      game.groups.map(group => groupView(group, sharedBy(game.groups))),
    ),
    cases.length > 1 && h('footer', {}, cases.map(choiceView)),
  ]
}

/** @param {Case} choice */
function begin(choice) {
  const groups = choice.rules.map((rule, i) => ({ ...rule, picked: new Set(choice.start[i]) }))
  return { choice, groups }
}

/** @param {Group} group */
const talliesOf = ({ lists, picked }) =>
  Object.entries(lists).map(([name, voters]) => tallyOf(name, voters, node => picked.has(node)))

/** @param {Group[]} groups */
const sharedBy = groups => FIVE.filter(node => groups.every(group => group.picked.has(node)))

/** @param {Group[]} groups @param {Case} choice */
function judge(groups, { remark }) {
  const shared = sharedBy(groups)
  if (!groups.flatMap(talliesOf).every(tally => tally.reached)) {
    return { text: 'Pick two majorities, and try to keep them apart.', remark: 'Click a node to add or remove it.' }
  }

  if (shared.length > 0) return { text: `Both are majorities, and they share ${names(shared)}.`, remark }
  return { ok: false, text: 'Both are majorities, and they share no node.', remark: 'Each could elect its own leader.' }
}

/** @param {Group} group @param {string[]} shared */
function groupView(group, shared) {
  const { name, lists, picked } = group
  const voters = new Set(Object.values(lists).flat())

  /** @param {string} node */
  function nodeView(node) {
    const attributes = {
      class: classes({ 'toy-shared': shared.includes(node) }),
      'aria-pressed': picked.has(node),
      onclick: () => (picked.has(node) ? picked.delete(node) : picked.add(node)),
    }
    return h('button', attributes, h('span', {}, node))
  }

  return h(
    'div.toy-row',
    { role: 'group', 'aria-label': name },
    h('b', {}, name),
    h('span.toy-places', {}, [...voters].map(nodeView)),
    h('span.toy-tallies', {}, talliesOf(group).map(tallyView)),
  )
}

/** @param {Tally} tally */
function tallyView(tally) {
  const text = [tally.name, verdictOf(tally)].filter(Boolean).join(' list: ')
  return h('span.toy-votes', {}, slotsView(tally), tally.reached ? verdict(true, text) : h('span.soft', {}, text))
}
