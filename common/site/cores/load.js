// Loads a Go program that package cores has compiled.
import { requireServer } from './server.js'

/**
 * loadProgram returns a compiled program. The message of its error is for the reader.
 * @param {string} name its address, without the extension
 * @param {(part: number) => void} onProgress gets how much has arrived, from 0 to 1
 * @param {AbortSignal} [signal]
 */
export async function loadProgram(name, onProgress, signal) {
  requireServer()

  try {
    const response = await fetch(`${name}.wasm.gzip`, { signal })
    if (!response.ok || !response.body) throw new Error(`${response.status} ${response.statusText}`)

    const size = Number(response.headers.get('Content-Length'))
    let arrived = 0
    const counter = new TransformStream({
      transform(chunk, rest) {
        arrived += chunk.length
        if (arrived <= size) onProgress(arrived / size)
        rest.enqueue(chunk)
      },
    })

    const program = response.body.pipeThrough(counter).pipeThrough(new DecompressionStream('gzip'))
    const headers = { 'Content-Type': 'application/wasm' }
    return await WebAssembly.compileStreaming(new Response(program, { headers }))
  } catch (cause) {
    throw new Error(`The program couldn’t be loaded (${cause}). Check your connection, and try again.`, { cause })
  }
}
