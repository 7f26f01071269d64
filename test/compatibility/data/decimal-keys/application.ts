// A route that returns decimals, with the responses that it gave. It also runs on the sources of the previous release.
// Node cannot run the syntax of decorators, so they are called as functions.
import { createRequire } from 'node:module'
import { type CallHandler, Controller, Module, Post, UseInterceptors } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { Decimal as PrismaDecimal } from '@prisma/client/runtime/client'
import Big from 'big.js'
import BigNumber from 'bignumber.js'
import { Decimal } from 'decimal.js'
import { map } from 'rxjs'
import { UseTransaction, VerdictModule } from 'verdict/nestjs'
import { startInProcess } from 'verdict/testing'

type DecimalClass = new (text: string) => { toFixed(places: number): string }

/** A hundred years, so that the recorded key does not expire. */
const keyRetentionMs = 100 * 365 * 24 * 3_600_000

const require = createRequire(import.meta.url)

/** The CommonJS builds are loaded late, so a replay must find classes that its process has not loaded yet. */
const loadClasses = (): readonly DecimalClass[] => [
  ...[Decimal, Big, BigNumber, PrismaDecimal],
  ...['decimal.js', 'big.js', 'bignumber.js'].map((name) => require(name)),
  require('@prisma/client/runtime/client').Decimal,
]

/** Like a serializer, it uses the classes after the commit. */
function serialize({ note, totals }: { note: string; totals: readonly unknown[] }): unknown[] {
  return [note, ...loadClasses().map((Type, at) => (totals[at] instanceof Type ? totals[at].toFixed(2) : totals[at]))]
}

export const recordedKey = 'order 1'
export const withDecimals: readonly string[] = ['19.906', ...Array(8).fill('19.91')]
export const withJson: readonly string[] = Array(9).fill('19.906')

export interface Responses {
  readonly bodies: readonly unknown[]
  /** How often the handler has run. */
  readonly runs: number
}

/** Sends one request with each key. */
export async function sendRequests(database: object, ...keys: string[]): Promise<Responses> {
  let runs = 0
  class Routes {
    pay(): unknown {
      runs++
      return { note: '19.906', totals: loadClasses().map((Type) => new Type('19.906')) }
    }
  }
  Post()(Routes.prototype, 'pay', Object.getOwnPropertyDescriptors(Routes.prototype).pay)
  UseInterceptors({ intercept: (_: unknown, next: CallHandler) => next.handle().pipe(map(serialize)) })(Routes)
  UseTransaction({ budgetMs: 60_000, idempotency: { scope: () => 'anna' } })(Routes)
  Controller()(Routes)

  await using end = new AsyncDisposableStack()
  end.use(await startInProcess())
  class App {}
  const imports = [VerdictModule.forRoot({ name: 'orders', database, settings: { keyRetentionMs } })]
  Module({ imports, controllers: [Routes] })(App)
  const app = await NestFactory.create(App, { logger: ['error'], abortOnError: false })
  await end.adopt(app, () => app.close()).listen(0, '127.0.0.1')
  const bodies: unknown[] = []
  for (const key of keys) {
    const response = await fetch(await app.getUrl(), { method: 'POST', headers: { 'idempotency-key': key } })
    bodies.push(await response.json())
  }
  return { bodies, runs }
}
