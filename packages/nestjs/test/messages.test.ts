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
import { VerdictModule } from '../src/index.ts'
import { startApplication } from './applications.ts'

type Services = { stock: Contract<{ notify(topic: string): Promise<void> }> }

const topics = ['callback', 'route', 'operation', 'factory', 'none', 'outside', 'afterCommit', 'leftover', 'deferred']
const payload = 'the number of a card'
const running = new AsyncDisposableStack()
let address: TcpClientOptions
let client: ClientProxy
let verdict: Verdict<Services>
let stockUrl: string
let requests: number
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
    requests += 1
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
  requests = 0
  events = 0
})

test.each([
  ['callback', () => verdict.transaction(() => notify('callback'))],
  ['route', () => verdict.transaction(() => fetch(`${stockUrl}/notices`, { method: 'POST' }))],
  ['operation', () => verdict.transaction((tx) => tx.on('stock').notify('operation'))],
])('a message of the %s is not sent, and aborts the transaction', async (topic, run) => {
  const error = await run().catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ code: 'transaction-aborted' })
  expect(String(error)).toContain(`send({ cmd: '${topic}', to: 'mailer' }) of a ClientProxy`)
  expect(String(error)).not.toContain(payload)
  expect(requests).toBe(0)
})

test('an event that nothing waits for is refused too, also from a client that is no provider', async () => {
  const own = running.adopt(ClientProxyFactory.create(address), (each) => each.close())
  await expect(verdict.transaction(() => void own.emit('factory', payload))).rejects.toThrow('afterCommit')
  await notify('none', own) // it would arrive after the refused event
  await expect.poll(() => events).toBeGreaterThan(0)
  expect(events).toBe(1)
})

test("Kafka's emitBatch is refused", async () => {
  const unconnected = { connect: () => new Promise(() => undefined) }
  const emit = (): void => void ClientKafka.prototype.emitBatch.call(unconnected, 'batch', { messages: [] })
  await expect(verdict.transaction(emit)).rejects.toThrow("emitBatch('batch')")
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
  ['in a snapshot', () => verdict.snapshot(['stock'], () => notify('none'))],
  ['in a deferred call', () => verdict.transaction(async (tx) => tx.after('stock').notify('deferred'))],
])('messages %s are delivered', async (_, run) => {
  await run()
  await expect.poll(() => events).toBe(1)
})

test('a further application does not wrap the methods again', async () => {
  const send: unknown = Reflect.get(ClientProxy.prototype, 'send')
  await using _shop = await startApplication({ imports: [VerdictModule.forRoot({ name: 'shop' })] })
  expect(Reflect.get(ClientProxy.prototype, 'send')).toBe(send)
})
