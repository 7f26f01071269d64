import { type CallContext, defineParticipant, refuse } from '@verdict/participant'
import { describe, expect, test } from 'vitest'
import { type CrashKit, crashKits } from '../../../../test/crash-points/crash-kits.ts'
import {
  type CrashTest,
  crashTest,
  memoryDatabase,
  memoryResource,
  type SimulatedDatabase,
  type SimulatedSession,
  startInProcess,
} from '../../src/index.ts'
import { onAnotherConnection } from './bank.ts'

const ledger = defineParticipant({
  name: 'ledger',
  resource: memoryResource(),
  callers: ['test', 'stock'],
  around: ({ input }, run) => (input === 13 ? Promise.reject(refuse('unlucky')) : run()),
  operations: { book: (cents: number, { table }: SimulatedSession) => table.add('booked', cents) },
})
type Ledger = typeof ledger

type Context = SimulatedSession & CallContext
type Selling = (context: Context, database: SimulatedDatabase) => Promise<unknown>
type Options = Partial<Omit<CrashTest<never>, 'define' | 'call'>>

const standIns = { ledger: { book: (cents: number) => cents + 1 } }

const rightly: Selling = async ({ table, on }) => table.put('entry', await on<Ledger>('ledger').book(30))

function tryStock(kit: CrashKit, sell: Selling, options: Options = { standIns }) {
  let database = memoryDatabase()
  return kit({
    define: () =>
      defineParticipant({
        name: 'stock',
        callers: ['orders', 'ledger'],
        resource: memoryResource(database),
        operations: { sell: (_: null, context: Context) => sell(context, database) },
      }),
    call: { operation: 'sell', input: null },
    reset: () => {
      database = memoryDatabase({ entry: 0, failures: 0 })
    },
    state: () => database.values(),
    ...options,
  })
}

function tryGuarded(kit: CrashKit, options: Options, onCall: (origin: string) => void = () => undefined) {
  let database = memoryDatabase()
  return kit({
    define: () =>
      defineParticipant({
        name: 'ledger',
        resource: memoryResource(database),
        callers: ['orders', 'stock'],
        around({ context: { caller, owner, metadata } }, run) {
          if (metadata['tenant'] === 'closed') throw refuse('closed-tenant')
          onCall(`${caller} for ${owner}`)
          return run()
        },
        operations: { book: (cents: number, { table }: SimulatedSession) => table.add('booked', cents) },
      }),
    call: { operation: 'book', input: 30 },
    reset: () => {
      database = memoryDatabase({ booked: 0 })
    },
    state: () => database.values(),
    ...options,
  })
}

describe.each(crashKits)('$name', ({ kit }) => {
  test('an operation that calls another service gets the results of the stand-ins', async () => {
    const results = new Set<string>()
    const report = await tryStock(kit, async ({ table, on }) => {
      const entries = await Promise.all([30, 40].map((cents) => on<Ledger>('ledger').book(cents)))
      results.add(entries.join())
      await table.put('entry', entries.length)
    })
    report.assert()
    expect([...results]).toEqual(['31,41'])
    const points = report.lines.map(({ point }) => point)
    expect(points.filter((point) => /ledger|statement|one-shot|not reached/.test(point))).toEqual(
      kit === crashTest
        ? ['statement 1 fails (put entry)', 'ledger refuses its call']
        : [
            'crash in the operation, after statement 1 (put entry)',
            'statement 1 fails (put entry)',
            'crash in the operation, before call 1 (ledger.book)',
            'crash in the operation, after call 1 (ledger.book)',
            'crash in the operation, before call 2 (ledger.book)',
            'crash in the operation, after call 2 (ledger.book)',
            'ledger refuses its call',
          ],
    )
  })

  test('a write outside the transaction after a refused call is found', async () => {
    const report = await tryStock(kit, async (context, database) => {
      await rightly(context, database).catch(async (error: { code?: string }) => {
        if (error.code === 'crash-kit') await onAnotherConnection(database, 'failures', 1)
        throw error
      })
    })
    expect(report.faults.map(({ sentence }) => sentence)).toEqual([
      "When ledger refuses, the effect of 'sell' was not rolled back, because it writes outside the branch's transaction.",
    ])
  })

  test('a refusal of a stand-in aborts the transaction even if the operation catches it', async () => {
    const book = () => Promise.reject(refuse('closed', 'The books are closed.'))
    const report = await tryStock(
      kit,
      async ({ table, on }) => {
        await table.put('entry', 1)
        return await on<Ledger>('ledger').book(30).catch(String)
      },
      { standIns: { ledger: { book } } },
    )
    expect(report.faults).toMatchObject([{ kind: 'refused', sentence: expect.stringMatching(/closed, The books are/) }])
  })

  test.each([
    { what: 'is missing', options: {}, message: "standIns: { 'ledger': { 'book': () => … } }" },
    {
      what: 'throws',
      options: { standIns: { ledger: { book: () => Promise.reject(new Error('No ink.')) } } },
      message: 'The stand-in for ledger.book failed: ',
    },
  ])('a stand-in that $what is named in the report', async ({ options, message }) => {
    const report = await tryStock(kit, rightly, options)
    expect(() => report.assert()).toThrow(message)
  })

  test('a missing stand-in is reported even if the operation catches the error', async () => {
    const report = await tryStock(kit, (context, database) => rightly(context, database).catch(String), {})
    expect(() => report.assert()).toThrow('which has no stand-in')
  })

  test('every run of the operation has the given owner and metadata', async () => {
    const origins = new Set<string>()
    const report = await tryStock(
      kit,
      async ({ table, caller, owner, metadata }) => {
        origins.add(JSON.stringify([caller, owner, metadata]))
        await table.put('entry', 1)
      },
      { owner: 'orders', metadata: { tenant: 'acme' } },
    )
    report.assert()
    expect([...origins]).toEqual(['["orders","orders",{"tenant":"acme"}]'])
  })

  test.each([
    { what: 'a delegated call', options: { caller: 'stock' }, origin: 'stock for orders' },
    { what: 'a deferred call', options: { deferred: true }, origin: 'orders for orders' },
    { what: 'a compensation', options: { refusal: 'declined', owner: 'stock' }, origin: 'stock for stock' },
  ])('$what passes the callers and the around hook of the participant', async ({ options, origin }) => {
    const origins = new Set<string>()
    const report = await tryGuarded(kit, options, (seen) => origins.add(seen))
    report.assert()
    expect([...origins]).toEqual([origin])
  })

  test.each([
    { options: { owner: 'stranger' }, code: 'call-not-allowed' },
    { options: { caller: 'stranger' }, code: 'call-not-allowed' },
    { options: { metadata: { tenant: 'closed' } }, code: 'closed-tenant' },
  ])('the participant refuses an example with $options, as it would in production', async ({ options, code }) => {
    expect((await tryGuarded(kit, options)).faults).toMatchObject([
      { kind: 'refused', sentence: expect.stringContaining(code) },
    ])
  })
})

test('crashTest reports an operation that calls its own caller, as production would refuse it', async () => {
  const report = await tryStock(crashTest, rightly, { standIns, caller: 'ledger' })
  expect(report.faults).toMatchObject([{ kind: 'refused', sentence: expect.stringContaining('nested-call') }])
})

test('crashTest takes the methods of a class as stand-ins', async () => {
  class FakeLedger {
    fee = 1
    book(cents: number) {
      return cents + this.fee
    }
  }
  // @ts-expect-error A class has no index signature, but JavaScript can pass an instance.
  const report = await tryStock(crashTest, rightly, { standIns: { ledger: new FakeLedger() } })
  expect(report.faults).toEqual([])
})

test('startInProcess serves a chain with the callers and the around hook of its participants', async () => {
  const defineSeller = (name: string) =>
    defineParticipant({
      name,
      resource: memoryResource(),
      operations: { sell: (cents: number, { on }: Context) => on<Ledger>('ledger').book(cents) },
    })
  const participants = { ledger, stock: defineSeller('stock'), stranger: defineSeller('stranger') }
  await using verdict = await startInProcess({ participants })
  const sell = (seller: 'stock' | 'stranger', cents: number) =>
    verdict.client.transaction((tx) => tx.on(seller).sell(cents))
  await expect(sell('stock', 30)).resolves.toMatchObject({ value: 30 })
  await expect(sell('stock', 13)).rejects.toMatchObject({ reason: { code: 'unlucky' } })
  await expect(sell('stranger', 30)).rejects.toMatchObject({ reason: { code: 'call-not-allowed' } })
})
