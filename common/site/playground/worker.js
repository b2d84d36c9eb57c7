// Runs the lab in a worker, after Go's loader. The first message has the program, and then the program takes over.
{
  const { fs, Go } = /** @type {any} */ (globalThis)

  // Go panics if a file operation in virtual time is answered at once. There are no files, so the answer is an error.
  for (const [name, operation] of Object.entries(fs)) {
    if (typeof operation !== 'function') continue
    fs[name] = (/** @type {unknown[]} */ ...args) => queueMicrotask(() => operation.apply(fs, args))
  }

  // The program writes to its own output only before it ends, such as with a panic.
  let lastWords = ''
  fs.writeSync = (/** @type {number} */ _, /** @type {Uint8Array} */ bytes) => {
    lastWords += new TextDecoder().decode(bytes)
    return bytes.length
  }

  onmessage = async ({ data: { module, name } }) => {
    const go = new Go()
    go.argv = ['memlab', name]
    go.exit = () => postMessage({ ended: lastWords })

    try {
      await go.run(await WebAssembly.instantiate(module, go.importObject))
    } catch (error) {
      postMessage({ ended: String(error) })
    }
  }
}
