import 'reflect-metadata'
import { scheduler } from 'node:timers/promises'
import { Logger, Module, type Provider } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import type { Verdict } from '@verdict/client'
import { defineParticipant, type Resource } from '@verdict/participant'
import { ambientSession } from '@verdict/participant/internal'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { collectWarnings, type Warnings } from '../../../infra/test-runner/warnings.ts'
import { getVerdictToken, VerdictModule } from '../src/index.ts'

/** A database object that commits by itself until `join` is called, as a DataSource does until `postgres` is. */
class Database {
  readonly alone: string[] = []
  readonly store = Object.assign(memoryResource(), { isAmbient: true })
  #isJoined = false

  join(): Resource<object> {
    this.#isJoined = true
    return this.store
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

/** Starts an application whose factory gets the provider `service`. */
async function start(service: (verdict: Verdict) => unknown, useFactory: (service: never) => object) {
  const provider: Provider = { provide: 'service', inject: [getVerdictToken()], useFactory: service }
  const verdict = VerdictModule.forRootAsync({ owner: 'orders', inject: ['service'], useFactory: useFactory as never })
  class App {}
  Module({ imports: [verdict], providers: [provider] })(App)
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

function expectWarning(cause: string): void {
  expect(warnings).toHaveBeenCalledExactlyOnceWith(expect.stringContaining(cause), { code: 'VERDICT_NOT_STARTED' })
}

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
    defineParticipant({ name: 'orders', resource: database.join(), operations: { wasReady: () => isReady } }),
  )
  expect((await verdict.transaction((tx) => tx.on('orders')['wasReady']?.())).value).toBe(true)
  expect(warnings).not.toHaveBeenCalled()
})

test('an early transaction runs with a warning if the factory fails before its providers are initialized', async () => {
  await start(emptyTransactionAtInit, ({ isReady }: { readonly isReady: boolean }) => {
    if (!isReady) throw new Error('Not connected yet.')
    return database.join()
  })
  expectWarning('useFactory failed')
})

test('an early transaction runs with a warning if the factory waits for the hook that began it', async () => {
  vi.spyOn(scheduler, 'wait').mockResolvedValue()
  await start(emptyTransactionAtInit, async (service: { readonly isReady: boolean }) => {
    await vi.waitUntil(() => service.isReady)
    return database.join()
  })
  expectWarning('did not return')
})

test('a transaction in the factory of a provider runs with a warning, and does not run useFactory', async () => {
  const factory = vi.fn(() => database.join())
  await start((verdict) => verdict.transaction(() => factory.mock.calls.length), factory)
  expect(factory).toHaveBeenCalledExactlyOnceWith(expect.objectContaining({ value: 0 }))
  expectWarning('still constructing providers')
})

test('a transaction in useFactory does not wait for useFactory', async () => {
  await start(
    (verdict) => ({ verdict }),
    async ({ verdict }: { readonly verdict: Verdict }) => {
      await verdict.transaction(() => undefined)
      return database.join()
    },
  )
  expect(warnings).not.toHaveBeenCalled()
})

test('a start that does not reach the participant within seconds logs what it may be waiting for', async () => {
  const warn = vi.spyOn(Logger.prototype, 'warn')
  vi.spyOn(scheduler, 'wait').mockResolvedValue()
  const slowProvider = () => vi.waitUntil(() => warn.mock.calls.length)
  await start(slowProvider, () => database.join())
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringMatching(/prepared branches.*option migrate/))
})
