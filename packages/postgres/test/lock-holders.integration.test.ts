import { participantName, type Reason } from '@verdict/protocol'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { debit, makeNote, opened, payments, TestDatabase } from './test-database.ts'

let testDb: TestDatabase
beforeAll(async () => {
  testDb = await TestDatabase.make()
})
afterAll(() => testDb[Symbol.asyncDispose]())

const lockTimeoutMs = 1_000
const billing = participantName('billing')

/** The resource's explanation of a failed statement. */
async function reasonOf(
  resource: Awaited<ReturnType<TestDatabase['start']>>,
  statement: Promise<unknown>,
): Promise<Reason | undefined> {
  return statement.then(
    () => undefined,
    (error: unknown) => resource.explain(error),
  )
}

describe('the error of a lock time-out names the holder:', () => {
  test('an open branch of this instance, by its transaction', async () => {
    const resource = await testDb.start()
    const { id } = makeNote()
    const holder = await resource.open({ lockTimeoutMs, id })
    await debit(holder, 'a1')
    const waiter = await resource.open({ lockTimeoutMs })
    const reason = await reasonOf(resource, debit(waiter, 'a1'))
    expect(reason).toMatchObject({
      code: 'lock-timeout',
      retryable: true,
      heldBy: [{ what: 'a row', transaction: id }],
    })
    expect(reason?.message).toContain(`at account. There a row is held by transaction ${id} (ExclusiveLock).`)
    await Promise.all([holder.rollback(), waiter.rollback()])
  })

  test('a prepared branch of any instance', async () => {
    const [first, second] = [await testDb.start(), await testDb.start()]
    const note = await testDb.prepared(first, 'a2')
    const waiter = await second.open({ lockTimeoutMs })
    const reason = await reasonOf(second, debit(waiter, 'a2'))
    expect(reason?.heldBy).toEqual([{ what: 'a row', mode: 'ExclusiveLock', transaction: note.id }])
    await waiter.rollback()
    expect(await first.finish(note, 'aborted')).toBe('done')
  })

  test('another branch of the same transaction, even of a service in another process', async () => {
    vi.resetModules() // this copy of the package knows as little of the other one's sessions as another process
    const { postgres } = await import('../src/index.ts')
    const elsewhere = postgres({ connectionString: testDb.server.url })
    await elsewhere.start({ participant: billing })
    const here = await testDb.start()
    const [{ id }, stranger] = [makeNote(), makeNote()]
    const holder = await elsewhere.open({ lockTimeoutMs, id })
    await debit(holder, 'a4')
    const name = "select current_setting('application_name') as name"
    const [{ name: before } = { name: '' }] = (await holder.session.sql.query<{ name: string }>(name)).rows
    const [own, other] = await Promise.all([id, stranger.id].map((one) => here.open({ lockTimeoutMs, id: one })))
    if (own === undefined || other === undefined) throw new Error('Broken invariant: two were opened.')
    const [ownReason, otherReason] = [await reasonOf(here, debit(own, 'a4')), await reasonOf(here, debit(other, 'a4'))]
    expect(ownReason?.heldBy).toEqual([{ what: 'a row', mode: 'ExclusiveLock', transaction: id }])
    expect(otherReason?.heldBy).toEqual([{ what: 'a row', mode: 'ExclusiveLock', transaction: id }])
    expect((await holder.session.sql.query(name)).rows).toEqual([{ name: before }]) // audit triggers record it
    await Promise.all([own, other].map((branch) => branch.rollback()))
    const note = makeNote({ id })
    expect(await holder.prepare(note)).toEqual({ kind: 'prepared' })
    expect(await elsewhere.finish(note, 'committed')).toBe('done')
    await elsewhere.stop()
  })

  test('an earlier copy of the same call at another instance, by its session: the transaction does not wait for itself', async () => {
    vi.resetModules()
    const { postgres } = await import('../src/index.ts')
    const elsewhere = postgres({ connectionString: testDb.server.url })
    await elsewhere.start({ participant: payments })
    const [here, { id }] = [await testDb.start(), makeNote()]
    const first = await elsewhere.open({ lockTimeoutMs, id })
    await debit(first, 'a8')
    const second = await here.open({ lockTimeoutMs, id })
    const ownReason = await reasonOf(here, debit(second, 'a8'))
    expect(ownReason?.heldBy).toMatchObject([
      { other: expect.stringMatching(/^session \d+ of an earlier copy of this call$/) },
    ])
    await Promise.all([first, second].map((branch) => branch.rollback()))
    await elsewhere.stop()
  })

  test('a program without a name, by its role and address', async () => {
    const resource = await testDb.start()
    const stranger = new pg.Client({ connectionString: testDb.server.url })
    await stranger.connect()
    await stranger.query('begin; lock table account in exclusive mode')
    const waiter = await resource.open({ lockTimeoutMs })
    const reason = await reasonOf(resource, debit(waiter, 'a3'))
    expect(reason?.heldBy?.[0]?.other).toMatch(/^session \d+ of the role postgres, connected from 127\.0\.0\.1:\d+$/)
    await stranger.end()
    await waiter.rollback()
  })

  test('any other program, by its session', async () => {
    const resource = await testDb.start()
    const stranger = new pg.Client({ connectionString: testDb.server.url, application_name: 'night job' })
    await stranger.connect()
    await stranger.query('begin; lock table account in exclusive mode')
    const waiter = await resource.open({ lockTimeoutMs })
    const reason = await reasonOf(resource, debit(waiter, 'a3'))
    expect(reason?.heldBy).toMatchObject([{ what: 'account', mode: 'ExclusiveLock' }])
    expect(reason?.heldBy?.[0]?.other).toMatch(/^session \d+ of "night job"$/)
    await stranger.end()
    await waiter.rollback()
  })

  test('no holder is named if the session did not wait', async () => {
    const resource = await testDb.start()
    const branch = await opened(resource)
    const reason = await reasonOf(resource, branch.session.sql.query('update account set cents = -1'))
    expect(reason).toMatchObject({ code: 'resource-refused' })
    expect(reason?.heldBy).toBeUndefined()
    await branch.rollback()
  })
})

test('a deadlock inside the database has a separate code, and names the other branch', async () => {
  const resource = await testDb.start()
  const ids = [makeNote().id, makeNote().id] as const
  const branches = await Promise.all(ids.map((id) => resource.open({ lockTimeoutMs: 20_000, id })))
  const [one, other] = branches
  if (one === undefined || other === undefined) throw new Error('Broken invariant: two were opened.')
  await Promise.all([debit(one, 'a5'), debit(other, 'a6')])
  const crossing = async (branch: typeof one, account: string): Promise<Reason | undefined> => {
    const reason = await reasonOf(resource, debit(branch, account))
    // The victim releases what the other one waits for.
    if (reason !== undefined) await branch.rollback()
    return reason
  }
  const [first, second] = await Promise.all([crossing(one, 'a6'), crossing(other, 'a5')])
  const victim = first ?? second
  expect(victim).toMatchObject({ code: 'deadlock', retryable: true })
  expect(victim?.heldBy).toMatchObject([{ what: 'a row', transaction: first === undefined ? ids[0] : ids[1] }])
  await Promise.all(branches.map((branch) => branch.rollback()))
})

test('a deadlock with a session of another process names its transaction', async () => {
  const resource = await testDb.start()
  const stranger = new pg.Client({ connectionString: testDb.server.url, application_name: 'night job' })
  await stranger.connect()
  await stranger.query("set deadlock_timeout = '20s'") // the other one is the victim
  const branch = await resource.open({ lockTimeoutMs: 20_000 })
  await debit(branch, 'a5')
  await stranger.query("begin; update account set cents = cents where id = 'a6'")
  const crossing = stranger.query("update account set cents = cents where id = 'a5'")
  const reason = await reasonOf(resource, debit(branch, 'a6'))
  expect(reason).toMatchObject({ code: 'deadlock' })
  expect(reason?.heldBy?.[0]?.other).toMatch(/^session \d+ of "night job"$/)
  await branch.rollback()
  await crossing
  await stranger.end()
})
