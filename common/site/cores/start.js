// Starts the Go program that lies beside the page.
import { loadProgram } from './load.js'

/**
 * startProgram returns what the program has put into the window under a name.
 * @param {string} name
 * @param {(part: number) => void} onProgress gets how much has arrived, from 0 to 1
 * @param {() => void} onExit is called if the program ends, which it shouldn't
 * @returns {Promise<any>}
 */
export async function startProgram(name, onProgress, onExit) {
  const module = await loadProgram('raft', onProgress)
  await import(new URL('wasm_exec.js', location.href).href)

  const globals = /** @type {any} */ (window)
  const go = new globals.Go()
  go.run(await WebAssembly.instantiate(module, go.importObject)).then(onExit)
  return globals[name]
}
