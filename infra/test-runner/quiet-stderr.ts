/** Holds back what a test file writes to standard error, such as Node's warnings, unless the file fails. */
import { afterAll, afterEach, type RunnerTask, TestRunner } from 'vitest'

const maxHeldWrites = 200
const held: (string | Uint8Array)[] = []
const write = process.stderr.write.bind(process.stderr)
const { file } = TestRunner.getCurrentSuite()

process.stderr.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
  if (held.push(chunk) > maxHeldWrites) held.shift()
  const callback = rest.at(-1)
  if (typeof callback === 'function') process.nextTick(() => callback())
  return true
}

function hasFailed(task: RunnerTask): boolean {
  return task.result?.state === 'fail' || ('tasks' in task && task.tasks.some(hasFailed))
}

function printHeld(): void {
  for (const chunk of held.splice(0)) write(chunk)
}

let hasRunTest = false

afterEach(({ task }) => {
  hasRunTest = true
  if (hasFailed(task)) printHeld()
})

afterAll(() => {
  // A failure of the file's own `beforeAll` is recorded only after this hook.
  if (!hasRunTest || hasFailed(file)) printHeld()
  process.stderr.write = write
})
