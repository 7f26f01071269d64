import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../src/index.ts'
import { makeNote, TestDatabase } from './test-database.ts'

let testDb: TestDatabase
beforeAll(async () => {
  testDb = await TestDatabase.make()
})
afterAll(() => testDb[Symbol.asyncDispose]())

test.each([
  ['a number', 'select $1::int', 'secret'],
  ['a number out of range', 'select $1::int', '99999999999'],
  ['a date', 'select $1::date', '2026-02-31'],
  ['JSON', 'select $1::jsonb', '{"a": secret'],
  ['a list', 'select $1::int[]', 'a"secret"b'],
])('a value that is no %s is refused without being quoted', async (_, text, value) => {
  const resource = await testDb.start()
  const branch = await resource.open({ lockTimeoutMs: 1_000 })
  const error: unknown = await branch.session.sql.query(text, [value]).catch((thrown: unknown) => thrown)
  const reason = resource.explain(error)
  expect(reason).toMatchObject({ code: 'resource-refused', retryable: false })
  expect(reason?.message).toMatch(/SQLSTATE 22/)
  expect(reason?.message).not.toContain(value)
  expect(reason?.message).not.toContain('secret')
  await branch.rollback()
})

const ids = Array.from({ length: 65_536 }, (_, n) => `a${n}`)

test.each<[string, string, string, readonly unknown[]]>([
  ['NUL in a value', 'A value has the character NUL', 'select $1::text', ['a\0']],
  ['NUL in JSON', 'A value has the character NUL', 'select $1::jsonb', [JSON.stringify(['a\0'])]],
  ['NUL in the statement', 'The text of the statement has the character NUL', "select 'a\0'", []],
  [
    'too many values',
    'has 65536 values, and PostgreSQL takes 65535 at most',
    `select * from account where id in (${ids.map((_, n) => `$${n + 1}`).join()})`,
    ids,
  ],
  ['several statements', 'several statements. Send them one by one', 'select 1; select 2', []],
])('the reason names the cause where PostgreSQL does not: %s', async (_, cause, text, values) => {
  const resource = await testDb.start()
  const branch = await resource.open({ lockTimeoutMs: 1_000 })
  const error: unknown = await branch.session.sql.query(text, values).catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ hint: expect.stringContaining(cause) })
  expect(resource.explain(error)?.message).toContain(cause)
  expect(await branch.prepare(makeNote())).toMatchObject({
    kind: 'refused',
    reason: { message: expect.stringContaining(cause), retryable: false },
  })
})

test('an operation that goes on after a failed statement gets the error of that one, not of the next', async () => {
  const resource = await testDb.start()
  const branch = await resource.open({ lockTimeoutMs: 1_000 })
  const { sql } = branch.session
  await sql.query('select * from no_such_table').catch(() => undefined)
  const echo: unknown = await sql.query('select 1').catch((thrown: unknown) => thrown)
  expect(resource.explain(echo)?.message).toContain('no_such_table')
  await branch.rollback()
})

test('a lock holder is known even if another service of this process uses the database', async () => {
  const [one, other] = [await testDb.start(), await testDb.start()]
  const { id } = makeNote()
  const holder = await one.open({ lockTimeoutMs: 1_000, id })
  const waiter = await other.open({ lockTimeoutMs: 1_000, id })
  const change = `update account set cents = 1 where id = 'a1'`
  await holder.session.sql.query(change)
  const error: unknown = await waiter.session.sql.query(change).catch((thrown: unknown) => thrown)
  expect(other.explain(error)?.heldBy).toMatchObject([{ transaction: id }])
  await Promise.all([holder.rollback(), waiter.rollback()])
})

test.each([undefined, ''])('a connection string that is %j is refused by name', async (connectionString) => {
  const resource = postgres({ connectionString })
  await expect(resource.start({ participant: 'payments' as never })).rejects.toThrow(/DATABASE_URL/)
})

test('a statement may have the options of pg that change its rows, and an unknown one is refused', async () => {
  const resource = await testDb.start()
  const { session, rollback } = await resource.open({ lockTimeoutMs: 1_000 }).then((branch) => ({
    session: branch.session,
    rollback: () => branch.rollback(),
  }))
  const { sql } = session
  const text = "select cents, id from account where id = 'a1'"
  expect((await sql.query({ text, rowMode: 'array' })).rows).toEqual([[100, 'a1']])
  const types = { getTypeParser: () => (value: unknown) => `<${String(value)}>` }
  expect((await sql.query({ text, types })).rows).toEqual([{ cents: '<100>', id: '<a1>' }])
  const misspelt = { text, rowmode: 'array' }
  await expect(sql.query(misspelt)).rejects.toThrow('the option rowmode')
  await rollback()
})

test('the cause of an error is named if an operator can remove it', async () => {
  const resource = await testDb.start()
  const codeOf = async (state: string): Promise<string | undefined> => {
    const branch = await resource.open({ lockTimeoutMs: 1_000 })
    const raise = `do $$ begin raise exception using errcode = '${state}'; end $$`
    const error: unknown = await branch.session.sql.query(raise).catch((thrown: unknown) => thrown)
    await branch.rollback()
    return resource.troubleCode?.(new Error('A library failed.', { cause: error }))
  }
  const states = ['53100', '42501', '55P03', '57P03', '23505']
  expect(await Promise.all(states.map(codeOf))).toEqual(['disk-full', 'no-right', 'held', 'unreachable', undefined])
  expect(resource.troubleCode?.(new Error('none of the database'))).toBeUndefined()
})
