// The methods of ts-rest and oRPC return the real handler, which their interceptors then run.
import 'reflect-metadata'
import { type CallHandler, Controller, type ExecutionContext, Post, type Type, UseInterceptors } from '@nestjs/common'
import { APP_INTERCEPTOR } from '@nestjs/core'
import { oc } from '@orpc/contract'
import { Implement } from '@orpc/nest'
import { openapi } from '@orpc/openapi'
import { implement, ORPCError } from '@orpc/server'
import { initContract, TsRestResponseError } from '@ts-rest/core'
import { TsRestException, TsRestHandler } from '@ts-rest/nest'
import type { Verdict } from '@verdict/client'
import { from, lastValueFrom, mergeMap } from 'rxjs'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { getVerdictToken, UseTransaction } from '../src/index.ts'
import { idempotency, Shop } from './shop.ts'

let shop: Shop
const afterPayment = vi.fn<() => void>()
beforeEach(() => {
  shop = new Shop()
  afterPayment.mockReset()
  onTestFinished(() => shop.stop())
})

async function pay(): Promise<{ id: number }> {
  const id = await shop.pay()
  afterPayment()
  return { id }
}

function declineWith(error: Error): void {
  afterPayment.mockImplementationOnce(() => {
    throw error
  })
}

/** Returns a controller whose method `pay` has these decorators, as they would stand from top to bottom. */
function controllerWith(value: unknown, decorators: object[], ofClass: ClassDecorator[] = []): Type {
  class Payments {
    pay(): unknown {
      return value
    }
  }
  const { prototype } = Payments
  Reflect.decorate(decorators as MethodDecorator[], prototype, 'pay', Object.getOwnPropertyDescriptor(prototype, 'pay'))
  return Reflect.decorate([Controller(), ...ofClass], Payments) as Type
}

const contract = initContract()
const responses = { 201: contract.type<{ id: number }>(), 409: contract.type<object>() }
const route = contract.mutation({ method: 'POST', path: '/pay', body: contract.type<object>(), responses })
const handler = async () => ({ status: 201, body: await pay() })
const procedure = oc.meta(openapi({ method: 'POST', path: '/pay', successStatus: 201 }))

describe.each([
  {
    library: 'ts-rest',
    code: handler,
    runner: () => TsRestHandler(route),
    routerRunner: () => TsRestHandler(contract.router({ pay: route })),
    decline: new TsRestException(route, { status: 409, body: {} }),
  },
  {
    library: 'oRPC',
    code: implement(procedure).handler(pay),
    runner: () => Implement(procedure),
    routerRunner: () => Implement({ pay: procedure }),
    decline: new ORPCError('CONFLICT'),
  },
])('with $library', ({ code, runner, routerRunner, decline }) => {
  async function expectTransaction(): Promise<void> {
    for (const [error, status] of [
      [new Error('Failed.'), 500],
      [decline, 409],
    ] as const) {
      declineWith(error)
      expect([(await shop.send('/pay', { key: 'declined' })).status, shop.paid()]).toEqual([status, 0])
    }
    const paid = { status: 201, body: { id: 10 } }
    expect([await shop.sendTwice('/pay'), shop.paid()]).toMatchObject([[paid, paid], 10])
  }

  test.each(['Express', 'Fastify'] as const)('the lower decorator covers the returned code on %s', async (platform) => {
    await shop.start({ controllers: [controllerWith(code, [runner(), UseTransaction({ idempotency })])] }, platform)
    await expectTransaction()
  })

  test('the upper decorator is refused before the code runs, with a key and without', async () => {
    const use = UseTransaction({ idempotency: { ...idempotency, required: false } })
    await shop.start({ controllers: [controllerWith(code, [use, runner()])] })
    const replies = [await shop.send('/pay'), ...(await shop.sendTwice('/pay'))]
    expect(replies.map(({ status }) => status)).toEqual([500, 500, 500])
    const advice = expect.stringMatching(/Payments.pay returned code .* Write @UseTransaction below/)
    expect([shop.errors, shop.paid()]).toEqual([[advice, advice, advice], 0])
  })

  test('the upper decorator works in a surrounding transaction, which covers the code', async () => {
    const intercept = (_: unknown, next: CallHandler): unknown =>
      from(shop.app.get<Verdict>(getVerdictToken()).join(() => lastValueFrom(next.handle())))
    const providers = [{ provide: APP_INTERCEPTOR, useValue: { intercept } }]
    await shop.start({ controllers: [controllerWith(code, [UseTransaction(), runner()])], providers })
    expect([(await shop.send('/pay')).status, shop.paid()]).toEqual([201, 10])
  })

  test('a method that returns a router fails the start, with the advice to decorate its class', async () => {
    const controllers = [controllerWith({ pay: code }, [routerRunner(), UseTransaction()])]
    await expect(shop.start({ controllers })).rejects.toThrow(/Payments.pay is neither .* decorate its class/)
  })

  test('the decorator of a class covers a router', async () => {
    const ofClass = [UseTransaction({ idempotency })]
    await shop.start({ controllers: [controllerWith({ pay: code }, [routerRunner()], ofClass)] })
    await expectTransaction()
  })
})

test('a TsRestResponseError commits, because ts-rest turns it into a returned status', async () => {
  await shop.start({ controllers: [controllerWith(handler, [TsRestHandler(route), UseTransaction()])] })
  declineWith(new TsRestResponseError(route, { status: 409, body: {} }))
  expect([(await shop.send('/pay')).status, shop.paid()]).toEqual([409, 10])
})

/** Catches the error of the handler, and sends the response itself. */
class Responder {
  intercept(context: ExecutionContext, next: CallHandler): unknown {
    const response = context.switchToHttp().getResponse()
    const respond = async (code: () => Promise<unknown>): Promise<void> => {
      const status = await code().then(
        () => 201,
        () => 409,
      )
      await response.status(status).send()
    }
    return next.handle().pipe(mergeMap(respond))
  }
}

/** The interceptor of oRPC 1 has this name, and behaves in this way. */
class ImplementInterceptor extends Responder {}

test.each(['Express', 'Fastify'] as const)('an error that oRPC 1 has sent aborts on %s', async (platform) => {
  const decorators = [Post('pay'), UseInterceptors(ImplementInterceptor), UseTransaction()]
  await shop.start({ controllers: [controllerWith(pay, decorators)] }, platform)
  declineWith(new ORPCError('CONFLICT'))
  expect((await shop.send('/pay')).status).toBe(409)
  await expect.poll(() => shop.errors.join()).toContain('upgrade to oRPC 2')
  expect(shop.paid()).toBe(0)
})

test("an error that the application's own code has sent commits, like a returned status", async () => {
  await shop.start({ controllers: [controllerWith(pay, [Post('pay'), UseInterceptors(Responder), UseTransaction()])] })
  declineWith(new Error('Declined.'))
  expect((await shop.send('/pay')).status).toBe(409)
  await expect.poll(() => shop.paid()).toBe(10)
})

test('a value that only holds a function is no code', async () => {
  await shop.start({ controllers: [controllerWith({ id: 1, cancel: pay }, [Post('pay'), UseTransaction()])] })
  expect(await shop.send('/pay')).toMatchObject({ status: 201, body: { id: 1 } })
})

test('a stored procedure is not replayed, because it had not run when its key was stored', async () => {
  const decorators = [Implement(procedure), UseTransaction({ idempotency })]
  await shop.start({ controllers: [controllerWith(implement(procedure).handler(pay), decorators)] })
  vi.spyOn(shop.app.get<Verdict>(getVerdictToken()), 'join').mockResolvedValue({ value: { '~orpc': {} } })
  expect((await shop.send('/pay', { key: 'old' })).status).toBe(500)
  expect(shop.errors.join()).toContain('was stored before its procedure ran')
})
