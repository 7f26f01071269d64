// An instance of Vendure in which only the payment has a transaction. Its argument is a `Task` as JSON.

import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { INestApplication, Type } from '@nestjs/common'
import type * as TypeOrm from 'typeorm'
import type * as VerdictNest from 'verdict/nestjs'
import { installed } from '../harness/installed.ts'
import { addEntry } from '../harness/ledger.ts'
import type { Task } from '../harness/plan.ts'
import { administrator } from './application.ts'

interface Core {
  readonly bootstrap: (config: object) => Promise<INestApplication<Server>>
  readonly VendurePlugin: (metadata: object) => (plugin: object) => void
  readonly PaymentMethodHandler: new (options: object) => object
}

const { run, databaseUrl, ledger } = JSON.parse(process.argv[2] ?? '') as Task
const core = installed<Core>('@vendure/core')
const { UseTransaction, VerdictModule } = installed<typeof VerdictNest>('verdict/nestjs')
const { ShopOrderResolver } = installed<{ readonly ShopOrderResolver: Type }>(
  '@vendure/core/dist/api/resolvers/shop/shop-order.resolver.js',
)

UseTransaction({
  only: ['addPaymentToOrder'],
  idempotency: { scope: (request) => request.headers['authorization'] },
  budgetMs: 60_000,
  wait: 'applied',
})(ShopOrderResolver)

const card = new core.PaymentMethodHandler({
  code: 'card',
  description: [],
  args: {},
  async createPayment(_context: object, _order: object, amount: number, _args: object, given: { isValid: boolean }) {
    if (given.isValid) await addEntry(ledger, run)
    return { amount, state: given.isValid ? 'Settled' : 'Declined', metadata: {} }
  },
  settlePayment: () => ({ success: true }),
})

class VerdictPlugin {}
const verdict = VerdictModule.forRootAsync({
  inject: [installed<typeof TypeOrm>('typeorm').DataSource],
  useFactory: (database) => ({ name: run, database, calls: { ledger: ledger.url } }),
})
core.VendurePlugin({ compatibility: '>0.0.0', imports: [verdict] })(VerdictPlugin)

const app = await core.bootstrap({
  apiOptions: { hostname: '127.0.0.1', port: 0 },
  authOptions: { tokenMethod: 'bearer', superadminCredentials: administrator, cookieOptions: { secret: 'a-secret' } },
  dbConnectionOptions: { type: 'postgres', url: databaseUrl },
  paymentOptions: { paymentMethodHandlers: [card] },
  plugins: [VerdictPlugin],
})
console.log(`serving http://127.0.0.1:${(app.getHttpServer().address() as AddressInfo).port}`)
