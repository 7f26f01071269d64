import {
  type Calls,
  ClientError,
  CommittedWithHazards,
  clientErrors,
  connect,
  type Doubt,
  type Executed,
  explain,
  InDoubt,
  isCommittedWithHazards,
  isInDoubt,
  isTransactionAborted,
  type Outcome,
  type Receipt,
  type Replayed,
  type Submitted,
  TransactionAborted,
  type Verdict,
} from '@verdict/client'
import { defineParticipant, refuse } from '@verdict/participant'
import { type InProcess, startInProcess } from '@verdict/testing'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import { Ledger, ledgerResource } from './ledger.ts'

const patience = { timeout: 20_000 }
const ledgers = { north: new Ledger(), south: new Ledger() }
/** What operations wait for that are told to wait, and how many do. */
let gate = Promise.withResolvers<void>()
let waiting = 0

function defineBank(name: keyof typeof ledgers) {
  return defineParticipant({
    name,
    resource: ledgerResource(ledgers[name]),
    operations: {
      post: {
        input: z.object({ account: z.string(), cents: z.number(), wait: z.boolean().default(false) }),
        async run({ account, cents, wait }, { ledger, id, signal }) {
          if (signal.aborted) throw new Error(`${id} is over`)
          if (wait) {
            waiting += 1
            await gate.promise
          }
          if (ledger.balance(account) + cents < 0) throw refuse('insufficient-funds', { account })
          ledger.add(account, cents)
          return ledger.balance(account)
        },
      },
      balance: {
        input: z.string(),
        readOnly: true,
        run: (account, { ledger }) => ledger.balance(account),
      },
      count: { input: z.undefined(), readOnly: true, run: (_, { ledger }) => ledger.balance('anna') },
    },
  })
}
type Bank = ReturnType<typeof defineBank>

let verdict: InProcess
let client: Verdict
const closing: AsyncDisposable[] = []

beforeAll(async () => {
  verdict = await startInProcess({ group: 'bank', namespace: 'town' })
  const { world } = verdict
  for (const name of ['north', 'south'] as const) {
    closing.push(await defineBank(name).serve({ world, namespace: 'town' }))
  }
  const signal = AbortSignal.timeout(10_000)
  client = await connect({ world, owner: 'teller', group: 'bank', namespace: 'town', signal })
})
afterAll(async () => {
  await client.close()
  for (const each of closing) await each[Symbol.asyncDispose]()
  await verdict.stop()
})
beforeEach(() => {
  for (const ledger of Object.values(ledgers)) ledger.accounts.clear()
  ledgers.north.post([['anna', 100]])
  gate = Promise.withResolvers<void>()
  waiting = 0
})

const balances = () => [ledgers.north.accounts.get('anna') ?? 0, ledgers.south.accounts.get('ben') ?? 0]

async function caught(run: Promise<unknown>): Promise<unknown> {
  const value = await run.catch((error: unknown) => ({ error }))
  if (typeof value === 'object' && value !== null && 'error' in value) return value.error
  throw new Error('it did not fail')
}

test('a transfer is committed, with every option, and has a receipt', async () => {
  const done: Executed<readonly number[]> = await client.transaction(
    async (tx) => {
      const north: Calls<Bank> = tx.on<Bank>('north')
      expect(tx.id).toMatch(/^bank_/)
      return [
        await north.post({ account: 'anna', cents: -30 }),
        await tx.on<Bank>('south').post({ account: 'ben', cents: 30 }),
        await north.count(),
      ]
    },
    { budgetMs: 5_000, wait: 'applied', signal: new AbortController().signal, retry: 'contention' },
  )
  expect(done).toMatchObject({ outcome: 'committed', replayed: false, value: [70, 30, 70] })
  const receipt: Receipt = done.receipt
  expect(receipt).toMatchObject({ path: 'logged', participants: ['north', 'south'], applied: true })
  expect(receipt.cost).toMatchObject({
    logEntries: 1,
    steps: expect.arrayContaining([{ name: 'calls', ms: expect.any(Number) }]),
  })
  expect(explain(receipt)).toContain('logged at north, south')
  expect(balances()).toEqual([70, 30])
  expect(await client.look(done.receipt.id)).toMatchObject({ kind: 'recorded', outcome: 'committed', hazards: [] })
})

test('one that comes to one participant is lone, and one that only reads is read-only', async () => {
  const lone = await client.transaction((tx) => tx.on<Bank>('north').post({ account: 'anna', cents: 1 }))
  expect(lone).toMatchObject({ value: 101, receipt: { path: 'lone', participants: ['north'] } })
  const read = await client.transaction((tx) => tx.on<Bank>('north').balance('anna'))
  expect(read).toMatchObject({ value: 101, receipt: { path: 'read-only' } })
  expect(await client.transaction(() => 'nothing')).toMatchObject({ value: 'nothing', receipt: { participants: [] } })
})

test('planned calls are submitted at once', async () => {
  const calls = [
    client.call<Bank>('south').post({ account: 'ben', cents: 10 }),
    client.call<Bank>('north').post({ account: 'anna', cents: -10 }),
    client.call<Bank>('north').balance('anna'),
  ] as const
  const done: Submitted<readonly [number, number, number]> = await client.submit(calls, {
    ordered: true,
    isolation: 'serializable',
    wait: 'applied',
    budgetMs: 5_000,
    retry: 'retryable',
  })
  expect(done).toMatchObject({ outcome: 'committed', replayed: false, values: [10, 90, 90] })
  const lone = await client.submit([client.call<Bank>('north').post({ account: 'anna', cents: 5 })])
  expect(lone).toMatchObject({ values: [95], receipt: { path: 'lone' } })
})

test('an id that is kept takes effect once, however often it is run', async () => {
  const id = client.newId()
  const transfer = (): Promise<Executed<number> | Replayed> =>
    client.transaction((tx) => tx.on<Bank>('north').post({ account: 'anna', cents: -1 }), { id })
  expect(await transfer()).toMatchObject({ replayed: false, value: 99 })
  expect(await transfer()).toMatchObject({ replayed: true, receipt: { id, path: 'logged', cost: undefined } })
  const submitted = client.newId()
  const submit = () =>
    client.submit([client.call<Bank>('north').post({ account: 'anna', cents: -1 })], { id: submitted })
  expect(await submit()).toMatchObject({ replayed: false, values: [98] })
  expect(await submit()).toMatchObject({ replayed: true, values: undefined })
  expect(balances()).toEqual([98, 0])
})

test('a refusal aborts all of it, and says who refused and why', async () => {
  const error = await caught(
    client.transaction(async (tx) => {
      await tx.on<Bank>('south').post({ account: 'ben', cents: 500 })
      await tx.on<Bank>('north').post({ account: 'anna', cents: -500 })
    }),
  )
  if (!isTransactionAborted(error)) throw error
  expect(error).toBeInstanceOf(TransactionAborted)
  expect(error).toMatchObject({ name: 'TransactionAborted', code: 'transaction-aborted', retryable: false })
  expect(error.reason).toMatchObject({ code: 'insufficient-funds', participant: 'north', retryable: false })
  expect(error.id).toMatch(/^bank_/)
  expect(balances()).toEqual([100, 0])
  const frozen = await caught(client.submit([client.call<Bank>('north').post({ account: 'frozen', cents: 1 })]))
  expect(frozen).toMatchObject({ reason: { code: 'account-frozen', participant: 'north' }, recorded: true })
})

test('the caller aborts by asking for it, by throwing, and by its signal', async () => {
  const asked = await caught(client.transaction((tx) => tx.abort('changed my mind')))
  expect(asked).toMatchObject({ reason: { code: 'client-aborted', message: 'changed my mind' }, recorded: false })
  const thrown = new Error('of my own')
  const threw = await caught(
    client.transaction(async (tx) => {
      await tx.on<Bank>('north').post({ account: 'anna', cents: 1 })
      throw thrown
    }),
  )
  expect(threw).toMatchObject({ code: 'transaction-aborted', cause: thrown })
  const signal = AbortSignal.abort()
  const post = client.transaction((tx) => tx.on<Bank>('north').post({ account: 'anna', cents: 1 }), { signal })
  expect(isTransactionAborted(await caught(post))).toBe(true)
  expect(balances()).toEqual([100, 0])
})

test.each([
  ['lone', ['north']],
  ['logged', ['north', 'south']],
] as const)(
  'a %s transaction whose answer nobody waited for is in doubt, and its outcome can be asked for',
  async (_, names) => {
    const giveUp = new AbortController()
    const calls = names.map((name) => client.call<Bank>(name).post({ account: 'anna', cents: 7, wait: true }))
    const submitted = caught(client.submit(calls, { signal: giveUp.signal }))
    await expect.poll(() => waiting, patience).toBe(names.length)
    giveUp.abort()
    const error = await submitted
    if (!isInDoubt(error)) throw error
    expect(error).toBeInstanceOf(InDoubt)
    expect(error).toMatchObject({ name: 'InDoubt', code: 'in-doubt', expired: false, retryable: false })
    expect(error.doubt.id).toBe(error.id)
    gate.resolve()
    await expect.poll(() => ledgers.north.accounts.get('anna'), patience).toBe(107)
    const kept = JSON.parse(JSON.stringify(error.doubt)) as Doubt
    const found: Outcome = await client.outcome(kept, { budgetMs: 5_000, signal: AbortSignal.timeout(10_000) })
    expect(found).toMatchObject({ outcome: 'committed', receipt: { id: error.id } })
  },
)

test('effects that a participant has lost are told, and are no success', async () => {
  const transfer = client.transaction(
    async (tx) => {
      await tx.on<Bank>('north').post({ account: 'anna', cents: -1 })
      await tx.on<Bank>('south').post({ account: 'ben', cents: 1 })
    },
    { wait: 'applied' },
  )
  ledgers.south.isForgetful = true
  const error = await caught(transfer)
  ledgers.south.isForgetful = false
  if (!isCommittedWithHazards(error)) throw error
  expect(error).toBeInstanceOf(CommittedWithHazards)
  expect(error).toMatchObject({ code: 'committed-with-hazards', retryable: false })
  expect(error.hazards).toMatchObject([{ participant: 'south', kind: 'effects-lost', note: expect.any(String) }])
})

test('what cannot be asked for is refused, with a code', async () => {
  expect(Object.keys(clientErrors)).toEqual(
    expect.arrayContaining([
      'bad-option',
      'foreign-id',
      'no-operations',
      'too-many-branches',
      'too-many-calls',
      'transaction-over',
      'overloaded',
      'closed',
    ]),
  )
  const refusals: [string, Promise<unknown>][] = [
    ['bad-option', client.transaction(() => 1, { budgetMs: -1 })],
    ['no-operations', client.submit([])],
  ]
  for (const [code, refused] of refusals) {
    const error = await caught(refused)
    if (!(error instanceof ClientError)) throw error
    expect(error).toMatchObject({ code, retryable: false, limit: undefined })
  }
  await using other = await connect({ world: verdict.world, owner: 'other', group: 'bank', namespace: 'town' })
  expect(await caught(client.transaction(() => 1, { id: other.newId() }))).toMatchObject({ code: 'foreign-id' })
  await other.close()
  expect(await caught(other.transaction(() => 1))).toMatchObject({ code: 'closed' })
  expect(client.counters).toEqual({ malformed: 0, foreign: expect.any(Number), late: expect.any(Number) })
})
