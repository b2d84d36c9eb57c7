// The player as a whole page.
/** @import { Picture } from '../model/recording.js' */
/** @import { Player } from '../player.js' */
import { summarize } from '../model/explain.js'
import { captionView, counterView } from './captions.js'
import { controlsView, detailButton, paceView, sliderView } from './controls.js'
import { h } from './dom.js'
import { inspectorView } from './inspector.js'
import { promptView, transcriptView } from './prompt.js'
import { safetyView, violationsView } from './safety.js'
import { highlightsView, stepView } from './step.js'

/** @param {Player} player @param {Picture} picture */
export function fullView(player, picture) {
  return [
    headerView(player, picture),
    storyView(player, picture),
    violationsView(picture),
    h(
      'div.panes',
      { style: `--rows:${picture.nodes.length}` },
      h('section.nodes', { 'aria-label': 'Nodes and links' }, h('div.picture')),
      h(
        'div.side',
        {},
        inspectorView(player, picture) ??
          transcriptView(player, picture) ??
          highlightsView(player, picture) ??
          stepView(player, picture),
      ),
    ),
    h('footer', {}, sliderView(player, picture), controlsView(player), promptView(player, picture)),
  ]
}

/** @param {Player} player @param {Picture} picture */
function headerView(player, picture) {
  const [state, remark] = summarize(picture)
  return h(
    'header',
    {},
    !player.source.virtual && titleView(player),
    paceView(player, picture),
    h(
      'p.summary',
      { role: 'status' },
      h('b.bad', {}, player.notice),
      ' ',
      h('b', {}, state),
      ' ',
      h('span', {}, remark),
    ),
    !player.isPlain && safetyView(picture),
    helpView(player),
  )
}

/** @param {Player} player */
function titleView(player) {
  return [
    h(
      'b.brand',
      {},
      h('svg', { viewBox: '0 0 22 20', 'aria-hidden': true }, h('path', { d: 'M3 3h16M3 10h16M3 17h7' })),
      'The Raft workbook',
    ),
    h('h1', {}, player.recording.cluster.title),
  ]
}

/** @param {Player} player @param {Picture} picture */
function storyView(player, picture) {
  const ends = player.recording.timeline.captionEnds()
  if (ends.length === 0) return undefined

  return h(
    'div.story',
    {},
    captionView(ends, picture),
    !player.source.run && h('div', {}, counterView(ends, picture), detailButton(player)),
  )
}

/** @param {Player} player */
function helpView({ source, recording }) {
  const { features } = recording.cluster
  const hasKeys = !matchMedia('(pointer: coarse)').matches
  const click = hasKeys ? 'Click' : 'Tap'
  const tips = [
    `${click} a node or a message to see its fields.`,
    source.run &&
      features.includes('cluster') &&
      `${click} a link to break it, or draw a loop around nodes to cut them off.`,
    features.includes('log') && `${click} the leader to see its matchIndex and nextIndex for each follower.`,
    'Drag across the lanes at the bottom to go to any moment.',
    hasKeys && '← and → step, Space plays or pauses, Home and End jump. Escape closes the fields.',
    hasKeys && source.run && 'L returns to the present.',
    source.run && 'A command runs in the present, whatever moment you see.',
    features.includes('log') && 'The line under a log ends at the last entry that the node knows is committed.',
    'Messages are too fast to see, so the playback and the lanes stretch the moments in which something happens.',
    features.includes('log') && 'A colour is a term: a period with at most one leader (★). t2 means term 2.',
    features.includes('log') && 'Small dots are some of the heartbeats and repetitions. Stepping skips them.',
    features.includes('log') && '§ is a section of the Raft paper, and D§ one of the dissertation.',
  ]
  return h(
    'details.help',
    {},
    h('summary', {}, 'Help'),
    h(
      'ul.popup.card',
      { tabindex: 0 },
      tips.map(tip => tip && h('li', {}, tip)),
    ),
  )
}
