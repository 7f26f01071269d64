import { AsyncLocalStorage } from 'node:async_hooks'
import { afterCommit, connect, type Transaction, type Verdict } from '@verdict/client'
import { leftBehindMs, maxHeldWork } from '@verdict/context'
import { defineParticipant, refuse } from '@verdict/participant'
import { systemClock } from '@verdict/runtime'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { InteractiveTransaction } from '../../client/src/interactive-transaction.ts'
import { type InProcess, startInProcess } from '../src/in-process.ts'
import { memoryResource } from '../src/index.ts'
import { AmbientStore } from './ambient-store.ts'

/** Runs code as a timer of the last operation would. */
let inTimer: ReturnType<typeof AsyncLocalStorage.snapshot>

const store = new AmbientStore()
const prices = defineParticipant({
  name: 'prices',
  resource: store.resource,
  operations: {
    async read() {
      inTimer = AsyncLocalStorage.snapshot()
      await store.get('tea')
    },
    async job(isRefused: boolean) {
      inTimer = AsyncLocalStorage.snapshot()
      await store.add('jobs')
      if (isRefused) throw refuse('closed')
    },
  },
})
const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource(),
  operations: { take: (_: undefined, { table }) => table.add('tea', -1) },
})

const callBudgetMs = 5_000
const resources = new AsyncDisposableStack()
let verdict: InProcess
let client: Verdict<{ prices: typeof prices; stock: typeof stock }>
beforeAll(async () => {
  verdict = resources.use(await startInProcess())
  const { world } = verdict
  resources.use(await prices.serve({ world, settings: { callBudgetMs }, onEvent: () => undefined }))
  resources.use(await stock.serve({ world }))
  client = resources.use(await connect({ world, owner: 'test' }))
})
afterAll(() => resources.disposeAsync())
afterEach(() => {
  vi.restoreAllMocks()
  store.alone.length = 0
})

const write = () => inTimer(() => store.add('usage'))
/** Without its old transaction, this would begin a new one, and commit. */
const writeInJoin = () => inTimer(() => client.join(() => store.add('usage')))
const readAndWrite = () => client.transaction((tx) => Promise.all([tx.on('prices').read(), tx.on('stock').take()]))

test.each([
  ['in one phase', readAndWrite],
  [
    'by the log',
    () => client.transaction(async (tx) => [tx.id, await Promise.all([tx.on('prices').read(), tx.on('stock').take()])]),
  ],
  ['by itself', () => client.transaction((tx) => tx.on('prices').read())],
])('the timer of an operation that has only read can write after a commit %s', async (_, commit) => {
  await commit()
  await write()
  expect(store.alone).toEqual(['usage'])
})

/** Makes `stock` refuse its commit, and lets the timer write just before. Resolves with the error of that write. */
function writeDuringRefusedCommit(): Promise<unknown> {
  const late = Promise.withResolvers<unknown>()
  const open = stock.resource.open.bind(stock.resource)
  vi.spyOn(stock.resource, 'open').mockImplementation(async (options) => {
    const branch = await open(options)
    for (const end of ['prepare', 'commit'] as const)
      vi.spyOn(branch, end).mockImplementation(async () => {
        late.resolve(write().catch((error) => error))
        await branch.rollback()
        return { kind: 'refused' as const, reason: { code: 'sold-out', message: 'No tea is left.', retryable: false } }
      })
    return branch
  })
  return late.promise
}

test('a write after the end of a read-only branch is held, and refused if the writer aborts', async () => {
  collectWarnings()
  const late = writeDuringRefusedCommit()
  await expect(readAndWrite()).rejects.toMatchObject({ reason: { code: 'sold-out' } })
  expect(await late).toMatchObject({ code: 'unawaited-work', message: expect.stringContaining('had been rolled back') })
  expect(store.alone).toEqual([])
})

test('the timer of an operation that has only read is refused if the outcome does not arrive', async () => {
  collectWarnings()
  vi.spyOn(InteractiveTransaction.prototype, 'sendOutcomeToReaders').mockReturnValue()
  const after = vi.spyOn(systemClock, 'after')
  await readAndWrite()
  const late = write()
  for (const [delayMs, fire] of after.mock.calls) if (delayMs > leftBehindMs) fire()
  await expect(late).rejects.toThrow('afterCommit')
  expect(store.alone).toEqual([])
})

test('the timer of an operation that has only read is refused if its branch was rolled back', async () => {
  const aborted = client.transaction(async (tx) => {
    await tx.on('prices').read()
    tx.abort()
  })
  await expect(aborted).rejects.toMatchObject({ code: 'transaction-aborted' })
  await verdict.idle()
  await expect(write()).rejects.toMatchObject({ code: 'unawaited-work' })
})

test('afterCommit in the timer of an operation that has only read warns if the outcome does not arrive', async () => {
  using warnings = collectWarnings()
  const callback = vi.fn()
  vi.spyOn(InteractiveTransaction.prototype, 'sendOutcomeToReaders').mockReturnValue()
  const after = vi.spyOn(systemClock, 'after')
  await readAndWrite()
  for (const [delayMs, fire] of after.mock.calls) if (delayMs > leftBehindMs) fire()
  inTimer(() => afterCommit(callback))
  expect(callback).not.toHaveBeenCalled()
  expect(warnings).toHaveBeenCalledWith(expect.stringContaining('will not run'), { code: 'VERDICT_AFTER_COMMIT' })
})

test('the timer of a deferred call that has succeeded can write', async () => {
  await client.transaction((tx) => tx.after('prices').job(false))
  await verdict.idle()
  await write()
  expect(store.alone).toEqual(['usage'])
})

test('the timer of a deferred call that has failed is refused, also long after its budget', async () => {
  collectWarnings()
  await client.transaction((tx) => tx.after('prices').job(true))
  await verdict.idle()
  await expect(write()).rejects.toThrow()
  expect(store.alone).toEqual([])
  vi.spyOn(systemClock, 'nowMs').mockReturnValue(systemClock.nowMs() + callBudgetMs + leftBehindMs)
  await expect(write()).rejects.toThrow()
  await expect(writeInJoin()).rejects.toThrow()
  expect(store.alone).toEqual([])
})

test('the timer of an aborted callback is refused, also an hour later', async () => {
  collectWarnings()
  const aborted = client.transaction(async (tx) => {
    inTimer = AsyncLocalStorage.snapshot()
    await store.add('tea')
    tx.abort()
  })
  await expect(aborted).rejects.toMatchObject({ code: 'transaction-aborted' })
  vi.spyOn(systemClock, 'nowMs').mockReturnValue(systemClock.nowMs() + 3_600_000)
  await expect(write()).rejects.toThrow()
  await expect(writeInJoin()).rejects.toThrow()
  expect(store.alone).toEqual([])
})

/** Calls `prices.read`, whose timer then writes while the callback continues. */
function writeBeforeOutcome(count: number, rest: (tx: Transaction) => unknown) {
  collectWarnings()
  const writes: Promise<unknown>[] = []
  const transaction = client.transaction(async (tx) => {
    await tx.on('prices').read()
    for (let nth = 0; nth < count; nth += 1) writes.push(write())
    await tx.on('stock').take()
    await rest(tx)
  })
  return { transaction, writes }
}

test('a branch that has only read waits for the outcome if it holds a late write', async () => {
  const { transaction, writes } = writeBeforeOutcome(1, () => expect(store.alone).toEqual([]))
  await transaction
  await Promise.all(writes)
  expect(store.alone).toEqual(['usage'])
})

test('a write that a read-only branch holds runs after the commit, although the client informs no reader', async () => {
  vi.spyOn(InteractiveTransaction.prototype, 'sendOutcomeToReaders').mockReturnValue()
  await writeBeforeOutcome(1, () => undefined).transaction
  await expect.poll(() => store.alone).toEqual(['usage'])
})

test('a write that a read-only branch holds is not run if the writer aborts', async () => {
  const duringCommit = writeDuringRefusedCommit()
  const { transaction, writes } = writeBeforeOutcome(1, () => undefined)
  await expect(transaction).rejects.toMatchObject({ reason: { code: 'sold-out' } })
  await Promise.allSettled([...writes, duringCommit])
  expect(store.alone).toEqual([])
})

test('too many late queries abort the transaction, instead of being dropped beside its commit', async () => {
  const { transaction, writes } = writeBeforeOutcome(maxHeldWork + 1, () => undefined)
  await expect(transaction).rejects.toThrow(`more than ${maxHeldWork} queries`)
  const results = await Promise.allSettled(writes)
  expect([results.filter(({ status }) => status === 'fulfilled'), store.alone]).toEqual([[], []])
})

test('a late write of a callback whose transaction is in doubt is refused', async () => {
  collectWarnings()
  const [cancel, stuck] = [new AbortController(), Promise.withResolvers<void>()]
  let late: Promise<unknown> | undefined
  store.on.ending = () => {
    late = write().catch(() => undefined)
    cancel.abort()
    return stuck.promise
  }
  const work = async (): Promise<void> => {
    await store.add('tea')
    inTimer = AsyncLocalStorage.snapshot()
  }
  await expect(client.transaction(work, { signal: cancel.signal })).rejects.toMatchObject({ name: 'InDoubt' })
  await late
  delete store.on.ending
  stuck.resolve()
  await verdict.idle()
  expect(store.alone).toEqual([])
})

test('a held write of a callback whose transaction aborts fails with transaction-over, and is reported as lost', async () => {
  using warnings = collectWarnings()
  const late = writeDuringRefusedCommit()
  const transaction = client.transaction(async (tx) => {
    await tx.on('stock').take()
    inTimer = AsyncLocalStorage.snapshot()
  })
  await expect(transaction).rejects.toMatchObject({ reason: { code: 'sold-out' } })
  expect([await late, store.alone]).toMatchObject([{ code: 'transaction-over' }, []])
  expect(warnings).toHaveBeenCalledWith(expect.stringContaining('had been rolled back'), {
    code: 'VERDICT_LEFTOVER_STOPPED',
  })
})

test('code that an empty transaction has started without an HTTP request uses the pool at once', async () => {
  await client.join(() => {
    inTimer = AsyncLocalStorage.snapshot()
  })
  await write()
  expect(store.alone).toHaveLength(1)
})
