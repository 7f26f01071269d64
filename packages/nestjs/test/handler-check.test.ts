// Each use of `@UseTransaction` that cannot work must fail the start, and its correct neighbours must run.
import 'reflect-metadata'
import {
  Controller,
  Get,
  Injectable,
  Module,
  type ModuleMetadata,
  Next,
  Post,
  Res,
  Scope,
  Sse,
  type Type,
} from '@nestjs/common'
import { ResolveField, Resolver, Subscription } from '@nestjs/graphql'
import { Test } from '@nestjs/testing'
import { inTransaction } from '@verdict/client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { UseTransaction } from '../src/index.ts'
import { idempotency, Shop } from './shop.ts'

async function start(metadata: ModuleMetadata): Promise<Shop> {
  const shop = new Shop()
  onTestFinished(() => shop.stop())
  await shop.start(metadata)
  return shop
}

/** Replaces the method, and loses its metadata. */
const Timed: MethodDecorator = (_, __, descriptor: PropertyDescriptor) => {
  const { value } = descriptor
  descriptor.value = (): unknown => value()
}

/** Returns a class whose method `pay` has these decorators, as they would stand from top to bottom. */
function classWith(decorators: MethodDecorator[], ofClass: ClassDecorator[] = [Controller()]): Type {
  class Payments {
    pay(): boolean[] {
      return [inTransaction()]
    }
  }
  const { prototype } = Payments
  const method = Reflect.decorate(decorators, prototype, 'pay', Object.getOwnPropertyDescriptor(prototype, 'pay'))
  Object.defineProperty(prototype, 'pay', method)
  return Reflect.decorate(ofClass, Payments) as Type
}

const parameter =
  (decorate: ParameterDecorator): MethodDecorator =>
  (prototype, name) =>
    decorate(prototype, name, 0)

const subclassOf = (Base: Type, ...decorators: ClassDecorator[]): Type =>
  Reflect.decorate([Controller(), ...decorators], class Subclass extends Base {}) as Type

@Controller()
class WithGenerator {
  @Post()
  @UseTransaction()
  async *pay() {
    yield 1
  }
}

const use = UseTransaction()
const isNoHandler = 'Payments.pay is neither a route nor a mutation. Call verdict.join'

test.each<[string, () => Type, string]>([
  ['a helper method', () => classWith([use]), isNoHandler],
  ['@Res()', () => classWith([Post(), use, parameter(Res())]), 'would respond before the commit'],
  ['@Next()', () => classWith([Post(), use, parameter(Next())]), 'would respond before the commit'],
  ['an inherited @Res()', () => subclassOf(classWith([Post(), parameter(Res())]), use), 'Subclass.pay has @Res()'],
  ['@Sse()', () => classWith([Sse(), use]), 'streams its response'],
  ['a generator', () => WithGenerator, 'streams its response'],
  ['a decorator that drops it', () => classWith([Post(), Timed, use]), 'was replaced'],
  ['a misspelled name', () => subclassOf(classWith([Post()]), UseTransaction({ only: ['pai'] })), 'does not exist'],
  ['a class that only reads', () => subclassOf(classWith([Get()]), use), 'no route that writes'],
])('the start fails for a controller with %s', async (_, define, message) => {
  await expect(start({ controllers: [define()] })).rejects.toThrow(message)
})

test.each<[string, () => Type]>([
  ['a method', () => classWith([use], [Injectable()])],
  ['a request-scoped method', () => classWith([use], [Injectable({ scope: Scope.REQUEST })])],
  ['@ResolveField', () => classWith([ResolveField(() => String), use], [Resolver(() => String)])],
  ['@Subscription', () => classWith([Subscription(() => String), use], [Resolver()])],
])('the start fails for a provider with %s', async (_, define) => {
  await expect(start({ providers: [define()] })).rejects.toThrow(isNoHandler)
})

test('a controller that only reads may inherit the decorator, but a provider without handlers may not', async () => {
  const shop = await start({ controllers: [subclassOf(classWith([Get()], [use]))] })
  expect((await shop.send('/', { method: 'GET' })).body).toEqual([false])
  await shop.stop()
  const providers = [class Service extends classWith([], [use]) {}]
  await expect(start({ providers })).rejects.toThrow('Service has no mutation')
})

test('the option only finds a method that another decorator has replaced', async () => {
  const withKey = UseTransaction({ only: ['pay'], idempotency })
  const shop = await start({ controllers: [classWith([Post(), Timed], [Controller(), withKey, use])] })
  const [, repeat] = await shop.sendTwice('/')
  expect(repeat.headers).toHaveProperty('idempotent-replayed')
})

test('the start fails for a provider from a factory', async () => {
  const Payments = classWith([use], [])
  const providers = [{ provide: 'payments', useFactory: () => new Payments() }]
  await expect(start({ providers })).rejects.toThrow(isNoHandler)
})

test('the start fails if the decorator is applied while Nest constructs the modules', async () => {
  const Theirs = classWith([Post()])
  @Module({})
  class Plugin {
    constructor() {
      use(Theirs)
    }
  }
  await expect(start({ imports: [Plugin], controllers: [Theirs] })).rejects.toThrow('before NestFactory.create')
})

test('the decorator is refused for a class of a running application, but not for the next application', async () => {
  const Theirs = classWith([Post()])
  const shop = await start({ controllers: [Theirs] })
  expect(() => use(Theirs)).toThrow('too late')
  await shop.stop()
  use(Theirs)
  expect((await (await start({ controllers: [Theirs] })).send('/')).body).toEqual([true])
})

test.each(['__sse__', '__routeArguments__', '__responsePassthrough__', '__interceptors__', 'method'])(
  'the start fails if Nest no longer uses the key %s',
  async (key) => {
    const controllers = [classWith([Post(), use])]
    const { defineMetadata } = Reflect
    using _renamed = vi
      .spyOn(Reflect, 'defineMetadata')
      .mockImplementation((name, ...others) => defineMetadata(name === key ? 'renamed' : name, ...others))
    await expect(start({ controllers })).rejects.toThrow(`has changed internals that Verdict relies on (${key})`)
  },
)

test.each<[string, () => Type]>([
  ['above a decorator that replaces the method', () => classWith([Post(), use, Timed])],
  ['on a class whose method is replaced', () => classWith([Post(), Timed], [Controller(), use])],
  ['on an inherited method', () => subclassOf(classWith([Post(), use]))],
  ['on a class and on its subclass', () => subclassOf(classWith([Post()], [use]), use)],
  ['with passthrough', () => classWith([Post(), use, parameter(Res({ passthrough: true }))])],
])('the decorator works %s', async (_, define) => {
  const shop = await start({ controllers: [define()] })
  expect((await shop.send('/')).body).toEqual([true])
})

test.each<[object, string]>([
  [{ idempotencyKey: 'a' }, 'idempotencyKey'],
  [{ idempotency: {} }, 'needs a scope'],
  [{ idempotency: true }, 'idempotency'],
  [{ idempotency: { scope: String, required: 'false' } }, 'true or false'],
  [{ retry: true }, 'retry'],
  [{ about: 'order' }, 'about must be a function'],
  [{ isolationLevel: 'high' }, 'isolationLevel'],
  [{ only: [] }, 'must list'],
  [{ only: 'pay' }, 'must list'],
])('the options %j are refused', (options, message) => {
  expect(() => UseTransaction(options)).toThrow(message)
})

test('a method cannot be static or have the option only', () => {
  expect(() => classWith([UseTransaction({ only: ['pay'] })])).toThrow('no option only')
  expect(() => use(classWith([]), 'pay', { value: String })).toThrow('not static')
})

test('a unit test needs no mock, but a request without VerdictModule does not run', async () => {
  const Payments = classWith([Post(), use])
  const module = await Test.createTestingModule({ controllers: [Payments] }).compile()
  expect(module.get(Payments).pay()).toEqual([false])
  const app = module.createNestApplication({ logger: false })
  onTestFinished(() => app.close())
  await app.listen(0, '127.0.0.1')
  expect((await fetch(await app.getUrl(), { method: 'POST' })).status).toBe(500)
})
