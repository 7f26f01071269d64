// The crash kit and `rehearse` with deferred operations that call other services (rule R43).
import { type CallContext, defineParticipant, refuse } from '@verdict/participant'
import { describe, expect, test } from 'vitest'
import {
  type CrashTest,
  crashTest,
  type MemoryResource,
  memoryDatabase,
  memoryResource,
  rehearse,
  type SimulatedDatabase,
  type SimulatedSession,
  startInProcess,
} from '../../src/index.ts'
import { onAnotherConnection } from './bank.ts'

function defineLedger(resource: MemoryResource) {
  const book = (payout: number, { table }: SimulatedSession) => table.add(`${payout}`, 1)
  return defineParticipant({ name: 'ledger', resource, callers: ['payouts'], operations: { book } })
}
type Ledger = ReturnType<typeof defineLedger>

type Context = SimulatedSession & CallContext
type Paying = (context: Context, database: SimulatedDatabase) => Promise<unknown>
type Options = Partial<Omit<CrashTest<never>, 'define' | 'call'>>

const standIns = { ledger: { book: (payout: number) => payout + 1 } }

const rightly: Paying = async ({ table, on }) => table.add('paid', await on<Ledger>('ledger').book(30))

const ignoring: Paying = async ({ table, on }) => table.put('paid', await on<Ledger>('ledger').book(30).catch(String))

function tryPayout(pay: Paying, options: Options = {}) {
  let database = memoryDatabase()
  return crashTest({
    define: () =>
      defineParticipant({
        name: 'payouts',
        resource: memoryResource(database),
        operations: { pay: (_: null, context: Context) => pay(context, database) },
      }),
    call: { operation: 'pay', input: null },
    reset: () => {
      database = memoryDatabase({ paid: 0, notes: 0 })
    },
    state: () => database.values(),
    deferred: true,
    standIns,
    ...options,
  })
}

const points = [
  'deferred, no crash',
  'crash after the first call to a service, which begins a transaction',
  'crash after the operation, before its commit',
  'statement 1 fails (add paid), and the call is retried',
  'ledger is down, and the call is retried',
  'ledger refuses its call',
]

describe('crashTest', () => {
  test('passes a deferred call that calls a stand-in, at the points of its transaction', async () => {
    const report = await tryPayout(rightly)
    report.assert()
    expect(report.lines.map(({ point }) => point)).toEqual(points)
  })

  test.each<[string, Paying, Options]>([
    ['is a compensation', rightly, { refusal: 'declined' }],
    ['ignores the errors of its calls', ignoring, {}],
    [
      'turns every error of a call into a refusal',
      async ({ table, on }) => {
        await table.add('paid', 1)
        await on<Ledger>('ledger')
          .book(30)
          .catch(() => Promise.reject(refuse('not-booked')))
      },
      {},
    ],
  ])('passes a deferred call that %s', async (_, pay, options) => {
    expect((await tryPayout(pay, options)).faults).toEqual([])
  })

  test('finds a write on another connection that precedes the first call', async () => {
    const report = await tryPayout(async (context, database) => {
      await onAnotherConnection(database, 'notes', 1)
      await rightly(context, database)
    })
    expect(report.lines[1]).toMatchObject({ point: points[1], fault: { kind: 'outside' } })
  })

  test.each([
    { code: 'unreachable', point: 'ledger is down, and the call is retried' },
    { code: 'crash-kit', point: 'ledger refuses its call' },
  ])('finds a write on another connection that follows the error $code', async ({ code, point }) => {
    const report = await tryPayout((context, database) =>
      rightly(context, database).catch(async (error: { code?: string }) => {
        if (error.code === code) await onAnotherConnection(database, 'notes', 1)
        throw error
      }),
    )
    expect(report.lines.filter(({ fault }) => fault)).toMatchObject([{ point, fault: { kind: 'outside' } }])
  })

  test.each([
    { what: 'is missing', standIns: {}, message: 'which has no stand-in' },
    { what: 'refuses', standIns: { ledger: { book: () => Promise.reject(refuse('closed')) } }, message: 'closed' },
  ])('names a stand-in that $what, although the deferred call ignores the error', async ({ standIns, message }) => {
    const { faults } = await tryPayout(ignoring, { standIns })
    expect(faults).toMatchObject([{ kind: 'refused', sentence: expect.stringContaining(message) }])
  })
})

test('rehearse passes a deferred call that calls a service, and runs it once', async () => {
  const books = memoryResource({})
  const ledger = defineLedger(books)
  const attempts: number[] = []
  const payouts = defineParticipant({
    name: 'payouts',
    resource: memoryResource({}),
    operations: {
      order: (n: number, { table }) => table.add(`${n}`, 1),
      async pay(n: number, { on }: Context) {
        attempts.push(n)
        await on<Ledger>('ledger').book(n)
      },
    },
  })
  await using verdict = await startInProcess({ participants: { ledger, payouts } })
  let runs: readonly number[] = []
  const report = await rehearse({
    reset(scene) {
      runs = scene.runs
    },
    async run(n) {
      await verdict.client.transaction(async (tx) => {
        await tx.on('payouts').order(n)
        tx.after('payouts').pay(n)
      })
      await verdict.idle()
    },
    check({ committed }) {
      expect(runs.map((n) => books.value(`${n}`) ?? 0)).toEqual(runs.map((n) => Number(committed.includes(n))))
    },
    settleMs: 0,
  })
  report.assert()
  expect(attempts).toEqual([...new Set(attempts)])
})
