import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { mariaDbPrograms } from '../../../infra/servers/mysql.ts'
import { root } from './program.ts'

test('the example commits in PostgreSQL and MariaDB, or in neither', { timeout: 150_000 }, async ({ skip }) => {
  skip(mariaDbPrograms() === undefined, 'MariaDB is not available')
  const args = ['infra/examples/main.ts', 'several-databases']
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: root })
  expect(stdout).toMatch(/Committed\.\s+Orders: 1\. Invoices: 1\./)
  expect(stdout).toMatch(/Aborted by billing: .*\s+Orders: 1\. Invoices: 1\./)
})
