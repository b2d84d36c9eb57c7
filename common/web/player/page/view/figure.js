// The player as a figure. It has only the parts that its captions need, and keeps its height.
/** @import { Picture } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
import { isCampaigning } from '../model/node.js'
import { bandsView } from './bands.js'
import { captionView, counterView } from './captions.js'
import { clusterLegend } from './cluster.js'
import { backButton, detailButton, nextButton } from './controls.js'
import { h } from './dom.js'
import { inspectorView } from './inspector.js'
import { configsLegend, logsView } from './logs.js'
import { networkView, noteView } from './notes.js'
import { violationsView } from './safety.js'
import { stepView } from './step.js'
import { storesView } from './stores.js'

/** @param {Player} player @param {Picture} picture */
export function figureView(player, picture) {
  const { playback, recording } = player
  const ends = recording.timeline.captionEnds()
  const nodes = ends.flatMap(frame => frame.nodes)

  const hasRing = !playback.byCaption || nodes.some(isCampaigning)
  const length = Math.max(0, ...nodes.map(node => node.last_index))
  const hasData = !nodes.some(isCampaigning) || length > 1 // an election among empty logs needs only the ring
  const data = picture.features.includes('log') ? logsView(player, picture) : storesView(picture)

  return [
    h('header', {}, h('h2', {}, recording.cluster.title), ends.length > 0 && detailButton(player)),
    hasRing && h('div.cluster'),
    hasData && h('div.data', { style: `--rows:${recording.timeline.last.nodes.length}` }, data),
    h(
      'div.remarks',
      {},
      h('div', {}, remarksView(picture, hasRing)),
      ends.map(frame => h('div', { 'aria-hidden': true }, remarksView(recording.picture(frame.shown), hasRing))),
    ),
    inspectorView(player, picture),
    captionView(ends, picture),
    h('footer', {}, counterView(ends, picture), backButton(player), nextButton(player)),
    !playback.byCaption && stepView(player, picture),
  ]
}

/**
 * remarksView is also laid out unseen for each caption, to reserve the room.
 * @param {Picture} picture
 * @param {boolean} hasRing
 */
function remarksView(picture, hasRing) {
  return [
    configsLegend(picture),
    hasRing ? clusterLegend(picture) : networkView(picture),
    noteView(picture.nodes),
    bandsView(picture),
    violationsView(picture),
  ]
}
