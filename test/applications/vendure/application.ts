// Vendure is a shop on NestJS and TypeORM. An interceptor runs each GraphQL mutation in a transaction.

import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { ExecutionContext, INestApplication, NestInterceptor } from '@nestjs/common'
import type * as Rxjs from 'rxjs'
import type * as TypeOrm from 'typeorm'
import { installed } from '../harness/installed.ts'
import type { Application, Surroundings } from '../harness/scenario.ts'

interface Core {
  readonly bootstrap: (config: object) => Promise<INestApplication<Server>>
  readonly VendurePlugin: (metadata: object) => (plugin: object) => void
  readonly DefaultLogger: new (options: object) => object
  readonly LogLevel: { readonly Warn: number }
  readonly PaymentMethodHandler: new (options: object) => object
  readonly DefaultSearchPlugin: object
  readonly DefaultJobQueuePlugin: object
}

export const administrator = { identifier: 'admin', password: 'a-password-for-this-test' }

const firstData = {
  defaultLanguage: 'en',
  defaultZone: 'Europe',
  countries: [
    { code: 'DE', name: 'Germany', zone: 'Europe' },
    { code: 'GB', name: 'United Kingdom', zone: 'Britain' },
  ],
  taxRates: [{ name: 'Standard', percentage: 20 }],
  shippingMethods: [{ name: 'Post', price: 400 }],
  paymentMethods: [],
  collections: [],
}

function transactionPlugin({ transact }: Surroundings): object {
  const { from, lastValueFrom } = installed<typeof Rxjs>('rxjs')
  const isMutation = (context: ExecutionContext): boolean =>
    context.getType<string>() === 'graphql' && context.getArgByIndex(3).parentType.name === 'Mutation'
  const interceptor: NestInterceptor = {
    intercept: (context, next) =>
      isMutation(context) ? from(transact(() => lastValueFrom(next.handle()))) : next.handle(),
  }
  const { APP_INTERCEPTOR } = installed<{ readonly APP_INTERCEPTOR: string }>('@nestjs/core')
  const providers = [{ provide: APP_INTERCEPTOR, useValue: interceptor }]
  class TransactionPlugin {}
  installed<Core>('@vendure/core').VendurePlugin({ compatibility: '>0.0.0', providers })(TransactionPlugin)
  return TransactionPlugin
}

function cardPayments(): object {
  return new (installed<Core>('@vendure/core').PaymentMethodHandler)({
    code: 'card',
    description: [],
    args: {},
    createPayment: (_context: object, _order: object, amount: number, _args: object, card: { isValid: boolean }) => ({
      amount,
      state: card.isValid ? 'Authorized' : 'Declined',
      metadata: {},
    }),
    settlePayment: () => ({ success: true }),
    createRefund: () => ({ state: 'Settled' }),
  })
}

function bootstrap(surroundings: Surroundings, synchronize: boolean): Promise<INestApplication<Server>> {
  const core = installed<Core>('@vendure/core')
  const url = surroundings.databaseUrl
  const { protocol, pathname } = new URL(url)
  return core.bootstrap({
    apiOptions: { hostname: '127.0.0.1', port: 0 },
    logger: new core.DefaultLogger({ level: core.LogLevel.Warn }),
    authOptions: {
      tokenMethod: 'bearer',
      requireVerification: false,
      superadminCredentials: administrator,
      cookieOptions: { secret: 'a-secret-for-this-test' },
    },
    defaultChannelToken: 'default',
    dbConnectionOptions: { type: protocol.slice(0, -1), url, database: pathname.slice(1), synchronize },
    orderOptions: { orderCodeStrategy: { generate: () => crypto.randomUUID() } },
    paymentOptions: { paymentMethodHandlers: [cardPayments()] },
    // The subscribers of the search index add jobs to a table after each commit. No worker takes these jobs.
    plugins: [transactionPlugin(surroundings), core.DefaultSearchPlugin, core.DefaultJobQueuePlugin],
  })
}

/** Its API is the URL of its server. */
export const vendure: Application<string> = {
  packages: { '@vendure/core': '3.9.1', mysql2: '3.27.0' },
  environment: { VENDURE_DISABLE_TELEMETRY: 'true' },
  wrapsRequests: true,

  async migrate(surroundings) {
    const app = await bootstrap(surroundings, true)
    const cli = installed<{ populateInitialData(app: object, data: object): Promise<void> }>('@vendure/core/cli')
    await cli.populateInitialData(app, firstData)
  },

  async start(surroundings) {
    const app = await bootstrap(surroundings, false)
    const http = app.getHttpServer()
    const database = app.get(installed<typeof TypeOrm>('typeorm').DataSource)
    return { database, http, api: `http://127.0.0.1:${(http.address() as AddressInfo).port}` }
  },
}
