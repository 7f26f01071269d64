import { mkdirSync, rmdirSync } from 'node:fs'
import { join } from 'node:path'

const lock = join(import.meta.dirname, '..', '..', 'node_modules', '.build-lock')
/** Enough for several other builds on a busy machine. */
const maxWaitMs = 150_000
const retryMs = 100

/** Waits until no other process packs this checkout, because each build first empties dist/. */
export function lockBuild(): Disposable {
  for (const endMs = Date.now() + maxWaitMs; Date.now() < endMs;) {
    const isCreated = mkdirSync(lock, { recursive: true }) !== undefined
    if (isCreated) return { [Symbol.dispose]: () => rmdirSync(lock) }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, retryMs)
  }
  throw new Error(`Another process is still packing this checkout. If it was killed, remove ${lock}.`)
}
