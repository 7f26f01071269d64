import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { root } from '../common/checkout.ts'
import { features } from './cases.ts'

test('every case passes its audit on both databases, and has a row with its figures', async () => {
  const args = ['run', '--silent', 'lab', '--', 'bench', 'features', '--quick', '--database', 'postgres,mysql']
  const { stdout } = await promisify(execFile)('npm', args, { cwd: root })
  const rows = stdout.trim().split('\n').slice(2)
  const expectedRows = Object.values(features).flatMap(({ cases, hasDatabase }) =>
    cases.flatMap(({ figures }) => (hasDatabase ? [...figures, ...figures] : figures)),
  )
  expect(rows).toHaveLength(expectedRows.length)
  for (const row of rows) expect(row).toMatch(/^(\| [^|]+){2}(\| [\d.,]+( ms| MiB)? ){2}\| \d+\.\d\d \|$/)
})
