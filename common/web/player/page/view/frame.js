// What stands around the picture, in the full player and in a figure. The player fills in .picture and .diagram.
/** @import { Words } from '../model/sentences.js' */
/** @import { Picture } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
import { summarize } from '../model/explain.js'
import { controlsView, counterView } from './controls.js'
import { h } from './dom.js'
import { inspectorView } from './inspector.js'
import { promptView } from './prompt.js'
import { safetyView, violationsView } from './safety.js'
import { whyView } from './why.js'

/** A plain picture leaves out the remarks with these words. */
const ADVANCED = /\b(term|log|entry|entries)\b/

/** @param {Player} player @param {Picture} picture */
export function fullView(player, picture) {
  const { source, recording, notice, isPlain } = player
  return [
    h(
      'header',
      {},
      !source.virtual && h('h1', {}, recording.title),
      counterView(player),
      h('b.notice.bad', { role: 'status' }, notice),
      !isPlain && safetyView(picture),
    ),
    sentenceView(player, picture),
    h(
      'div.stage',
      { style: `--lanes:${recording.timeline.last.nodes.length}` },
      h('div.picture'),
      !isPlain && h('div.below', {}, violationsView(picture), h('div.diagram')),
      detailsView(player, picture),
    ),
    h('footer', {}, controlsView(player), promptView(player, picture)),
  ]
}

/**
 * figureView keeps its height, so it has room for the violations at its end.
 * @param {Player} player
 * @param {Picture} picture
 */
export function figureView(player, picture) {
  const { title, timeline } = player.recording
  const last = player.recording.picture(timeline.end)
  return [
    h('header', {}, h('h2', {}, title), counterView(player)),
    sentenceView(player, picture),
    h('div.picture'),
    h('div.stack', {}, violationsView(picture), h('div', { 'aria-hidden': true }, violationsView(last))),
    h('footer', {}, controlsView(player)),
    detailsView(player, picture),
  ]
}

/** @param {Player} player @param {Picture} picture */
const detailsView = (player, picture) => inspectorView(player, picture) ?? (player.showsWhy && whyView(player))

/**
 * sentenceView also lays out all captions unseen, so that the picture never moves.
 * @param {Player} player
 * @param {Picture} picture
 */
function sentenceView({ recording, isPlain }, picture) {
  const { sentence, remark } = picture.beat ?? summarize(picture, isPlain)
  const captions = recording.beats().filter(beat => beat.line.captions.size > 0)

  return h(
    'div.sentence.stack',
    {},
    h(
      'div',
      { 'aria-live': 'polite', 'aria-atomic': true },
      wordsView({ sentence, remark: isPlain && ADVANCED.test(remark ?? '') ? '' : remark }),
    ),
    captions.map(caption => h('div', { 'aria-hidden': true }, wordsView(caption))),
  )
}

/** @param {Omit<Words, 'label'>} words */
const wordsView = ({ sentence, remark }) => [h('p.headline', {}, sentence), h('p.remark', {}, remark ?? '')]
