// Checks every frame of some recordings, and prints the ones that contradict themselves. With --list, it also prints
// the captions of the others. The tests in common/site/browser run it on real clusters. A recording is a saved page, or
// a JSON file that contains only the events.
//
//	node check-frames.js [--list] recording.html events.json ...
import { readFileSync } from 'node:fs'
import { parse } from 'node:path'
import { parseArgs } from 'node:util'
import { checkFrames } from './consistency.js'

const { values, positionals: files } = parseArgs({ options: { list: { type: 'boolean' } }, allowPositionals: true })
let checked = 0
let failed = 0

for (const file of files) {
  const { name, ext } = parse(file)
  const text = readFileSync(file, 'utf8')
  const json = ext === '.json' ? text : text.split('id="recording">')[1].split('</script>')[0]

  for (const { command, isLive, caption, problems } of checkFrames(JSON.parse(json))) {
    checked++
    if (problems.length > 0) failed++
    else if (!values.list || isLive) continue

    const place = `${name} [${isLive ? 'live, after ' : ''}${command}]`
    console.log(`${place} ${caption.isBad ? '✗ ' : ''}${caption.headline} ${caption.detail}`)
    for (const problem of new Set(problems)) console.log(`    ${problem}`)
  }
}

console.log(`Checked ${checked} frames in ${files.length} recordings, and ${failed} failed.`)
process.exitCode = failed > 0 || checked === 0 ? 1 : 0
