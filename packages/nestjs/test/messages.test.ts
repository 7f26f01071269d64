import 'reflect-metadata'
import { Controller, Inject, Module, Post } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import {
  ClientKafka,
  ClientProxy,
  ClientProxyFactory,
  ClientsModule,
  EventPattern,
  MessagePattern,
  type TcpClientOptions,
  Transport,
} from '@nestjs/microservices'
import { afterCommit, type Contract, outside, type Verdict } from '@verdict/client'
import '@verdict/http'
import { memoryResource, startInProcess } from '@verdict/testing'
import { firstValueFrom } from 'rxjs'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { VerdictModule } from '../src/index.ts'
import { startApplication } from './applications.ts'

type Services = { stock: Contract<{ notify(topic: string): Promise<void> }> }

// A pattern is reported once in a process, so each test has its own topic.
const topics = ['callback', 'route', 'operation', 'factory', 'none', 'outside', 'afterCommit', 'leftover', 'deferred']
const payload = 'the number of a card'
const running = new AsyncDisposableStack()
let address: TcpClientOptions
let client: ClientProxy
let verdict: Verdict<Services>
let stockUrl: string
let warnings: readonly string[]
let events: number

/** Sends a request and an event. */
async function notify(topic: string, through = client): Promise<void> {
  expect(await firstValueFrom(through.send({ to: 'mailer', cmd: topic }, payload))).toBe(payload)
  await firstValueFrom(through.emit(topic, payload), { defaultValue: undefined })
}

@Controller()
class Handlers {
  @Inject('mailer') readonly mailer!: ClientProxy

  @Post('notices')
  route(): Promise<void> {
    return notify('route', this.mailer)
  }

  @MessagePattern(topics.map((cmd) => ({ to: 'mailer', cmd })))
  echo(data: string): string {
    return data
  }

  @EventPattern(topics)
  count(): void {
    events += 1
  }
}

beforeAll(async () => {
  running.use(await startInProcess())
  address = { transport: Transport.TCP, options: { host: '127.0.0.1', port: await freePort() } }
  const stock = VerdictModule.forRoot({
    name: 'stock',
    database: memoryResource(),
    routes: ['POST /notices'],
    callers: ['orders'],
    operations: { notify: (topic: string) => notify(topic) },
  })
  class App {}
  Module({ imports: [stock, ClientsModule.register([{ name: 'mailer', ...address }])], controllers: [Handlers] })(App)
  const app = await NestFactory.create(App, { logger: false, abortOnError: false })
  running.defer(() => app.close())
  app.connectMicroservice(address)
  await app.startAllMicroservices()
  await app.listen(0, '127.0.0.1')
  stockUrl = await app.getUrl()
  client = running.adopt(app.get<ClientProxy>('mailer'), (each) => each.close())
  const orders = VerdictModule.forRoot({ name: 'orders', calls: { stock: stockUrl } })
  verdict = running.use(await startApplication<Services>({ imports: [orders] })).verdict
})
afterAll(() => running.disposeAsync())

beforeEach(() => {
  events = 0
  const spy = collectWarnings('VERDICT_MESSAGE')
  warnings = spy.messages
  return () => spy.mockRestore()
})

test.each([
  ['callback', 'The transaction callback', () => verdict.transaction(() => notify('callback'))],
  ['route', 'A route of stock', () => verdict.transaction(() => fetch(`${stockUrl}/notices`, { method: 'POST' }))],
  ['operation', 'stock.notify', () => verdict.transaction((tx) => tx.on('stock').notify('operation'))],
])('the messages of the %s are delivered, with one warning for each pattern', async (topic, sender, run) => {
  await run()
  await run()
  await expect.poll(() => events).toBe(2)
  expect(warnings).toEqual([
    expect.stringContaining(`${sender} called send({ cmd: '${topic}', to: 'mailer' })`),
    expect.stringContaining(`${sender} called emit('${topic}')`),
  ])
  expect(warnings.join()).not.toContain(payload)
})

test('a client that is no provider warns too, and another sender does not repeat its warnings', async () => {
  const own = running.adopt(ClientProxyFactory.create(address), (each) => each.close())
  await verdict.transaction(() => notify('factory', own))
  expect(warnings).toHaveLength(2)
  await verdict.transaction((tx) => tx.on('stock').notify('factory'))
  await expect.poll(() => events).toBe(2)
  expect(warnings).toHaveLength(2)
})

test("Kafka's emitBatch warns", async () => {
  const unconnected = { connect: () => new Promise(() => undefined) }
  await verdict.transaction(() => void ClientKafka.prototype.emitBatch.call(unconnected, 'batch', { messages: [] }))
  expect(warnings).toEqual([expect.stringContaining("called emitBatch('batch')")])
})

async function notifyFromLeftoverCode(): Promise<void> {
  const committed = Promise.withResolvers<void>()
  await verdict.transaction(() => void committed.promise.then(() => notify('leftover')))
  committed.resolve()
}

test.each([
  ['without a transaction', () => notify('none')],
  ['in outside', () => verdict.transaction(() => outside(() => notify('outside')))],
  ['in afterCommit', () => verdict.transaction(() => afterCommit(() => notify('afterCommit')))],
  ['in code that outlives the commit', notifyFromLeftoverCode],
  ['in a deferred call', () => verdict.transaction(async (tx) => tx.after('stock').notify('deferred'))],
])('messages %s cause no warning', async (_, run) => {
  await run()
  await expect.poll(() => events).toBe(1)
  expect(warnings).toEqual([])
})

test('a further application does not wrap the methods again', async () => {
  const send: unknown = Reflect.get(ClientProxy.prototype, 'send')
  await using _shop = await startApplication({ imports: [VerdictModule.forRoot({ name: 'shop' })] })
  expect(Reflect.get(ClientProxy.prototype, 'send')).toBe(send)
})
