import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createConnection } from 'mysql2/promise'
import { expect, test } from 'vitest'
import { mariaDbPrograms, startMysql } from '../../../infra/servers/mysql.ts'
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

const programs = mariaDbPrograms()

test.skipIf(programs === undefined)('a branch on MariaDB does not keep the 45 MB of its statements', async () => {
  await using server = await startMysql(programs as NonNullable<typeof programs>)
  const admin = await createConnection({ uri: server.url, multipleStatements: true })
  await admin.query('create database stock; set global transaction isolation level read committed')
  await admin.end()
  expect(await growthMb(`${server.url}/stock`)).toBeLessThan(10)
})
