import { connect, TransactionAborted } from '@verdict/client'
import { defineParticipant, refuse } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { memoryResource, startInProcess } from '@verdict/testing'
import { expect, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'

const budgetMs = 120_000

test('when 200 customers want one of 150 items at once, all items are sold and no customer is refused as overloaded', async () => {
  const server = await startPostgres()
  await using stack = new AsyncDisposableStack()
  stack.defer(() => server.stop())
  await query(
    server,
    "create table item (sku text primary key, amount int); insert into item values ('hot', 150), ('cold', 1)",
  )
  const stock = defineParticipant({
    name: 'stock',
    resource: postgres({ connectionString: server.url, capacity: 8 }),
    operations: {
      async take(sku: string, { sql }) {
        const { rowCount } = await sql.query('update item set amount = amount - 1 where sku = $1 and amount > 0', [sku])
        if (rowCount === 0) throw refuse('sold-out')
        // On any machine, the sale then lasts longer than the first timeout of the admission queue.
        await sql.query('select pg_sleep(0.025)')
      },
    },
  })
  const placed = memoryResource({})
  const orders = defineParticipant({
    name: 'orders',
    resource: placed,
    operations: { place: (order: number, { table }) => table.add(`order ${order}`, 1) },
  })
  const { world } = stack.use(await startInProcess({ participants: { stock } }))
  // An order is idle while its transaction waits for stock, which takes long on a busy machine.
  stack.use(await orders.serve({ world, settings: { idleMs: budgetMs } }))
  const verdict = stack.use(await connect({ world, owner: 'web' }))
  const buy = (sku: string, order: number): Promise<string> =>
    verdict
      .transaction(
        async (tx) => {
          await tx.on<typeof orders>('orders').place(order)
          await tx.on<typeof stock>('stock').take(sku)
        },
        { retry: 'contention', budgetMs },
      )
      .then(
        () => 'committed',
        (error: unknown) => (error instanceof TransactionAborted ? error.reason.code : String(error)),
      )

  const sale = Array.from({ length: 200 }, (_, order) => buy('hot', order))
  await Promise.race(sale)
  expect(await buy('cold', 200)).toBe('committed')
  const results = await Promise.all(sale)
  expect(results.toSorted()).toEqual([...Array(150).fill('committed'), ...Array(50).fill('sold-out')])
  await expect.poll(() => query(server, 'select amount from item')).toEqual([{ amount: 0 }, { amount: 0 }])
  await expect
    .poll(() => results.map((_, order) => placed.value(`order ${order}`) === 1))
    .toEqual(results.map((result) => result === 'committed'))
})
