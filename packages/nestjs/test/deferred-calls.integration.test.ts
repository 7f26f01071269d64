import 'reflect-metadata'
import { HttpModule, HttpService } from '@nestjs/axios'
import { Controller, HttpException, Inject, Injectable, Module, Param, Post, type Type } from '@nestjs/common'
import { ModuleRef, NestFactory } from '@nestjs/core'
import type { Contract, Verdict } from '@verdict/client'
import '@verdict/http'
import { type CallContext, currentSession, type DeferredCallContext, refuse } from '@verdict/participant'
import { type InProcess, memoryResource, startInProcess } from '@verdict/testing'
import { firstValueFrom } from 'rxjs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { getVerdictToken, InjectVerdict, VerdictModule } from '../src/index.ts'

type Services = {
  ledger: Contract<{ book(name: string): number }>
  market: Contract<Record<'byHttp' | 'byCall' | 'byJoin' | 'declined' | 'undo', (name: string) => void>>
}
type Context = DeferredCallContext & CallContext

const [ledger, market] = [memoryResource(), memoryResource()]
const book = (name: string): Promise<number> => currentSession(ledger).table.add(name, 1)
let ledgerUrl: string
let client: Verdict<Services>
let verdict: InProcess

@Controller()
class LedgerController {
  @Post('entries/:name')
  async create(@Param('name') name: string): Promise<void> {
    await book(name)
    if (name === 'declined') throw new HttpException('No funds.', 402)
  }
}

@Injectable()
class Payouts {
  @Inject(HttpService) readonly http!: HttpService

  byHttp(name: string, context: Context): Promise<void> {
    return this.#failFirst(name, context, () => this.#post(name))
  }

  byCall(name: string, context: Context): Promise<void> {
    return this.#failFirst(name, context, () => context.on<Services['ledger']>('ledger').book(name))
  }

  byJoin(name: string, context: Context): Promise<void> {
    return this.#failFirst(name, context, () => client.join((tx) => tx.on('ledger').book(name)))
  }

  async declined(name: string): Promise<void> {
    await currentSession(market).table.add(name, 1)
    await this.#post(name).catch((error) => {
      throw error.status === 402 ? refuse('no-funds') : error
    })
  }

  undo(name: string, context: Context): Promise<void> {
    return this.byHttp(`${name}-${context.refusal?.code}`, context)
  }

  #post(name: string): Promise<unknown> {
    return firstValueFrom(this.http.post(`${ledgerUrl}/entries/${name}`, {}, { proxy: false }))
  }

  async #failFirst(name: string, { attempt }: Context, call: () => Promise<unknown>): Promise<void> {
    await currentSession(market).table.add(name, 1)
    await call()
    if (attempt === 1) throw new Error('The first attempt fails.')
  }
}

@Module({ imports: [HttpModule], providers: [Payouts], exports: [Payouts] })
class PayoutsModule {}

const end = new AsyncDisposableStack()
afterAll(() => end.disposeAsync())

async function listen(imported: object, controllers: Type[] = []) {
  class App {}
  Module({ imports: [imported as Type], controllers })(App)
  const app = end.adopt(await NestFactory.create(App, { logger: false, abortOnError: false }), (one) => one.close())
  await app.listen(0, '127.0.0.1')
  return app
}

beforeAll(async () => {
  verdict = end.use(await startInProcess())
  const ofLedger = { database: ledger, routes: ['POST /entries/:name'], operations: { book }, callers: ['market'] }
  ledgerUrl = await (await listen(VerdictModule.forRoot({ name: 'ledger', ...ofLedger }), [LedgerController])).getUrl()
  const ofMarket = VerdictModule.forRootAsync({
    imports: [PayoutsModule],
    inject: [Payouts],
    useFactory: (payouts: Payouts) => ({
      name: 'market',
      database: market,
      calls: { ledger: ledgerUrl },
      callers: [],
      operations: {
        byHttp: payouts.byHttp.bind(payouts),
        byCall: payouts.byCall.bind(payouts),
        byJoin: payouts.byJoin.bind(payouts),
        declined: payouts.declined.bind(payouts),
        undo: payouts.undo.bind(payouts),
      },
    }),
  })
  client = (await listen(ofMarket)).get(getVerdictToken())
})

/** Also runs the second attempts. */
async function runCalls(): Promise<void> {
  await verdict.idle({ upTo: new Date(Date.now() + 60_000) })
}

test.each(['byHttp', 'byCall', 'byJoin'] as const)(
  'a deferred method of a provider writes once in both services, although its first attempt fails: %s',
  async (method) => {
    await client.transaction((tx) => tx.after('market')[method](method))
    await runCalls()
    expect([market.value(method), ledger.value(method)]).toEqual([1, 1])
  },
)

test('a provider turns an error of HttpService into a refusal, and the compensation commits once', async () => {
  const otherwise = client.call('market').undo('declined')
  await client.transaction((tx) => tx.after('market', { otherwise }).declined('declined'))
  await runCalls()
  const values = ['declined', 'declined-no-funds'].flatMap((name) => [market.value(name), ledger.value(name)])
  expect(values).toEqual([undefined, undefined, 1, 1])
})

@Injectable()
class Refunds {
  readonly undone: number[] = []
  @InjectVerdict() readonly verdict!: Verdict<{ refunds: Contract<Record<'send' | 'undo', (id: number) => void>> }>

  async begin(id: number): Promise<void> {
    const otherwise = this.verdict.call('refunds').undo(id)
    await this.verdict.join((tx) => tx.after('refunds', { otherwise }).send(id))
  }

  send(_id: number): void {
    throw refuse('declined')
  }

  undo(id: number): void {
    this.undone.push(id)
  }
}

test('a provider that the options get late can inject the client, defer a call and compensate it', async () => {
  const ofRefunds = VerdictModule.forRootAsync({
    inject: [ModuleRef],
    useFactory: (modules) => ({
      name: 'refunds',
      database: memoryResource(),
      operations: {
        send: (id: number) => modules.get(Refunds, { strict: false }).send(id),
        undo: (id: number) => modules.get(Refunds, { strict: false }).undo(id),
      },
      callers: [],
    }),
  })
  class RefundsModule {}
  Module({ imports: [ofRefunds], providers: [Refunds] })(RefundsModule)
  const refunds = (await listen(RefundsModule)).get(Refunds)
  await refunds.begin(7)
  await runCalls()
  expect(refunds.undone).toEqual([7])
})
