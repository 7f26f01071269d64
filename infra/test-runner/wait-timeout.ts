import { vi } from 'vitest'

// By default `vi.waitFor` gives up after one second, which a busy machine can exceed. Unlike `expect.poll`, it has no
// setting for that.
const timeout = Number(process.env['WAIT_TIMEOUT_MS'] ?? 60_000)
const isPatched = Symbol.for('vi.waitFor has a longer timeout')
if (!(isPatched in vi)) {
  const waitFor = vi.waitFor.bind(vi)
  vi.waitFor = (check, options) => waitFor(check, typeof options === 'number' ? options : { timeout, ...options })
  Object.assign(vi, { [isPatched]: true })
}
