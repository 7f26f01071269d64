import { AsyncLocalStorage } from 'node:async_hooks'
import { afterCommit, connect, type Verdict } from '@verdict/client'
import { defineParticipant, refuse } from '@verdict/participant'
import { leftBehindMs } from '@verdict/protocol/internal'
import { systemClock } from '@verdict/runtime'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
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
  store.isStrict = false
  store.alone.length = 0
})

const spyOnWarnings = () => vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
const write = () => inTimer(() => store.add('usage'))
const readAndWrite = () => client.transaction((tx) => Promise.all([tx.on('prices').read(), tx.on('stock').take()]))

test('the timer of an operation that has only read can write after its branch has ended, with a warning', async () => {
  const warnings = spyOnWarnings()
  await readAndWrite()
  await write()
  expect(store.alone).toEqual(['usage'])
  expect(warnings).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('prices.read left running'), {
    code: 'VERDICT_DIFFERS_FROM_POOL',
  })
})

test('a strict resource refuses the timer of an operation that has only read', async () => {
  store.isStrict = true
  await readAndWrite()
  await expect(write()).rejects.toThrow('afterCommit')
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

test('afterCommit in the timer of an operation that has only read does not run, and warns', async () => {
  const warnings = spyOnWarnings()
  const callback = vi.fn()
  await readAndWrite()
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

test('the timer of a deferred call that has failed is refused only for a limited time', async () => {
  await client.transaction((tx) => tx.after('prices').job(true))
  await verdict.idle()
  await expect(write()).rejects.toThrow()
  expect(store.alone).toEqual([])
  vi.spyOn(systemClock, 'nowMs').mockReturnValue(systemClock.nowMs() + callBudgetMs + leftBehindMs)
  await write()
  expect(store.alone).toEqual(['usage'])
})
