// The player as a figure. It has only the parts that its captions need, and keeps its height.
/** @import { Picture } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
import { captionView, counterView } from './captions.js'
import { backButton, detailButton, nextButton } from './controls.js'
import { h } from './dom.js'
import { inspectorView } from './inspector.js'
import { violationsView } from './safety.js'
import { stepView } from './step.js'

/** @param {Player} player @param {Picture} picture */
export function figureView(player, picture) {
  const { playback, recording } = player
  const ends = recording.timeline.captionEnds()

  return [
    h('header', {}, h('h2', {}, recording.cluster.title), ends.length > 0 && detailButton(player)),
    h('div.picture'),
    violationsView(picture),
    inspectorView(player, picture),
    captionView(ends, picture),
    h('footer', {}, counterView(ends, picture), backButton(player), nextButton(player)),
    !playback.byCaption && stepView(player, picture),
  ]
}
