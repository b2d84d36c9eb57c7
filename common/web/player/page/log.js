// Works out the end of a node's log from its trace, which shows only a few entries in each step.

const KEPT = 60 // entries of a log that are remembered for each step
const LISTED = 8 // entries that a node lists in a trace

/** positions reads entries of a trace: "1..3@1 4@2". Of a long range it returns the end. */
export function positions(text = '') {
  const entries = []
  for (const [, first, last, term] of text.matchAll(/(?:(\d+)\.\.)?(\d+)@(\d+)/g)) {
    entries.push(...range(Number(first ?? last), Number(last), Number(term)))
  }
  return entries
}

/** range returns entries of one term, up to and with the index last. Of a long range it returns the end. */
function range(first, last, term) {
  if (!Number.isSafeInteger(last)) return [] // a reader's node may print anything, and we couldn't count that far

  const entries = []
  for (let index = Math.max(first, last - KEPT); index <= last; index++) entries.push({ index, term })
  return entries
}

/** persistedEntries reads what a step has persisted: "term 2 4@2 put x 1 5@2 put y 2 and 3 more". */
export function persistedEntries(persist = '') {
  const onlyEntries = persist.replace(/(up to|after) \d+@\d+/g, '')
  const matches = onlyEntries.matchAll(/(\d+)@(\d+) (.*?)(?=,? *\d+@\d+ | and \d+ more|$)/g)
  return [...matches].map(([, index, term, text]) => ({ index: Number(index), term: Number(term), text: text.trim() }))
}

/** compactedAfter returns the index up to which a snapshot replaces the log after a step. */
export function compactedAfter({ before, after, log }, compactedBefore = 0) {
  if (before && !log) return after.last_index

  const first = parseInt(log)
  const mayBeLonger = after.last_index - first + 1 === LISTED
  if (!first || mayBeLonger) return compactedBefore
  return first - 1
}

/**
 * logAfter returns the end of a log after a step: what it was before, up to the first entry that the step has
 * persisted, then these entries, and those that the trace lists. A step without a state before it stands alone.
 */
export function logAfter({ before, after, log }, persisted, logBefore = []) {
  const news = [...persisted, ...positions(log)]
  const unchanged = Math.min(before?.last_index ?? 0, ...news.map(e => e.index - 1))
  const old = logBefore.filter(e => e.index <= unchanged)

  const byIndex = new Map()
  for (const e of [...old, ...news]) {
    if (e.index <= after.last_index) byIndex.set(e.index, e)
  }

  const known = [...byIndex.values()].sort((a, b) => a.index - b.index)
  return fillGaps(known).slice(-KEPT)
}

/** fillGaps adds what lies between two entries of a term. It has this term, because terms never fall along a log. */
function fillGaps(entries) {
  const all = []
  for (const e of entries) {
    const previous = all.at(-1)
    if (previous?.term === e.term) all.push(...range(previous.index + 1, e.index - 1, e.term))
    all.push(e)
  }
  return all
}
