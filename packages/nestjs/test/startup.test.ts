import 'reflect-metadata'
import { scheduler } from 'node:timers/promises'
import { type DynamicModule, Logger, Module, type Provider } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { type Contract, connect, type Verdict } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { ambientSession } from '@verdict/participant/internal'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { collectWarnings, type Warnings } from '../../../infra/test-runner/warnings.ts'
import { getVerdictToken, VerdictModule } from '../src/index.ts'
import { startApplication } from './applications.ts'

/** A database object that commits by itself until `join` is called, as a DataSource does until `postgres` is. */
class Database {
  readonly alone: string[] = []
  readonly store = Object.assign(memoryResource(), { isAmbient: true })
  #isJoined = false

  join(operations = {}) {
    this.#isJoined = true
    return defineParticipant({ name: 'orders', resource: this.store, operations })
  }

  async insert(key: string): Promise<void> {
    const session = this.#isJoined ? await ambientSession(this.store) : undefined
    if (session === undefined) this.alone.push(key)
    else await session.table.add(key, 1)
  }
}

const resources: AsyncDisposable[] = []
let database: Database
let warnings: Warnings
beforeEach(async () => {
  database = new Database()
  warnings = collectWarnings()
  resources.push(await startInProcess())
})
afterEach(async () => {
  for (const resource of resources.splice(0).toReversed()) await resource[Symbol.asyncDispose]()
  vi.restoreAllMocks()
})

/**
 * Starts an application whose participant factory gets the provider `service`.
 * @param earlier imports before that of `orders`. The service gets the client of the first import.
 */
async function start(
  service: (verdict: Verdict) => unknown,
  useFactory: (service: never) => object,
  earlier: DynamicModule[] = [],
) {
  const provider: Provider = { provide: 'service', inject: [getVerdictToken()], useFactory: service }
  const participant = { inject: ['service'], useFactory: useFactory as never }
  const verdict = VerdictModule.forRootAsync({ useFactory: () => ({ name: 'orders' }), participant })
  class App {}
  Module({ imports: [...earlier, verdict], providers: [provider] })(App)
  const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false })
  resources.push({ [Symbol.asyncDispose]: () => app.close() })
  return app.get<Verdict>(getVerdictToken())
}

const emptyTransactionAtInit = (verdict: Verdict) => ({
  isReady: false,
  async onModuleInit() {
    await verdict.transaction(() => undefined)
    this.isReady = true
  },
})

test("the application's own database takes part in a transaction in onModuleInit", async () => {
  const factory = vi.fn(() => database.join())
  const onModuleInit = async (verdict: Verdict): Promise<void> => {
    const aborted = verdict.transaction((tx) => database.insert('aborted').then(() => tx.abort('Sold out.')))
    await expect(aborted).rejects.toThrow('Sold out.')
    await verdict.transaction(() => database.insert('committed'))
  }
  await start((verdict) => ({ onModuleInit: () => onModuleInit(verdict) }), factory)
  expect([database.alone, database.store.value('aborted'), database.store.value('committed')]).toEqual([
    [],
    undefined,
    1,
  ])
  expect(factory).toHaveBeenCalledOnce()
  expect(warnings).not.toHaveBeenCalled()
})

test('an early transaction aborts if the participant cannot be served, even if it ignores the error', async () => {
  vi.spyOn(database.store, 'start').mockRejectedValueOnce(new Error('The database is down.'))
  const onModuleInit = (verdict: Verdict) =>
    expect(verdict.transaction(() => database.insert('order').catch(() => undefined))).rejects.toThrow('is down')
  const verdict = await start(
    (verdict) => ({ onModuleInit: () => onModuleInit(verdict) }),
    () => database.join(),
  )
  await verdict.transaction(() => database.insert('order'))
  expect([database.alone, database.store.value('order')]).toEqual([[], 1])
})

test('after an early transaction without the database, the participant is made from initialized providers', async () => {
  const verdict = await start(emptyTransactionAtInit, ({ isReady }: { readonly isReady: boolean }) =>
    database.join({ wasReady: () => isReady }),
  )
  expect((await verdict.transaction((tx) => tx.on('orders')['wasReady']?.())).value).toBe(true)
  expect(warnings).not.toHaveBeenCalled()
})

describe.each<[string, () => DynamicModule[]]>([
  ['its own import', () => []],
  ['another import', () => [VerdictModule.forRoot({ name: 'billing', database: memoryResource() })]],
  ['an import without a database', () => [VerdictModule.forRoot({ name: 'gateway' })]],
])('a transaction that a database cannot join yet, begun by the client of %s,', (_, earlier) => {
  let refusal: unknown
  beforeEach(() => {
    refusal = undefined
  })

  async function insert(verdict: Verdict): Promise<void> {
    refusal = await verdict.transaction(() => database.insert('early')).catch((error: unknown) => error)
  }

  const insertAtInit = (verdict: Verdict) => ({
    isReady: false,
    async onModuleInit() {
      await insert(verdict)
      this.isReady = true
    },
  })

  /** Also checks that the refusal has not harmed the start. */
  async function expectRefusal(verdict: Verdict, cause: string): Promise<void> {
    expect(refusal).toMatchObject({ message: expect.stringContaining(cause) })
    await verdict.transaction(() => database.insert('late'))
    expect([database.alone, database.store.value('early'), database.store.value('late')]).toEqual([[], undefined, 1])
  }

  test('is refused if the factory fails before its providers are initialized', async () => {
    const useFactory = ({ isReady }: { readonly isReady: boolean }) => {
      if (!isReady) throw new Error('Not connected yet.')
      return database.join()
    }
    await expectRefusal(await start(insertAtInit, useFactory, earlier()), 'Not connected yet.')
  })

  test('is refused if the factory waits for the hook that began it', async () => {
    vi.spyOn(scheduler, 'wait').mockResolvedValue()
    const useFactory = async (service: { readonly isReady: boolean }) => {
      await vi.waitUntil(() => service.isReady)
      return database.join()
    }
    await expectRefusal(await start(insertAtInit, useFactory, earlier()), 'did not return')
  })

  test('is refused in the factory of a provider, and does not run useFactory', async () => {
    const useFactory = vi.fn(() => database.join())
    const service = (verdict: Verdict) => insert(verdict).then(() => ({ runs: useFactory.mock.calls.length }))
    await expectRefusal(await start(service, useFactory, earlier()), 'still constructing providers')
    expect(useFactory).toHaveBeenCalledExactlyOnceWith({ runs: 0 })
  })

  test('is refused in useFactory', async () => {
    const useFactory = ({ verdict }: { readonly verdict: Verdict }) => insert(verdict).then(() => database.join())
    await expectRefusal(await start((verdict) => ({ verdict }), useFactory, earlier()), 'useFactory itself began it')
  })
})

test('a transaction in the factory of a provider is refused while a later import still waits for its options', async () => {
  const ended = Promise.withResolvers<unknown>()
  const service = (verdict: Verdict) =>
    verdict.transaction(() => database.insert('early')).then(ended.resolve, ended.resolve)
  const orders = VerdictModule.forRootAsync({
    useFactory: () => ended.promise.then(() => ({ name: 'orders' })),
    participant: { useFactory: () => database.join() },
  })
  await using _app = await startApplication({
    imports: [VerdictModule.forRoot({ name: 'gateway' }), orders],
    providers: [{ provide: 'service', inject: [getVerdictToken()], useFactory: service }],
  })
  expect(database.alone).toEqual([])
  expect(await ended.promise).toMatchObject({ code: 'not-served' })
})

test('an application without a database may begin a transaction in the factory of a provider', async () => {
  const work = vi.fn()
  const service = (verdict: Verdict) => verdict.transaction(work)
  await using _app = await startApplication({
    imports: [VerdictModule.forRoot({ name: 'gateway' })],
    providers: [{ provide: 'service', inject: [getVerdictToken()], useFactory: service }],
  })
  expect(work).toHaveBeenCalledOnce()
})

test('a start that does not reach the participant within seconds logs what it may be waiting for', async () => {
  const warn = vi.spyOn(Logger.prototype, 'warn')
  vi.spyOn(scheduler, 'wait').mockResolvedValue()
  const slowProvider = () => vi.waitUntil(() => warn.mock.calls.length)
  await start(slowProvider, () => database.join())
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringMatching(/prepared branches.*option migrate/))
})

test('time in which the event loop was blocked does not make a start slow', async () => {
  const warn = vi.spyOn(Logger.prototype, 'warn')
  // The first timer fires only after the block, however long that was. The others have yet to pass.
  const wait = scheduler.wait.bind(scheduler)
  const fired = new Set<unknown>()
  vi.spyOn(scheduler, 'wait').mockImplementation(async (ms, options) => {
    if (fired.has(options?.signal)) return await wait(ms, options)
    fired.add(options?.signal)
  })
  await start(
    () => scheduler.yield(),
    () => database.join(),
  )
  expect(warn).not.toHaveBeenCalled()
})

describe('the option migrate', () => {
  const steps: string[] = []
  const migrate = (): void => void steps.push('migrate')
  beforeEach(() => {
    steps.length = 0
  })

  /** Starts an application in which a nested module has this hook. */
  function startWith(onModuleInit: (verdict: Verdict) => unknown, operations = {}) {
    const useFactory = (verdict: Verdict) => ({ onModuleInit: () => onModuleInit(verdict) })
    class Feature {}
    Module({ providers: [{ provide: 'feature', inject: [getVerdictToken()], useFactory }] })(Feature)
    class Features {}
    Module({ imports: [Feature] })(Features)
    const participant = { useFactory: () => database.join(operations) }
    const verdict = VerdictModule.forRootAsync({ useFactory: () => ({ name: 'orders', migrate }), participant })
    return startApplication({ imports: [Features, verdict] })
  }

  test('runs once before onModuleInit, and calls wait until the providers are initialized', async () => {
    await using other = await connect<{ orders: Contract<{ count(): number }> }>({ owner: 'other' })
    const call = () => other.transaction((tx) => tx.on('orders').count(), { budgetMs: 200 })
    const onModuleInit = async (): Promise<void> => {
      await expect(call()).rejects.toMatchObject({ retryable: true })
      steps.push('init')
    }
    await using _ = await startWith(onModuleInit, { count: () => steps.push('call') })
    await other.transaction((tx) => tx.on('orders').count())
    expect(steps).toEqual(['migrate', 'init', 'call'])
  })

  test('lets a transaction in onModuleInit use the database', async () => {
    await using _ = await startWith((verdict) => verdict.transaction(() => database.insert('seed')))
    expect([steps, database.alone, database.store.value('seed')]).toEqual([['migrate'], [], 1])
  })

  test('waits for all hooks if a participant factory has providers, which any hook may fill', async () => {
    const participant = { inject: ['config'], useFactory: () => database.join() }
    await using _ = await startApplication({
      imports: [VerdictModule.forRootAsync({ useFactory: () => ({ name: 'orders', migrate }), participant })],
      providers: [
        { provide: 'config', useValue: {} },
        { provide: 'loader', useValue: { onModuleInit: () => void steps.push('init') } },
      ],
    })
    expect(steps).toEqual(['init', 'migrate'])
  })
})
