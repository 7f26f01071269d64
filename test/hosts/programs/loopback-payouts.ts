// A service whose deferred call `pay` calls the service `ledger`: `loopback-payouts.ts NAME`. It defers one payout for
// each number on its standard input. With RUNS_JOBS=no, it leaves deferred calls to other instances.
import { createInterface } from 'node:readline'
import { type Contract, startService } from 'verdict'
import { mysql } from 'verdict/mysql'
import type { CallContext, DeferringContext } from 'verdict/participant'
import { postgres } from 'verdict/postgres'

type Service = Contract<Record<'book' | 'pay' | 'finish', (id: number) => void>>
type Context = { readonly sql: { query(text: string): Promise<unknown> } } & CallContext & DeferringContext

const [, , name = ''] = process.argv
const { DATABASE_URL: url = '', RUNS_JOBS: runsJobs, BUDGET_MS: budgetMs = '15000' } = process.env

async function write(step: string, id: number, { sql }: Context): Promise<void> {
  await sql.query(`insert into entry values (${id}, '${step}')`)
}

const options = {
  name,
  callers: ['payouts'],
  settings: { callBudgetMs: Number(budgetMs), ...(runsJobs === 'no' && { callsAtOnce: 0 }) },
  operations: {
    book: (id: number, context: Context) => write('book', id, context),
    async pay(id: number, context: Context): Promise<void> {
      await write('pay', id, context)
      await context.on<Service>('ledger').book(id)
      context.after<Service>('payouts').finish(id)
    },
    finish: (id: number, context: Context) => write('finish', id, context),
  },
}
const service = url.startsWith('mysql:')
  ? await startService({ ...options, database: mysql({ uri: url, allowRepeatableRead: true }) })
  : await startService({ ...options, database: postgres({ connectionString: url }) })
console.log('listening')
for await (const id of createInterface({ input: process.stdin }))
  await service.transaction((tx) => void tx.after<Service>('payouts').pay(Number(id)), {
    retry: 'retryable',
    budgetMs: 30_000,
  })
