import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { root } from './program.ts'

test('the Prisma example sells two seats, and rolls back the other orders', { timeout: 150_000 }, async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['infra/examples/main.ts', 'prisma'], { cwd: root })
  expect(stdout.match(/(?<=POST \/orders: )\d+/g)?.sort()).toEqual(['201', '201', '409', '409'])
  expect(stdout).toContain('Tickets: 2. Orders: 2.')
})
