import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lmdb } from '@verdict/lmdb'
import { mysql } from '@verdict/mysql'
import { postgres } from '@verdict/postgres'
import { instanceToPlain } from 'class-transformer'
import { createConnection } from 'mysql2/promise'
import { assert, describe, expect, test, vi } from 'vitest'
import { mariaDbPrograms } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { keyedRequests, type RecordedKeys, type RequestIds, resultOf, startKeyedService } from './keyed-requests.ts'
import { Recording } from './recording.ts'

const programs = mariaDbPrograms()
const budgetMs = 60_000

function expectResult(replayed: unknown, name: string): void {
  // A replay cannot find the subclass, so it creates an empty one, which must hide the same fields.
  if (name === 'a subclass of an entity') expect(instanceToPlain(replayed)).toStrictEqual({ name: 'Alice' })
  else expect(replayed).toStrictEqual(resultOf(name))
}

/** Expects that each recorded key replays its result and refuses another request, and that a new key is stored. */
async function expectReplays(database: object, ids: RequestIds): Promise<void> {
  await using end = new AsyncDisposableStack()
  const service = await startKeyedService(database, end)
  const callback = vi.fn<() => void>()
  expect(ids).not.toEqual({})
  for (const [name, id] of Object.entries(ids)) {
    const request = keyedRequests[name]
    assert(request, `The recorded request "${name}" has been removed.`)
    const repeat = service.transaction(callback, { ...request, budgetMs })
    await expect(repeat, name).resolves.toMatchObject({ replayed: true, receipt: { id } })
    expectResult((await repeat).value, name)
    const other = service.transaction(callback, { ...request, budgetMs, fingerprint: 'another order' })
    await expect(other, name).rejects.toMatchObject({ code: 'idempotency-key-reused' })
  }
  expect(callback).not.toHaveBeenCalled()
  for (const replayed of [false, true])
    expect(await service.transaction(callback, { idempotencyKey: 'new', budgetMs })).toMatchObject({ replayed })
}

describe.each(Recording.all().filter((each) => each.has('keys.json')))('idempotency keys of $version', (recording) => {
  const ids = recording.readJson<RecordedKeys>('keys.json')

  test('are replayed from PostgreSQL', async () => {
    await using server = await startPostgres()
    await query(server, recording.readText('keys.sql'))
    await expectReplays(postgres({ connectionString: server.url }), ids.PostgreSQL)
  })

  test.skipIf(programs === undefined)('are replayed from MariaDB', async () => {
    assert(programs)
    await using end = new AsyncDisposableStack()
    const { url: uri } = end.adopt(await startMysqlDatabase(programs, 'orders'), (each) => each.stop())
    const connection = end.adopt(await createConnection({ uri, multipleStatements: true }), (each) => each.end())
    await connection.query(recording.readText('mysql-keys.sql'))
    await expectReplays(mysql({ uri, allowRepeatableRead: true }), ids.MariaDB)
  })

  test('are replayed from LMDB', async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-keys-'))
    recording.restoreStore('keys', folder.path)
    await expectReplays(lmdb({ path: folder.path, durability: 'weak' }), ids.LMDB)
  })
})
