import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { type Database, startDatabase } from '../../../infra/servers/fixture.ts'
import { startCounterShop } from './counter-shop.ts'
import { root } from './program.ts'

test.runIf(canRunServers())('the counter sells out exactly, although orders that hold units abort', async () => {
  await using end = new AsyncDisposableStack()
  const shop = await startCounterShop(end, ['n1'])
  await shop.databases.stock.query("insert into counter_changes values ('mug', 60)")
  expect(await shop.order('thief', 'mug', -5)).toBe(400)
  expect(await shop.order('regular', 'mug', 1)).toBe(201)

  const answers: { readonly quantity: number; readonly status: number }[] = []
  const buyUntilRefused = async (buyer: number): Promise<void> => {
    const quantity = 1 + (buyer % 4)
    for (let turn = buyer, status = 0; status !== 409; turn += 1) {
      // The regular customer has already ordered, so those orders abort after their reservation.
      const isRegular = turn % 3 === 0
      status = await shop.order(isRegular ? 'regular' : `${buyer}-${turn}`, 'mug', quantity)
      expect([isRegular ? 403 : 201, 409, 503]).toContain(status)
      answers.push({ quantity, status })
    }
  }
  await Promise.all(Array.from({ length: 8 }, (_, buyer) => buyUntilRefused(buyer)))

  const accepted = answers.filter(({ status }) => status === 201)
  expect(accepted.reduce((sum, { quantity }) => sum + quantity, 1)).toBe(60)
  expect(answers.map(({ status }) => status)).toContain(403)
  await expect.poll(() => shop.count('mug')).toEqual({ sold: 60, left: 0 })
})

describe('the SQL of the counter', () => {
  const end = new AsyncDisposableStack()
  let database: Database
  beforeAll(async () => {
    database = await startDatabase(end, { schema: readFileSync(join(root, 'examples/counter/stock.sql'), 'utf8') })
  })
  afterAll(() => end.disposeAsync())

  /** Begins a transaction that can change one counter. */
  async function begin(name: string) {
    const client = end.adopt(new pg.Client(database.url), (opened) => opened.end())
    await client.connect()
    await client.query('begin')
    return {
      change: async (amount: unknown) =>
        (await client.query('insert into counter_changes values ($1, $2)', [name, amount])).rowCount,
      end: (command: 'commit' | 'rollback') => client.query(command),
    }
  }

  const createParts = (name: string, values: readonly number[]) =>
    database.query(`insert into counter_parts (name, value) select '${name}', unnest(array[${values.join()}])`)
  const partsOf = async (name: string): Promise<number[]> =>
    (await database.query(`select value from counter_parts where name = '${name}' order by part`)).map((row) =>
      Number(row['value']),
    )
  const someoneWaits = () => expect.poll(() => database.query('select from pg_locks where not granted')).toHaveLength(1)

  test.for([
    ['rollback', 1],
    ['commit', 0],
  ] as const)('waits for the holder of the last units, which ends with %s', async ([command, taken]) => {
    await createParts(command, [2, 3])
    const [holder, waiter] = [await begin(command), await begin(command)]
    expect(await holder.change(-3)).toBe(1)
    const change = waiter.change(-4)
    await someoneWaits()
    await holder.end(command)
    expect(await change).toBe(taken)
    await waiter.end('commit')
    expect(await partsOf(command)).toEqual(taken === 1 ? [1] : [2])
  })

  test('splits after a wait, so that the next two withdrawals and a deposit do not wait', async () => {
    await createParts('split', [102])
    const [holder, waiter] = [await begin('split'), await begin('split')]
    await holder.change(-1)
    const change = waiter.change(-1)
    await someoneWaits()
    await holder.end('commit')
    await change
    await waiter.end('commit')

    const open = [await begin('split'), await begin('split'), await begin('split')]
    for (const [index, amount] of [-10, -10, 0.5].entries()) expect(await open[index]?.change(amount)).toBe(1)
    for (const transaction of open) await transaction.end('commit')
    expect(await partsOf('split')).toEqual([40, 40, 0.5])
  })

  test('keeps no lock after a refusal', async () => {
    await createParts('refusal', [2, 3])
    expect(await (await begin('refusal')).change(-6)).toBe(0)
    expect(await (await begin('refusal')).change(-5)).toBe(1)
  })

  test.for([null, 'NaN', 'Infinity', '-Infinity'])('rejects the amount %s', async (amount) => {
    await expect((await begin('wrong')).change(amount)).rejects.toThrow('needs a name and a finite amount')
  })
})
