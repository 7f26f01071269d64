import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

async function reportsOf(count: number, ...flags: readonly string[]): Promise<string> {
  const args = [...flags, '--conditions=@verdict/source', join(import.meta.dirname, 'burst.ts'), `${count}`]
  return (await promisify(execFile)(process.execPath, args, { env: { ...process.env, VERDICT_ESCAPES: 'warn' } }))
    .stdout
}

test('the checks fit into a heap of 128 MB during a burst, and still work afterwards', async () => {
  expect(await reportsOf(640, '--max-old-space-size=128')).toContain('A transaction waited for p-limit')
})

const flag = '--no-async-context-frame'

test.runIf(process.allowedNodeEnvironmentFlags.has(flag))(`a shared queue is reported with ${flag}`, async () => {
  expect(await reportsOf(1, flag)).toContain('A transaction waited for p-limit')
})
