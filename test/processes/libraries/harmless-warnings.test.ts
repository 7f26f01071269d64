import { postgres } from '@verdict/postgres'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { payments, TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { warningCounts } from '../../../packages/protocol/src/warning.ts'

// Each warning is emitted once in a process, so a test runs its silent cases first.

let testDb: TestDatabase
beforeAll(async () => {
  testDb = await TestDatabase.make()
})
afterAll(() => testDb[Symbol.asyncDispose]())

function watchWarnings(): () => string[] {
  const emit = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  onTestFinished(() => emit.mockRestore())
  return () => emit.mock.calls.map(([message]) => String(message))
}

test('SET CONSTRAINTS warns only of a write under a mode that an inner commit has left', async () => {
  const resource = postgres({ connectionString: testDb.server.url, db: (pool) => pool })
  await resource.start({ participant: payments })
  onTestFinished(() => resource.stop())
  const warnings = watchWarnings()
  const run = async (...statements: string[]) => {
    const branch = await resource.open({ lockTimeoutMs: 5_000 })
    const client = await branch.session.db.connect()
    for (const text of statements) await client.query(text)
    await branch.rollback()
  }
  const [immediate, deferred] = ['set constraints all immediate', 'set constraints all deferred']
  const write = "update account set cents = cents - 1 where id = 'a1'"
  await run(immediate, 'begin', 'commit', write)
  await run('begin', immediate, write, 'commit', 'select from account')
  await run('begin', immediate, deferred, 'commit', write)
  await run('begin', immediate, 'rollback', 'begin', 'commit', write)
  await run('begin', immediate, 'commit', 'begin', deferred, write, 'commit')
  expect(warnings()).toEqual([])
  await run('begin', immediate, 'commit', 'begin', write, 'commit')
  expect(warnings()).toEqual([expect.stringContaining('SET CONSTRAINTS … DEFERRED')])
  expect(warningCounts.get('VERDICT_DIFFERS_FROM_POOL')).toBe(0)
})
