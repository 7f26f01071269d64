import 'reflect-metadata'
import {
  Body,
  type CallHandler,
  ConflictException,
  Controller,
  type ExecutionContext,
  Get,
  Header,
  HttpCode,
  Inject,
  ParseIntPipe,
  Post,
  Redirect,
  RequestTimeoutException,
  Res,
  Scope,
  StreamableFile,
  UseInterceptors,
} from '@nestjs/common'
import { APP_INTERCEPTOR, REQUEST } from '@nestjs/core'
import { connect, inTransaction, type Verdict } from '@verdict/client'
import { joinHttp } from '@verdict/http'
import { refuse } from '@verdict/participant'
import { defer, from, lastValueFrom, map, mergeWith, Subject } from 'rxjs'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { getVerdictToken, UseTransaction } from '../src/index.ts'
import { idempotency, type Reply, Shop } from './shop.ts'

interface Response {
  status(code: number): unknown
  header(name: string, value: string): unknown
  removeHeader(name: string): unknown
  send(body: unknown): unknown
}

let shop: Shop
/** Runs in a handler, after its payment. */
const afterPayment = vi.fn<(response: Response) => unknown>()
/** An error here ends the request, as the timeout of an interceptor does. */
let timeouts: Subject<never>

class Page {
  readonly items: number[]

  constructor(items: number[]) {
    this.items = items
  }
}

/** A global interceptor, which needs the class of a value. */
const envelope = {
  intercept(context: ExecutionContext, next: CallHandler): unknown {
    const request = context.getArgByIndex(0)
    context.getArgByIndex(1).header('x-outside', `${!inTransaction()}`)
    if (request.headers['x-impatient']) return next.handle().pipe(mergeWith(timeouts))
    if (request.headers['x-joined'])
      return from(shop.app.get<Verdict>(getVerdictToken()).join(() => lastValueFrom(next.handle())))
    return next.handle().pipe(map((value) => (value instanceof Page ? { data: value.items } : value)))
  },
}

async function pay(response: Response, cents?: number): Promise<unknown> {
  const id = await shop.pay(cents)
  return (await afterPayment(response)) ?? { id }
}

@Controller()
class Payments {
  @Post('payments')
  @UseTransaction({ idempotency, retry: 'retryable' })
  pay(@Body('cents', new ParseIntPipe({ optional: true })) cents: number, @Res({ passthrough: true }) res: Response) {
    return pay(res, cents)
  }

  @Post('keyless')
  @UseTransaction()
  keyless(@Res({ passthrough: true }) response: Response) {
    return pay(response)
  }

  @UseTransaction({ idempotency: { ...idempotency, required: false } })
  @Post('optional')
  @HttpCode(202)
  @Header('x-fixed', 'yes')
  optional() {
    return defer(() => shop.pay())
  }

  @Post('redirect')
  @Redirect()
  @UseTransaction({ idempotency })
  async redirect() {
    return { url: `/payments/${await shop.pay()}`, statusCode: 303 }
  }

  @Post('scopes/:kind')
  @UseTransaction({
    idempotency: {
      scope: async ({ params, user }) =>
        ({ object: user, empty: '', none: [], part: ['shop', user.sub], list: ['shop', user.id] })[
          String(params['kind'])
        ],
    },
  })
  scoped() {
    return shop.pay()
  }

  @Post('labelled')
  @UseTransaction({ idempotency, about: ({ body, user }) => (body?.['isOfUser'] ? user.id : body?.['label']) })
  labelled() {
    return shop.pay()
  }

  @Post('plain')
  plain() {
    return [inTransaction()]
  }
}

class Base {
  @Post('inherited')
  inherited() {
    return [inTransaction()]
  }
}

@UseTransaction({ idempotency })
@Controller({ path: 'class', scope: Scope.REQUEST })
class WholeClass extends Base {
  @Inject(REQUEST) readonly request!: object

  @Get('read')
  read(@Res() response: Response) {
    response.send([inTransaction()])
  }

  @Post('merged')
  @UseTransaction({ budgetMs: 30_000 })
  merged() {
    return shop.pay()
  }

  @Post('keyless')
  @UseTransaction({ idempotency: undefined })
  keyless() {
    return [inTransaction()]
  }
}

@Controller('theirs')
class Theirs {
  @Post('pay')
  @UseInterceptors({ intercept: (_: unknown, next: CallHandler) => shop.pay().then(() => next.handle()) })
  pay() {}

  @Post('login')
  logIn() {
    return [inTransaction()]
  }
}
UseTransaction({ only: ['pay'], idempotency })(Theirs)

function asReplay(first: Reply): Reply {
  expect(first.headers).not.toHaveProperty('idempotent-replayed')
  return { ...first, headers: { ...first.headers, 'idempotent-replayed': 'true' } }
}

const newKey = (): string => crypto.randomUUID()

describe.each(['Express', 'Fastify'] as const)('on %s', (platform) => {
  beforeAll(() => {
    shop = new Shop()
    const providers = [{ provide: APP_INTERCEPTOR, useValue: envelope }]
    return shop.start({ controllers: [Payments, WholeClass, Theirs], providers }, platform)
  })
  beforeEach(() => {
    afterPayment.mockReset()
    timeouts = new Subject()
    shop.errors.length = 0
    shop.paid()
  })
  afterAll(() => shop.stop())

  test('both services have committed when the response arrives, and global interceptors run outside', async () => {
    expect(await shop.send('/keyless')).toMatchObject({ status: 201, headers: { 'x-outside': 'true' } })
    expect(shop.paid()).toBe(10)
    expect((await shop.send('/plain')).body).toEqual([false])
  })

  test('an exception keeps its response, aborts the transaction and leaves the key free', async () => {
    afterPayment.mockRejectedValueOnce(new ConflictException({ own: 'field' }))
    const [first, repeat] = await shop.sendTwice('/payments')
    expect(first).toMatchObject({ status: 409, body: { own: 'field' } })
    expect([repeat.status, shop.paid()]).toEqual([201, 10])
  })

  test('a validation error leaves the key free', async () => {
    const key = newKey()
    expect((await shop.send('/payments', { key, body: { cents: 'much' } })).status).toBe(400)
    expect((await shop.send('/payments', { key, body: { cents: 3 } })).status).toBe(201)
    expect(shop.paid()).toBe(3)
  })

  test('a double click pays once', async () => {
    const key = newKey()
    const [one, other] = await Promise.all([1, 2].map(() => shop.send('/payments', { key })))
    expect(other).toMatchObject({ status: 201, body: one?.body })
    expect(shop.paid()).toBe(10)
  })

  test('a repeat gets the first status, headers and value, but no cookie', async () => {
    afterPayment.mockImplementation((response) => {
      response.status(402)
      response.header('location', '/payments/1')
      response.header('set-cookie', 'session=secret')
      response.removeHeader('x-outside')
    })
    const [{ headers: all, ...first }, repeat] = await shop.sendTwice('/payments')
    const { 'set-cookie': cookie, ...headers } = all
    expect([first.status, headers['location'], cookie]).toEqual([402, '/payments/1', 'session=secret'])
    expect(repeat).toEqual(asReplay({ ...first, headers }))
    expect(shop.paid()).toBe(10)
  })

  test.each([
    ['/optional', 202],
    ['/redirect', 303],
    ['/scopes/list', 201],
    ['/class/merged', 201],
  ])('a repeat of %s gets the same response', async (path, status) => {
    const [first, repeat] = await shop.sendTwice(path)
    expect(repeat).toEqual(asReplay(first))
    expect([first.status, shop.paid()]).toEqual([status, 10])
  })

  test('a repeat has the class that a global interceptor tests for', async () => {
    afterPayment.mockReturnValue(new Page([1]))
    const replies = await shop.sendTwice('/payments')
    expect(replies.map(({ body }) => body)).toEqual([{ data: [1] }, { data: [1] }])
  })

  test.each<[string, object, string | undefined]>([
    ['a text', { label: 'order 4711' }, 'order 4711'],
    ['what a guard has set', { isOfUser: true }, 'anna'],
    ['a number', { label: 4711 }, '4711'],
    ['a long text', { label: `${'x'.repeat(63)}📪!` }, `${'x'.repeat(63)}\uFFFD`],
    ['an empty text', { label: '' }, undefined],
    ['nothing', {}, undefined],
    ['an object', { label: { toString: 1 } }, undefined],
  ])('a payment commits if about returns %s', async (_, body, about) => {
    using join = vi.spyOn(shop.app.get<Verdict>(getVerdictToken()), 'join')
    const { status } = await shop.send('/labelled', { key: newKey(), body })
    expect([status, shop.paid(), join.mock.calls[0]?.[1]?.about]).toEqual([201, 10, about])
  })

  test('a request without a body can have a key', async () => {
    const [first, repeat] = await shop.sendTwice('/optional', { body: new Uint8Array() })
    expect([first.status, repeat]).toEqual([202, asReplay(first)])
  })

  test("another user's equal key is another payment, and the guards run for a repeat", async () => {
    const key = newKey()
    const send = (user: string) => shop.send('/payments', { key, headers: { 'x-user': user } })
    expect((await send('anna')).body).not.toEqual((await send('ben')).body)
    expect((await send('revoked')).status).toBe(401)
    expect(shop.paid()).toBe(20)
  })

  test('a key gets 422 with another body, query or route', async () => {
    const key = newKey()
    await shop.send('/payments', { key })
    for (const [path, body] of Object.entries({ '/payments': { cents: 1 }, '/payments?a=1': {}, '/optional': {} }))
      expect(await shop.send(path, { key, body })).toMatchObject({ body: { code: 'idempotency-key-reused' } })
    expect(shop.paid()).toBe(10)
  })

  test('a missing, empty or long key gets 400', async () => {
    for (const sending of [{}, { key: '' }, { key: 'k'.repeat(256) }])
      expect(await shop.send('/payments', sending)).toMatchObject({
        status: 400,
        body: { code: 'bad-idempotency-key' },
      })
    expect(shop.paid()).toBe(0)
  })

  test('each request without a key runs if none is required', async () => {
    for (const _ of [1, 2]) await shop.send('/optional')
    expect(shop.paid()).toBe(20)
  })

  test.each(['missing', 'object', 'empty', 'none', 'part'])('a scope without an id is refused: %s', async (kind) => {
    expect((await shop.send(`/scopes/${kind}`, { key: newKey() })).status).toBe(500)
    expect(shop.errors.join()).toContain('scope of Payments.scoped returned no id')
    expect(shop.paid()).toBe(0)
  })

  test('a key gets 415 with a body that the fingerprint would miss', async () => {
    const xml = { body: Buffer.from('<pay/>'), headers: { 'content-type': 'application/xml' } }
    for (const sending of [xml, { body: new FormData() }])
      expect((await shop.send('/optional', { key: newKey(), ...sending })).status).toBe(415)
    expect(shop.paid()).toBe(0)
  })

  test('a file is sent without a key, and aborts the transaction with one', async () => {
    afterPayment.mockImplementation(() => new StreamableFile(Buffer.from('receipt')))
    expect((await shop.send('/payments', { key: newKey() })).status).toBe(500)
    expect([shop.errors.join(), shop.paid()]).toEqual([expect.stringContaining('Return a link'), 0])
    expect([(await shop.send('/keyless')).body, shop.paid()]).toEqual(['receipt', 10])
  })

  test('a value with cycles, which cannot be sent, aborts a transaction with a key', async () => {
    const all = Array.from({ length: 20 }, () => ({ others: [{}] }))
    for (const one of all) one.others = [...all]
    afterPayment.mockReturnValue(all)
    expect((await shop.send('/payments', { key: newKey() })).status).toBe(500)
    expect([shop.errors.join(), shop.paid()]).toEqual([expect.stringContaining('contains itself'), 0])
  })

  test('instances may refer to each other, if an interceptor hides that', async () => {
    const page = new Page([1, 2])
    afterPayment.mockReturnValue(Object.assign(page, { next: { previous: page } }))
    const key = newKey()
    const bodies = [(await shop.send('/payments', { key })).body, (await shop.send('/payments', { key })).body]
    expect([bodies, shop.paid()]).toEqual([[{ data: [1, 2] }, { data: [1, 2] }], 10])
  })

  test('the status of a timeout is not stored for a repeat', async () => {
    const key = newKey()
    afterPayment.mockImplementationOnce(async () => {
      timeouts.error(new RequestTimeoutException())
      await timedOut
    })
    const timedOut = shop.send('/payments', { key, headers: { 'x-impatient': 'yes' } })
    expect((await timedOut).status).toBe(408)
    expect([(await shop.send('/payments', { key })).status, shop.paid()]).toEqual([201, 10])
  })

  test('a retry does not inherit the status or the headers of the aborted attempt', async () => {
    shop.beforeDebit.mockReturnValueOnce().mockImplementationOnce(() => {
      throw refuse('busy', 'Busy.', { retryable: true })
    })
    afterPayment.mockImplementationOnce((response) => {
      response.status(402)
      response.header('x-declined', 'yes')
      return shop.pay()
    })
    const { status, headers } = await shop.send('/payments', { key: newKey() })
    expect([status, headers['x-declined'], headers['x-outside'], shop.paid()]).toEqual([201, undefined, 'true', 10])
  })

  test("a route joins its caller's transaction without a key, and refuses a key there", async () => {
    await using checkout = await connect({ owner: 'checkout' })
    const url = await shop.app.getUrl()
    joinHttp({ orders: url })
    const post = (headers = {}) => fetch(`${url}/optional`, { method: 'POST', headers })
    const abort = checkout.transaction(() => post().then(() => Promise.reject(new Error('Undo.'))))
    await expect(abort).rejects.toThrow('Undo.')
    const withKey = checkout.transaction(() => post({ 'idempotency-key': newKey() }))
    await expect(withKey).rejects.toMatchObject({ reason: { code: 'http-400' } })
    expect(shop.paid()).toBe(0)
    await checkout.transaction(() => fetch(`${url}/class/merged`, { method: 'POST' }), { wait: 'applied' })
    expect(shop.paid()).toBe(10)
  })

  test('a required key is not dropped in the transaction of another interceptor', async () => {
    expect((await shop.send('/payments', { headers: { 'x-joined': 'yes' } })).status).toBe(500)
    expect([shop.errors.join(), shop.paid()]).toEqual([expect.stringContaining('Exclude this handler'), 0])
    expect([(await shop.send('/keyless', { headers: { 'x-joined': 'yes' } })).status, shop.paid()]).toEqual([201, 10])
  })

  test('a class covers its writing routes, and a method can remove its options', async () => {
    expect((await shop.send('/class/read', { method: 'GET' })).body).toEqual([false])
    expect((await shop.send('/class/inherited', { key: newKey() })).body).toEqual([true])
    expect((await shop.send('/class/keyless')).body).toEqual([true])
  })

  test("the option only covers a framework's handler with its interceptors, and no other", async () => {
    await shop.sendTwice('/theirs/pay')
    expect([shop.paid(), (await shop.send('/theirs/login')).body]).toEqual([10, [false]])
  })
})
