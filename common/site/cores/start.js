// Starts the Go program that lies beside the page.
import { requireServer } from './server.js'

/**
 * startProgram returns what the program has put into the window under a name.
 * @param {string} name
 * @param {() => void} onExit is called if the program ends, which it shouldn't
 * @returns {Promise<any>}
 */
export async function startProgram(name, onExit) {
  requireServer()

  const globals = /** @type {any} */ (window)
  const [response] = await Promise.all([fetch('raft.wasm'), import(new URL('wasm_exec.js', location.href).href)])
  if (!response.ok) throw new Error(`raft.wasm: ${response.status} ${response.statusText}`)

  // Not every host knows the media type that streaming needs.
  const go = new globals.Go()
  const { instance } = await WebAssembly.instantiate(await response.arrayBuffer(), go.importObject)
  go.run(instance).then(onExit)
  return globals[name]
}
