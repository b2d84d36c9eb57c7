// Connects the page to the cluster of a lab, which a server on the same machine runs.

export const simulated = false

/** connect calls receive with all events, and stopped when the cluster has stopped. */
export function connect(receive, stopped) {
  const source = new EventSource('events')
  source.onmessage = ({ data }) => receive(JSON.parse(data))
  source.onerror = () => { // another cluster may answer next time
    source.close()
    stopped()
  }
}

/** send runs a line. Its answer is among the events. */
export async function send(line) {
  const response = await fetch('run', { method: 'POST', body: JSON.stringify(line) })
  if (!response.ok) throw new Error(await response.text())
}

/** simulate returns the events until a time, if they have to be computed. */
export function simulate() { return [] }
