import { once } from 'node:events'
import { createServer, request } from 'node:http'
import axios from 'axios'
import got from 'got'
import nodeFetch from 'node-fetch'
import * as undici from 'undici'
import { type Lease, startService, type Transaction } from 'verdict'
import { joinHttp } from 'verdict/http'
import { memoryResource } from 'verdict/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { until } from '../../../infra/servers/until.ts'
import { verdict as command } from '../../../infra/servers/verdict.ts'
import { listen } from '../../../packages/http/test/network.ts'
import { type Services, Shop } from './shop.ts'
import { type Orders, startCutOff } from './start-cut-off.ts'

describe.skipIf(!canRunServers())('R42: an instance that is cut off', () => {
  const end = new AsyncDisposableStack()
  let shop: Shop
  let verdict: Orders
  let lease: Lease<Services>
  let keptId: string

  const book = (id: number): Promise<unknown> => verdict.transaction(() => shop.book(id), { budgetMs: 3_000 })

  beforeAll(async () => {
    shop = await Shop.start(end, 'PostgreSQL')
    verdict = await startCutOff(shop, async (connected) => {
      lease = await connected.lock('report')
      keptId = connected.newId()
    })
  })
  afterAll(() => end.disposeAsync())

  test('admits no transaction in a process that starts meanwhile', async () => {
    await using late = await startService({
      name: 'late',
      servers: `nats://127.0.0.1:${await freePort()}`,
      database: memoryResource(),
      duringOutage: 'local',
      signals: [],
      onEvent() {},
    })
    const work = vi.fn()
    const refusal = { code: 'unavailable', message: expect.stringContaining('nothing was done') }
    await expect(late.transaction(work)).rejects.toMatchObject(refusal)
    expect(work).not.toHaveBeenCalled()
  })

  test('commits in its own database', async () => {
    const id = shop.nextId()
    await book(id)
    expect(await shop.ids('orders', 'entry')).toContain(id)
  })

  test('stores a deferred call, even if the transaction does nothing else', async () => {
    const countCalls = async () => (await shop.orders.outside.query('select 1 from verdict.call')).length
    const before = await countCalls()
    await verdict.transaction((tx) => tx.after('stock').record(shop.nextId()))
    expect(await countCalls()).toBe(before + 1)
  })

  test.each<[string, (tx: Transaction<Services>) => Promise<unknown>]>([
    ['stock', (tx) => tx.on('stock').record(0)],
    ['a setting', (tx) => tx.get(verdict.setting('routing'))],
  ])('aborts without a retry when it uses %s', async (what, use) => {
    const id = shop.nextId()
    const work = vi.fn((tx: Transaction<Services>) => shop.book(id).then(() => use(tx)))
    await expect(verdict.transaction(work, { retry: 'retryable' })).rejects.toMatchObject({
      name: 'TransactionAborted',
      status: 503,
      answer: { code: 'unavailable' },
      message: expect.stringContaining(`${what} cannot be used`),
    })
    expect(work).toHaveBeenCalledOnce()
    expect(await shop.ids('orders', 'entry')).not.toContain(id)
  })

  describe('in join', () => {
    const method = 'POST'
    let url: string
    beforeAll(async () => {
      url = await listen(end, createServer())
      joinHttp({ stock: url })
    })

    test.each<[string, () => Promise<unknown>]>([
      ['fetch', () => fetch(url, { method })],
      ['undici', () => undici.request(url, { method })],
      ['node:http', () => once(request(url, { method }).end(), 'response')],
      ['axios', () => axios.post(url, {}, { proxy: false })],
      ['axios on fetch', () => axios.post(url, {}, { adapter: 'fetch' })],
      ['got', () => got.post(url)],
      ['node-fetch', () => nodeFetch(url, { method })],
    ])('responds with 503 after a request of %s', async (_, send) => {
      await expect(verdict.join(send)).rejects.toMatchObject({ status: 503, answer: { code: 'unavailable' } })
    })

    test("rethrows the application's own error after such a request", async () => {
      const fail = (cause: unknown) => Promise.reject(new RangeError('No payment.', { cause }))
      await expect(verdict.join(() => fetch(url, { method }).catch(fail))).rejects.toBeInstanceOf(RangeError)
    })
  })

  test.each<[string, (work: () => void) => Promise<unknown>]>([
    ['a kept id', (work) => verdict.transaction(work, { id: keptId })],
    ['a lease', (work) => verdict.transaction(work, { under: lease })],
    ['submit', () => verdict.submit([verdict.call('orders').record(0)])],
    ['a snapshot', (work) => verdict.snapshot(['orders'], work)],
  ])('refuses beforehand %s', async (_, begin) => {
    const work = vi.fn()
    await expect(begin(work)).rejects.toMatchObject({ name: 'ClientError', code: 'unavailable' })
    expect(work).not.toHaveBeenCalled()
  })

  test('writes after store moved, as the command warns, until the old database is read-only', async () => {
    const servers = await shop.cluster.addressFor('alice', '--role', 'operator')
    const moved = ['store', 'moved', 'orders', '--by', 'alice', '--because', 'a new cluster']
    await expect(command({ VERDICT_NATS_URL: servers }, ...moved)).rejects.toThrow(/duringOutage.*read-only/)
    await command({ VERDICT_NATS_URL: servers }, ...moved, '--yes')
    await book(shop.nextId())

    const before = await shop.ids('orders', 'entry')
    await shop.orders.outside.query(`alter database postgres set default_transaction_read_only = on`)
    await shop.orders.outside.query(`select pg_terminate_backend(pid, 10000) from pg_stat_activity
      where backend_type = 'client backend' and pid <> pg_backend_pid()`)
    await until(() => book(shop.nextId()).then(Boolean, (error) => /read-only/.test(String(error))))
    expect(await shop.ids('orders', 'entry')).toEqual(before)
  })
})
