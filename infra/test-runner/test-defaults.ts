/** Defaults that make the result of a test depend on the code, and not on chance or on the load of the machine. */
import fc from 'fast-check'
import { vi } from 'vitest'

// Each run draws the same examples. SEED draws others.
fc.configureGlobal({ seed: Number(process.env['SEED'] ?? 1) })

// By default `vi.waitFor` gives up after one second, which a busy machine can exceed. Unlike `expect.poll`, it has no setting for that.
const isPatched = Symbol.for('vi.waitFor has a longer timeout')
if (!(isPatched in vi)) {
  const waitFor = vi.waitFor.bind(vi)
  vi.waitFor = (check, options) =>
    waitFor(check, typeof options === 'number' ? options : { timeout: 60_000, ...options })
  Object.assign(vi, { [isPatched]: true })
}
