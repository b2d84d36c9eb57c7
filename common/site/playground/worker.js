// The web worker that runs the lab. This file is appended to Go's wasm_exec.js. The first message carries the compiled
// program, which handles all later messages itself.
{
  const { fs, Go } = /** @type {any} */ (globalThis)

  // Go panics if a file operation calls back synchronously in virtual time, so defer the calls. They still fail,
  // because there is no file system.
  for (const [name, operation] of Object.entries(fs)) {
    if (typeof operation !== 'function') continue
    fs[name] = (/** @type {unknown[]} */ ...args) => queueMicrotask(() => operation.apply(fs, args))
  }

  // The program writes to stdout or stderr only when it's about to exit, as in a panic. Keep that output for the
  // report.
  let finalOutput = ''
  fs.writeSync = (/** @type {number} */ _, /** @type {Uint8Array} */ bytes) => {
    finalOutput += new TextDecoder().decode(bytes)
    return bytes.length
  }

  // A link must replay the same run, so the program may depend on nothing but its commands. Go's runtime takes the
  // order of goroutines, of select cases and of maps from its random numbers and from the real clock, so it gets the
  // same numbers every time, and a clock that stands still. The lab only needs virtual time.
  let random = 1
  const nextByte = () => (random = (random * 48271) % 2147483647) % 256 // the minimal standard generator, MINSTD
  Object.assign(crypto, { getRandomValues: (/** @type {Uint8Array} */ bytes) => bytes.set(bytes.map(nextByte)) })
  Object.assign(globalThis, { setTimeout: () => 0 })
  performance.now = () => 0
  Date.now = () => Date.UTC(2000, 0)
  Date.prototype.getTimezoneOffset = () => 0

  onmessage = async ({ data: { module, name } }) => {
    const go = new Go()
    go.argv = ['memlab', name]
    go.exit = () => postMessage({ ended: finalOutput })

    try {
      await go.run(await WebAssembly.instantiate(module, go.importObject))
    } catch (error) {
      postMessage({ ended: String(error) })
    }
  }
}
