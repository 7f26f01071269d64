/**
 * Call chains and HTTP beside the real code of 0.3.0, which is read from the history of the repository. Its replica
 * decides every transaction here.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { connect, type Transaction, type Verdict } from '@verdict/client'
import { joinHttp } from '@verdict/http'
import { defineParticipant } from '@verdict/participant'
import { memoryDatabase, memoryResource } from '@verdict/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { until } from '../../../infra/servers/until.ts'
import type { Commands, Ledger } from './earlier-release.ts'
import { type Ask, hasCommit, startRelease } from './released-sources.ts'

const commit = '6f83249a'
const program = 'test/compatibility/data/earlier-release.ts'

/** A refusal takes a few round trips. Without one, a call would wait for the 10 s of its transaction. */
const promptlyMs = 4_000

let ledgerUrl: string
const post = async (bytes: number): Promise<string> =>
  (await fetch(ledgerUrl, { method: 'POST', body: 'x'.repeat(bytes) })).text()

const database = memoryDatabase()
const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource(database),
  callers: ['orders', 'desk'],
  operations: {
    take: async (key: string, { table, owner, metadata }) => {
      await table.add(key, 1)
      return { owner, metadata }
    },
    reserve: async (key: string, { table, on }): Promise<unknown> => {
      await table.add(key, 1)
      return await on<Ledger>('ledger').book(key)
    },
    post: (bytes: number) => post(bytes),
  },
})
type Stock = typeof stock

describe.skipIf(!hasCommit(commit))('beside release 0.3.0', () => {
  const end = new AsyncDisposableStack()
  let ask: Ask<Commands>
  let orders: Verdict
  let networkRequests = 0

  beforeAll(async () => {
    const { url: servers } = end.use(await startNats())
    ask = await startRelease<Commands>(commit, program, servers, end)
    expect(await ask('version')).toBe('0.3.0')

    const network = end.use(createServer((_, response) => response.end(`${++networkRequests}`)))
    await once(network.listen(0, '127.0.0.1'), 'listening')
    ledgerUrl = `http://127.0.0.1:${(network.address() as AddressInfo).port}`
    joinHttp({ ledger: ledgerUrl })
    end.use(await stock.serve({ servers, onEvent: () => undefined })) // its failures are expected
    orders = end.use(await connect({ servers, owner: 'orders', metadata: () => ({ tenant: 'acme' }) }))
  })
  afterAll(() => end.disposeAsync())

  /** Waits until neither service has a branch, and returns the values of a key in `stock` and `ledger`. */
  function settled(key: string): Promise<unknown[]> {
    return until(async () => {
      const { value, held } = await ask('read', key)
      return held + database.locks().length + database.prepared().length === 0 && [database.value(key), value]
    }, 2 * promptlyMs)
  }

  test('a transaction with metadata commits at an earlier participant', async () => {
    const { value, receipt } = await orders.transaction(async (tx) => {
      await tx.on<Ledger>('ledger').book('metadata')
      return await tx.on<Stock>('stock').take('metadata')
    })
    expect(value).toEqual({ owner: 'orders', metadata: { tenant: 'acme' } })
    expect(receipt.path).toBe('logged')
    expect(await settled('metadata')).toEqual([1, 1])
  })

  test('an earlier owner can call a participant that has callers, and sends no metadata', async () => {
    expect(await ask('transact', 'take', 'plain')).toEqual({ value: { owner: 'desk', metadata: {} } })
    expect(await settled('plain')).toEqual([1, 1])
  })

  test('a transaction of an earlier owner aborts with advice to upgrade if an operation calls another participant', async () => {
    const begunAtMs = performance.now()
    const { reason } = await ask('transact', 'reserve', 'owner')
    expect(performance.now() - begunAtMs).toBeLessThan(promptlyMs)
    const message = expect.stringContaining('upgrade the service that begins the transaction')
    expect(reason).toMatchObject({ code: 'nested-call', retryable: false, participant: 'stock', message })
    expect(await settled('owner')).toEqual([undefined, undefined])
  })

  const large = 100 * 1024
  const calls: Readonly<Record<string, (tx: Transaction, key: string) => Promise<unknown>>> = {
    'a delegated call': (tx, key) => tx.on<Stock>('stock').reserve(key),
    'an HTTP request': () => post(10),
    'a delegated HTTP request': (tx) => tx.on<Stock>('stock').post(10),
    'an HTTP request over 64 KiB': () => post(large),
    'a delegated HTTP request over 64 KiB': (tx) => tx.on<Stock>('stock').post(large),
  }

  describe.each(['first', 'second'])('as the %s call of an earlier participant', (position) => {
    test.each(Object.entries(calls))('%s aborts with the advice to upgrade that participant', async (name, call) => {
      const key = `${position}: ${name}`
      const begunAtMs = performance.now()
      const running = orders.transaction(async (tx) => {
        await tx.on<Stock>('stock').take(key)
        if (position === 'second') await tx.on<Ledger>('ledger').book(key)
        await call(tx, key)
      })
      const message = expect.stringMatching(/ledger runs a version of Verdict before 0\.4.* Upgrade ledger/)
      await expect(running).rejects.toMatchObject({ reason: { participant: 'ledger', message } })
      expect(performance.now() - begunAtMs).toBeLessThan(promptlyMs)
      expect(await settled(key)).toEqual([undefined, undefined])
      expect(networkRequests).toBe(0)
    })
  })
})
