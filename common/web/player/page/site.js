// Takes the place of lab.js on a static site: the cluster is a simulation in this page. Its time passes only as far
// as it's shown, so one can go back and change the past.

export const simulated = true

/** A message can be drawn once its arrival is known, so the simulation is ahead by as much as most messages take. */
const AHEAD = 50

export async function connect(receive, stopped) {
  try {
    const go = new Go()
    const program = await fetch('raft.wasm')
    if (!program.ok) throw new Error(`raft.wasm: ${program.status} ${program.statusText}`)

    const { instance } = await WebAssembly.instantiate(await program.arrayBuffer(), go.importObject)
    go.run(instance).then(stopped)
    receive(simulate(0))
  } catch (error) {
    stopped(error)
  }
}

/** send goes back to a time and runs a line. All events come again, with a new future. */
export async function send(line, time) { simulation.run(line, time) }

export function simulate(time) { return JSON.parse(simulation.advance(time + AHEAD)) }
