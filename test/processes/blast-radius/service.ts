// One instance of a service. It reads orders from its standard input, and prints the outcome of each.
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { type Contract, type ServiceOptions, startService } from 'verdict'
import type { Order, ServiceName } from './shop.ts'

type Services = Record<ServiceName, Contract<{ enter(order: Order): void; later(id: number): void }>>

const [, , name = ''] = process.argv
const database = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
database.on('error', () => undefined) // an idle connection ends with the server

const statements = {
  insert: 'insert into entry values ($1)',
  function: 'select enter($1)',
  with: 'with added as (insert into entry values ($1) returning id) select id from added',
  lock: 'select from customer where id = $1 for update',
}

const operations = {
  async enter({ id, slowMs }: Order): Promise<void> {
    await database.query(statements.insert, [id])
    if (slowMs !== undefined) await sleep(slowMs)
  },
  later: async (id: number): Promise<void> => void (await database.query('insert into later values ($1)', [id])),
}
const options = { name, database, operations, callers: ['orders'] }
const verdict = await startService<Services>(options as ServiceOptions)

async function place(order: Order): Promise<void> {
  await verdict.transaction(async (tx) => {
    await database.query(statements[order.own ?? 'insert'], [order.id])
    if (order.defers) tx.after(order.at).later(order.id)
    if (order.to !== undefined) await tx.on(order.to).enter(order)
  })
}

createInterface({ input: process.stdin }).on('line', (line) => {
  const order = JSON.parse(line) as Order
  const report = (outcome: string): void => console.log(`order ${order.id} ${outcome}`)
  place(order).then(
    () => report('committed'),
    (error: Error) => report(`${error.name === 'InDoubt' ? 'unknown' : 'aborted'} ${JSON.stringify(error.message)}`),
  )
})
console.log('ready')
