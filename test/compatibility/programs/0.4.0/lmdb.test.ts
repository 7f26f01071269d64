// Snapshots, backups and deadlocks of two services that use LMDB.

import { join } from 'node:path'
import { connect, defineParticipant, type Verdict } from 'verdict'
import { LmdbReadOnlyError, type LmdbResource, type LmdbSession, lmdb } from 'verdict/lmdb'
import { type InProcess, startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { temporaryFolder } from '../surroundings.ts'

const running = new AsyncDisposableStack()
const folder = running.use(temporaryFolder()).path
const names = ['checking', 'savings'] as const
type Name = (typeof names)[number]
const thrown: unknown[] = []

function defineBank(name: Name, resource: LmdbResource) {
  return defineParticipant({
    name,
    resource,
    operations: {
      async add({ account, cents }: { account: string; cents: number }, { store }: LmdbSession) {
        await store.put(account, Number((await store.getForUpdate(account)) ?? 0) + cents)
      },
      balance: async (account: string, { store }: LmdbSession) => Number((await store.get(account)) ?? 0),
      async clear(account: string, { store }: LmdbSession) {
        try {
          await store.delete(account)
        } catch (error) {
          thrown.push(error)
          throw error
        }
      },
      backup: (to: string, { store }: LmdbSession) => resource.backup(store, to),
    },
  })
}

const stores = {
  checking: lmdb({ path: join(folder, 'checking'), durability: 'weak' }),
  savings: lmdb({ path: join(folder, 'savings'), durability: 'weak' }),
}
const participants = {
  checking: defineBank('checking', stores.checking),
  savings: defineBank('savings', stores.savings),
}
let inProcess: InProcess
let verdict: Verdict<typeof participants>

beforeAll(async () => {
  inProcess = running.use(await startInProcess({ participants: {} }))
  // With so long a timeout, only the detection of deadlocks can end one.
  for (const name of names) running.use(await participants[name].serve({ settings: { lockTimeoutMs: 40_000 } }))
  verdict = running.use(await connect<typeof participants>({ owner: 'bank' }))
})
afterAll(() => running.disposeAsync())

function save(account: string, cents: number): Promise<unknown> {
  return verdict.transaction(async (tx) => {
    await tx.on('checking').add({ account, cents: -cents })
    await tx.on('savings').add({ account, cents })
  })
}

test('a snapshot shows earlier transactions, and none that commits while its callback runs', async () => {
  await save('anna', 100)
  const [opened, saved] = [Promise.withResolvers<void>(), Promise.withResolvers<unknown>()]
  const reading = verdict.snapshot(
    [...names],
    async (s) => {
      const checking = await s.on('checking').balance('anna')
      opened.resolve()
      await saved.promise
      return [checking, await s.on('savings').balance('anna')]
    },
    { budgetMs: 60_000, ignoreGroups: [], signal: new AbortController().signal },
  )
  await Promise.race([opened.promise, reading])
  saved.resolve(save('anna', 5))
  expect(await reading).toMatchObject({ value: [-100, 100], attempts: expect.any(Number), heldMs: expect.any(Number) })
  await inProcess.idle()
  expect(stores.savings.read('anna')).toBe(105)
})

test('a snapshot refuses a write, and a participant that it does not name', async () => {
  await save('ben', 1)
  const [patiently, aborted] = [{ budgetMs: 60_000 }, { name: 'TransactionAborted' }]
  await expect(verdict.snapshot(['savings'], (s) => s.on('savings').clear('ben'), patiently)).rejects.toMatchObject(
    aborted,
  )
  expect(thrown).toEqual([expect.any(LmdbReadOnlyError)])
  expect(stores.savings.read('ben')).toBe(1)
  await expect(verdict.snapshot(['savings'], (s) => s.on('checking').balance('ben'), patiently)).rejects.toMatchObject(
    aborted,
  )
})

test('a snapshot of a service that does not run is unavailable, and its callback does not run', async () => {
  await using untyped = await connect({ owner: 'audit' })
  const reading = untyped.snapshot(['savings', 'loans'], () => expect.unreachable(), { budgetMs: 300 })
  await expect(reading).rejects.toMatchObject({ code: 'snapshot-unavailable' })
})

test('backups from one snapshot open as stores with the data of that moment', async () => {
  await save('carl', 7)
  const copyOf = (name: Name): string => join(folder, `copy-of-${name}`)
  await verdict.snapshot([...names], (s) => Promise.all(names.map((name) => s.on(name).backup(copyOf(name)))), {
    budgetMs: 60_000,
  })
  await save('carl', 1)

  const checking = lmdb({ path: copyOf('checking'), durability: 'weak' })
  const savings = lmdb({ path: copyOf('savings'), durability: 'weak' })
  await using _restored = await startInProcess({
    namespace: 'restored',
    participants: { checking: defineBank('checking', checking), savings: defineBank('savings', savings) },
  })
  expect([checking.read('carl'), savings.read('carl')]).toEqual([-7, 7])
})

/** Runs two transactions that each lock an account in one service, and then need it in the other service. */
function deadlock(account: string, options: { readonly retry?: 'contention' }) {
  const locked = { checking: Promise.withResolvers<void>(), savings: Promise.withResolvers<void>() }
  const run = (first: Name, second: Name) =>
    verdict.transaction(
      async (tx) => {
        await tx.on(first).add({ account, cents: 1 })
        locked[first].resolve()
        await locked[second].promise
        await tx.on(second).add({ account, cents: 1 })
      },
      { budgetMs: 60_000, ...options },
    )
  return Promise.allSettled([run('checking', 'savings'), run('savings', 'checking')])
}

test('a deadlock across services aborts one of its transactions, and the other commits', async () => {
  const results = await deadlock('dora', {})
  expect(results.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: { reason: { code: 'deadlock', retryable: true } } },
  ])
  await inProcess.idle()
  expect([stores.checking.read('dora'), stores.savings.read('dora')]).toEqual([1, 1])
})

test('both transactions of a deadlock commit if they retry on contention', async () => {
  expect(await deadlock('emil', { retry: 'contention' })).toMatchObject([
    { status: 'fulfilled' },
    { status: 'fulfilled' },
  ])
  await inProcess.idle()
  expect([stores.checking.read('emil'), stores.savings.read('emil')]).toEqual([2, 2])
})
