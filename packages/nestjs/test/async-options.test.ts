import 'reflect-metadata'
import { Inject, Module, Scope } from '@nestjs/common'
import { defineParticipant } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { InjectVerdict, VerdictModule, type VerdictOptionsFactory, type VerdictServiceOptions } from '../src/index.ts'
import { startApplication } from './applications.ts'

class Config {
  readonly name = 'stock'
}

class Options implements VerdictOptionsFactory {
  declare readonly config: Config

  createVerdictOptions(): VerdictServiceOptions {
    return { name: this.config.name }
  }
}
Inject(Config)(Options.prototype, 'config')

class ConfigModule {}
Module({ providers: [Config, { provide: 'options', useClass: Options }], exports: [Config, 'options'] })(ConfigModule)

/** A provider that operations use, and that injects the client. */
class Shelf {
  mugs = 2
}
InjectVerdict()(Shelf.prototype, 'verdict')

const defineStock = (shelf: Shelf) =>
  defineParticipant({ name: 'stock', resource: memoryResource(), operations: { count: () => shelf.mugs } })
type Services = { stock: ReturnType<typeof defineStock> }

const imports = [ConfigModule]
const participant = { inject: [Shelf], useFactory: defineStock } as const

let running: AsyncDisposable
beforeEach(async () => {
  running = await startInProcess()
})
afterEach(() => running[Symbol.asyncDispose]())

test.each(
  Object.entries({
    useFactory: () =>
      VerdictModule.forRootAsync({
        imports,
        inject: [Config, { token: 'absent', optional: true }],
        useFactory: async (config) => ({ name: config.name }),
        participant: { inject: [Shelf], useFactory: (shelf) => defineStock(shelf) },
      }),
    useClass: () => VerdictModule.forRootAsync({ imports, useClass: Options, participant }),
    useExisting: () => VerdictModule.forRootAsync({ imports, useExisting: 'options', participant }),
    'operations in the options': () =>
      VerdictModule.forRootAsync({
        useFactory: () => ({ name: 'stock', database: memoryResource(), callers: [], operations: { count: () => 2 } }),
      }),
    'a participant that injects a provider of imports': () =>
      VerdictModule.forRootAsync({
        imports,
        useFactory: () => ({ name: 'stock' }),
        participant: { inject: [Config, Shelf], useFactory: (_, shelf) => defineStock(shelf) },
      }),
  }),
)('forRootAsync connects the client and serves the participant with %s', async (_, register) => {
  await using app = await startApplication<Services>({ imports: [register()], providers: [Shelf] })
  const { value, receipt } = await app.verdict.transaction((tx) => tx.on('stock').count())
  expect([receipt.id, value]).toEqual([expect.stringContaining('_stock_'), 2])
})

test('migrate runs before the first call, and its error fails the start', async () => {
  const shelf = new Shelf()
  const migrate = vi.fn(() => void Object.assign(shelf, { mugs: 7 })).mockRejectedValueOnce(new Error('No such table.'))
  const start = () =>
    startApplication<Services>({
      imports: [
        VerdictModule.forRootAsync({
          useFactory: () => ({ name: 'stock', migrate }),
          participant: { useFactory: () => defineStock(shelf) },
        }),
      ],
    })
  await expect(start()).rejects.toThrow('No such table.')
  await using app = await start()
  expect((await app.verdict.transaction((tx) => tx.on('stock').count())).value).toBe(7)
})

const name = 'stock'

test.each<readonly [string, object]>([
  ['exactly one of useFactory', {}],
  ['exactly one of useFactory', { useClass: Options, useExisting: 'options' }],
  ['was given servers beside its factory', { servers: 'localhost', useClass: Options }],
  ['belongs in participant', { useFactory: () => memoryResource() }],
  ['belongs in participant', { useFactory: () => defineStock(new Shelf()) }],
  ['name is missing', { useFactory: () => ({}) }],
  ['has no useFactory', { useClass: Options, participant: memoryResource() }],
  ['migrate, which requires database', { useFactory: () => ({ name, migrate: () => undefined }) }],
])('a mistake in the arguments of forRootAsync fails the start with "%s"', async (message, options) => {
  const start = async () => startApplication({ imports: [VerdictModule.forRootAsync(options)] })
  await expect(start()).rejects.toThrow(message)
})

test.each(
  Object.entries({
    forRoot: () => VerdictModule.forRoot({ name, owner: name } as never),
    forRootAsync: () => VerdictModule.forRootAsync({ owner: name, ...participant } as never),
    'the result of the factory': () =>
      VerdictModule.forRootAsync({ useFactory: () => ({ name, owner: name }) as never }),
  }),
)('an unknown option in %s fails the start with a message that names it', async (_, register) => {
  const start = async () => startApplication({ imports: [register()] })
  await expect(start()).rejects.toThrow(/\bowner\b/)
})

test('options that depend on a request-scoped provider fail the start', async () => {
  class TenantModule {}
  const tenant = { provide: 'tenant', scope: Scope.REQUEST, useFactory: () => ({}) }
  Module({ providers: [tenant], exports: ['tenant'] })(TenantModule)
  const module = VerdictModule.forRootAsync({
    imports: [TenantModule],
    inject: ['tenant'],
    useFactory: () => ({ name }),
  })
  await expect(startApplication({ imports: [module] })).rejects.toThrow('depend on a request-scoped provider')
})

test('the compiler checks both factories against what is injected', () => {
  // @ts-expect-error the factory takes a Config
  VerdictModule.forRootAsync({ inject: [Shelf], useFactory: (config: Config) => ({ name: config.name }) })
  // @ts-expect-error the factory takes a Shelf
  VerdictModule.forRootAsync({ useClass: Options, participant: { inject: [Config], useFactory: defineStock } })
})
