import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { isInstalled, startDatabase } from '../../../infra/servers/fixture.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'

async function growthMb(url: string): Promise<number> {
  const args = [
    '--expose-gc',
    '--conditions=@verdict/source',
    join(import.meta.dirname, 'programs/bulk-import.ts'),
    url,
  ]
  return Number.parseInt((await promisify(execFile)(process.execPath, args)).stdout, 10)
}

test('a branch on PostgreSQL does not keep the 45 MB of its statements', async () => {
  await using server = await startPostgres()
  expect(await growthMb(server.url)).toBeLessThan(10)
})

test.skipIf(!isInstalled('MariaDB'))('a branch on MariaDB does not keep the 45 MB of its statements', async () => {
  await using end = new AsyncDisposableStack()
  const { url } = await startDatabase(end, { kind: 'MariaDB', isReadCommitted: true })
  expect(await growthMb(url)).toBeLessThan(10)
})
