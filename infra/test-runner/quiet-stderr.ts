/** Holds back what a test writes to standard error, such as Node's warnings, and prints it only if the test fails. */
import { afterAll, afterEach } from 'vitest'

const maxHeldWrites = 200
const held: (string | Uint8Array)[] = []
const write = process.stderr.write.bind(process.stderr)

process.stderr.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
  if (held.push(chunk) > maxHeldWrites) held.shift()
  const callback = rest.at(-1)
  if (typeof callback === 'function') process.nextTick(callback)
  return true
}

let hasRunTest = false

afterEach(({ task }) => {
  hasRunTest = true
  const chunks = held.splice(0)
  if (task.result?.state === 'fail') for (const chunk of chunks) write(chunk)
})

afterAll(() => {
  // If no test has run, the output may explain why `beforeAll` failed.
  if (!hasRunTest) for (const chunk of held) write(chunk)
  process.stderr.write = write
})
