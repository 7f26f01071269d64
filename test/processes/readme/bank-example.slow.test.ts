import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { root } from './program.ts'

test('the bank is overdrawn only without isolationLevel', { timeout: 150_000 }, async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['infra/examples/main.ts', 'bank'], { cwd: root })
  expect(stdout).toMatch(/paid, paid\. Total: -100\..*paid, refused\. Total: 0\./s)
})
