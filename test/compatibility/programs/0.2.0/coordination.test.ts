import {
  connect,
  type Election,
  type Held,
  isLeaseLost,
  isTransactionAborted,
  type Leading,
  type LeadOptions,
  type Lease,
  LeaseLost,
  LeaseUnavailable,
  type LockOptions,
  type Registration,
  type Service,
  type SetOptions,
  type Setting,
  SettingChanged,
  SettingInDoubt,
  type Verdict,
  type Versioned,
  type Watch,
  type WatchOptions,
} from 'verdict'
import { memoryResource, type ServingInProcess, startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { z } from 'zod'
import { definePayments, type Payments, rejection } from './shop.ts'

interface Services {
  payments: Payments
}

const accounts = memoryResource({ anna: 100 })
let verdict: ServingInProcess<{ payments: Payments }>
/** Two processes of one service, and one of another. */
let [first, second, other]: Verdict<Services>[] = []

beforeAll(async () => {
  verdict = await startInProcess({ participants: { payments: definePayments(accounts) } })
  ;[first, second, other] = await Promise.all([
    connect<Services>({ owner: 'billing', leaseTtlMs: 600_000 }),
    connect<Services>({ owner: 'billing', leaseTtlMs: 2_000 }),
    connect<Services>({ owner: 'orders' }),
  ])
})
afterAll(async () => {
  await Promise.all([first?.close(), second?.close(), other?.close()])
  await verdict.stop()
})

const free: LockOptions = { waitMs: 0 }

test('a lock is held by one process at a time, and passed on', async () => {
  if (!first || !second || !other) throw new Error('not connected')
  const lease: Lease<Services> = await first.lock('stock/recount')
  expect(lease).toMatchObject({ kind: 'lock', name: 'stock/recount', token: expect.any(Number) })
  lease.throwIfLost()
  const unavailable = await rejection(second.lock('stock/recount', free))
  if (!(unavailable instanceof LeaseUnavailable)) throw unavailable
  expect(unavailable).toMatchObject({
    code: 'lease-unavailable',
    retryable: true,
    lease: { kind: 'lock', name: 'stock/recount' },
  })
  const next = other.lock('stock/recount', { waitMs: 10_000, releaseWhen: 'disconnected', startWhen: 'granted' })
  await lease.release()
  expect(lease.signal.aborted).toBe(true)
  expect(() => lease.throwIfLost()).toThrow(LeaseLost)
  expect(await rejection(lease.transaction((tx) => tx.on('payments').balance({})))).toMatchObject({
    code: 'lease-lost',
    retryable: true,
    lease: { kind: 'lock', name: 'stock/recount' },
  })
  await using held = await next
  expect(held.token).toBeGreaterThan(lease.token)
  const giveUp = new AbortController()
  const waiting = rejection(first.lock('stock/recount', { signal: giveUp.signal }))
  giveUp.abort(new Error('enough'))
  expect(await waiting).toMatchObject({ message: 'enough' })
})

test('a lock with permits is held by so many', async () => {
  if (!first || !second) throw new Error('not connected')
  const options: LockOptions = { ...free, permits: 2 }
  await using _one = await first.lock('printer', options)
  await using two = await second.lock('printer', options)
  expect(await rejection(first.lock('printer', options))).toMatchObject({ code: 'lease-unavailable' })
  await two.release()
  await using _three = await first.lock('printer', options)
})

test('a transaction under a lease commits only while it is held, and only for its owner', async () => {
  if (!first || !second || !other) throw new Error('not connected')
  await using lease = await first.lock('anna')
  const pay = { account: 'anna', cents: -10 }
  expect(await lease.transaction((tx) => tx.on('payments').add(pay))).toMatchObject({
    value: 90,
    receipt: { applied: true },
  })
  expect(await lease.submit([first.call('payments').add(pay)])).toMatchObject({ values: [80] })
  // Another process of the owner is told name and token.
  const told: Held = { name: lease.name, token: lease.token, kind: 'lock' }
  expect(await second.transaction((tx) => tx.on('payments').add(pay), { under: told })).toMatchObject({ value: 70 })
  expect(await second.submit([second.call('payments').add(pay)], { under: [told] })).toMatchObject({ values: [60] })
  const stranger = await rejection(other.transaction((tx) => tx.on('payments').add(pay), { under: told }))
  expect(isLeaseLost(stranger)).toBe(true)
  await lease.release()
  const late = await rejection(second.transaction((tx) => tx.on('payments').add(pay), { under: told }))
  expect([isLeaseLost(late), isTransactionAborted(late)]).toEqual([true, true])
  expect(late).toMatchObject({ reason: { code: 'lease-lost' }, recorded: true })
  expect(accounts.value('anna')).toBe(60)
})

test('one process leads, others see who, and the next one follows', async () => {
  if (!first || !second) throw new Error('not connected')
  const election: Election<string, Services> = first.election('billing/run', z.string())
  expect([election.name, await election.leader()]).toEqual(['billing/run', undefined])
  const resign = Promise.withResolvers<void>()
  const started = Promise.withResolvers<void>()
  const options: LeadOptions<string> = { value: 'host-1', waitMs: 5_000, releaseWhen: 'expired', startWhen: 'settled' }
  const led = election.lead(async (office) => {
    expect(office.kind).toBe('election')
    await office.transaction((tx) => tx.on('payments').balance({}))
    started.resolve()
    await resign.promise
    return 'done'
  }, options)
  await started.promise
  const leading: Leading<string> | undefined = await second.election('billing/run', z.string()).leader()
  expect(leading).toMatchObject({ value: 'host-1', token: expect.any(Number) })
  using seen: Watch<Leading<string> | undefined> = await second.election<string>('billing/run').watch()
  expect(seen.current?.value).toBe('host-1')
  const shutdown = new AbortController()
  const followed = Promise.withResolvers<void>()
  const next = second.election('billing/run').lead(
    async (office) => {
      followed.resolve()
      const ended = new Promise((resolve) => office.signal.addEventListener('abort', resolve))
      await ended
    },
    { value: 'host-2', signal: shutdown.signal },
  )
  resign.resolve()
  expect(await led).toBe('done')
  for await (const now of seen) if (now?.value === 'host-2') break
  await followed.promise
  shutdown.abort()
  await next
})

test('a setting has a revision, is changed as it was read, and watched', async () => {
  if (!first || !second) throw new Error('not connected')
  const schema = z.object({ warehouse: z.enum(['north', 'south']) })
  const routing: Setting<z.infer<typeof schema>> = first.setting('orders/routing', schema)
  expect([routing.name, await routing.get()]).toEqual(['orders/routing', undefined])
  const absent: SetOptions = { expect: 'absent' }
  const revision = await routing.set({ warehouse: 'north' }, absent)
  const found: Versioned<z.infer<typeof schema>> | undefined = await second.setting('orders/routing', schema).get()
  expect(found).toEqual({ value: { warehouse: 'north' }, revision })
  const changed = await rejection(routing.set({ warehouse: 'south' }, absent))
  if (!(changed instanceof SettingChanged)) throw changed
  expect(changed).toMatchObject({ code: 'setting-changed', setting: 'orders/routing', retryable: true })
  const ending = new AbortController()
  const options: WatchOptions = { signal: ending.signal }
  const seen: unknown[] = []
  using watch = await second.setting<{ warehouse: string }>('orders/routing').watch(options)
  expect(watch.current?.value).toEqual({ warehouse: 'north' })
  expect(await routing.update((now) => ({ warehouse: now?.warehouse === 'north' ? 'south' : 'north' }))).toEqual({
    warehouse: 'south',
  })
  for await (const now of watch) {
    seen.push(now?.value.warehouse)
    if (now?.value.warehouse === 'south') await routing.delete({ expect: now.revision })
    if (now === undefined) ending.abort()
  }
  expect(seen.slice(-2)).toEqual(['south', undefined])
  expect(await rejection(routing.set({ warehouse: 'west' } as never))).toMatchObject({ code: 'bad-value' })
  expect(new SettingInDoubt('a')).toMatchObject({ code: 'setting-in-doubt', setting: 'a', retryable: false })
})

test('a transaction reads and changes settings together with data, or not at all', async () => {
  if (!first || !second) throw new Error('not connected')
  const done = first.setting<string>('nightly/done')
  const run = (client: Verdict<Services>, today: string) =>
    client.transaction(
      async (tx) => {
        if ((await tx.get(done)) === today) return 'it was done before'
        await tx.on('payments').add({ account: 'nightly', cents: 1 })
        await tx.set(done, today)
        return 'done'
      },
      { retry: 'contention' },
    )
  const { value, receipt } = await run(first, 'monday')
  expect([value, (await done.get())?.revision]).toEqual(['done', receipt.revision])
  expect((await run(second, 'monday')).value).toBe('it was done before')
  // Both read the same, and one of them runs again.
  const both = await Promise.all([run(first, 'tuesday'), run(second, 'tuesday')])
  expect(both.map((one) => one.value).toSorted()).toEqual(['done', 'it was done before'])
  expect(accounts.value('nightly')).toBe(2)
  const outdated = first.transaction(async (tx) => {
    await tx.delete(done, { expect: 1 })
  })
  expect(await rejection(outdated)).toMatchObject({ reason: { code: 'setting-changed' }, retryable: true })
  await first.transaction((tx) => tx.delete(done))
  expect(await done.get()).toBeUndefined()
})

test('the instances of a service are found while they live', async () => {
  if (!first || !second) throw new Error('not connected')
  const render: Service<{ url: string }> = first.service('render', z.object({ url: z.string() }))
  expect(render.name).toBe('render')
  const entry: Registration<{ url: string }> = await render.register({ url: 'http://10.0.0.7' })
  await using _other = await second.service('render').register({ url: 'http://10.0.0.8' })
  const found: ReadonlyMap<number, { url: string }> = await render.instances()
  expect([...found.values()]).toEqual([{ url: 'http://10.0.0.7' }, { url: 'http://10.0.0.8' }])
  using watch = await second.service<{ url: string }>('render').watch()
  await entry.update({ url: 'http://10.0.0.9' })
  for await (const all of watch) if ([...all.values()].some(({ url }) => url.endsWith('9'))) break
  await entry[Symbol.asyncDispose]()
  for await (const all of watch) if (all.size === 1) break
  expect([...watch.current.values()]).toEqual([{ url: 'http://10.0.0.8' }])
})
