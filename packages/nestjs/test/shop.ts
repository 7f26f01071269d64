// An application for tests of `@UseTransaction`, whose payments debit a second service.
import 'reflect-metadata'
import {
  type ExecutionContext,
  type INestApplication,
  Logger,
  Module,
  type ModuleMetadata,
  UnauthorizedException,
} from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ExpressAdapter } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import type { Contract, Verdict } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { ambientSession } from '@verdict/participant/internal'
import { memoryResource, startInProcess } from '@verdict/testing'
import { type Mock, vi } from 'vitest'
import { getVerdictToken, type UseTransactionOptions, VerdictModule } from '../src/index.ts'

export const idempotency: NonNullable<UseTransactionOptions['idempotency']> = { scope: (request) => request.user?.id }

export interface Sending {
  readonly key?: string
  readonly body?: unknown
  readonly headers?: Readonly<Record<string, string>>
  readonly method?: string
}

export interface Reply {
  readonly status: number
  readonly body: unknown
  readonly headers: Readonly<Record<string, string>>
}

const authentication = {
  canActivate(context: ExecutionContext): boolean {
    const request = context.getType() === 'http' ? context.getArgByIndex(0) : context.getArgByIndex(2).req
    if (request.headers['x-user'] === 'revoked') throw new UnauthorizedException()
    request.user = { id: request.headers['x-user'] ?? 'anna' }
    return true
  },
}

export class Shop {
  /** The text of the errors that Nest has logged. */
  readonly errors: string[] = []
  /** Runs in the second service. */
  readonly beforeDebit: Mock<() => void> = vi.fn()
  readonly #stack = new AsyncDisposableStack()
  readonly #payments = Object.assign(memoryResource(), { isAmbient: true })
  readonly #debits = memoryResource()
  readonly #wallet = defineParticipant({
    name: 'wallet',
    resource: this.#debits,
    callers: ['orders', 'checkout'],
    operations: {
      debit: (cents: number, { table }) => {
        this.beforeDebit()
        return table.add('cents', cents)
      },
    },
  })
  #app: INestApplication | undefined
  #counted = 0

  get app(): INestApplication {
    if (this.#app === undefined) throw new Error('The shop has not started.')
    return this.#app
  }

  async start(
    metadata: ModuleMetadata,
    platform: 'Express' | 'Fastify' = 'Express',
    middleware?: object,
  ): Promise<void> {
    this.#stack.use(vi.spyOn(Logger.prototype, 'error').mockImplementation((error) => this.errors.push(String(error))))
    this.#stack.use(await startInProcess({ participants: { wallet: this.#wallet } }))
    const verdict = VerdictModule.forRoot({
      name: 'orders',
      database: this.#payments,
      routes: ['* /*'],
      callers: ['checkout'],
    })
    class App {}
    Module({ ...metadata, imports: [verdict, ...(metadata.imports ?? [])] })(App)
    const adapter = platform === 'Express' ? new ExpressAdapter() : new FastifyAdapter()
    const app = await NestFactory.create(App, adapter, { logger: false, abortOnError: false })
    this.#app = this.#stack.adopt(app, () => app.close())
    if (middleware !== undefined) app.use(middleware)
    await app.useGlobalGuards(authentication).listen(0, '127.0.0.1')
  }

  stop(): Promise<void> {
    return this.#stack.disposeAsync()
  }

  /** Writes to both services in the surrounding transaction, and returns a number that no other payment has. */
  async pay(cents = 10): Promise<number> {
    const session = await ambientSession(this.#payments)
    if (session === undefined) throw new Error('The handler has no transaction.')
    const verdict = this.app.get<Verdict<{ wallet: Contract<{ debit(cents: number): number }> }>>(getVerdictToken())
    await verdict.join((tx) => tx.on('wallet').debit(cents))
    return await session.table.add('cents', cents)
  }

  /** Returns the cents that were paid since the last call. It throws if the two services disagree. */
  paid(): number {
    const [payments = 0, debits] = [this.#payments, this.#debits].map((store) => Number(store.value('cents') ?? 0))
    if (payments !== debits) throw new Error(`The shop has ${payments} cents, but the wallet has debited ${debits}.`)
    const cents = payments - this.#counted
    this.#counted = payments
    return cents
  }

  async send(path: string, { key, body = {}, headers, method = 'POST' }: Sending = {}): Promise<Reply> {
    const isRaw = body instanceof FormData || body instanceof Uint8Array
    const response = await fetch(`${await this.app.getUrl()}${path}`, {
      method,
      redirect: 'manual',
      headers: {
        ...(!isRaw && { 'content-type': 'application/json' }),
        ...(key !== undefined && { 'idempotency-key': key }),
        ...headers,
      },
      ...(method !== 'GET' && { body: isRaw ? body : JSON.stringify(body) }),
    })
    const text = await response.text()
    const isJson = text !== '' && response.headers.get('content-type')?.includes('json')
    const { date: _, ...others } = Object.fromEntries(response.headers)
    return { status: response.status, body: isJson ? JSON.parse(text) : text, headers: others }
  }

  /** Sends a request with a new key, and then repeats it. */
  async sendTwice(path: string, sending: Sending = {}): Promise<[first: Reply, repeat: Reply]> {
    const key = crypto.randomUUID()
    return [await this.send(path, { key, ...sending }), await this.send(path, { key, ...sending })]
  }
}
