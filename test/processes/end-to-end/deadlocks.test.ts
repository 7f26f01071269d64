import { connect, TransactionAborted, type Verdict } from '@verdict/client'
import { defineParticipant, operation } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'

const input = z.object({ cents: z.number().int() })

function bank(name: string, { url }: PostgresServer) {
  return defineParticipant({
    name,
    resource: postgres({ connectionString: url }),
    operations: {
      add: operation({
        input,
        async run({ cents }, { sql }: PostgresSession) {
          await sql.query('update account set cents = cents + $1 where id = 1', [cents])
        },
      }),
    },
  })
}

type Bank = ReturnType<typeof bank>

async function startBank(): Promise<PostgresServer> {
  const server = await startPostgres()
  await query(server, 'create table account (id integer primary key, cents integer not null)')
  await query(server, 'insert into account values (1, 0)')
  return server
}

async function cents(server: PostgresServer): Promise<number | undefined> {
  return (await query<{ cents: number }>(server, 'select cents from account'))[0]?.cents
}

/** Blocks its callers until the expected number has arrived. */
class Barrier {
  readonly #wanted: number
  readonly #allArrived = Promise.withResolvers<void>()
  #arrived = 0

  constructor(wanted: number) {
    this.#wanted = wanted
  }

  arrive(): Promise<void> {
    this.#arrived += 1
    if (this.#arrived === this.#wanted) this.#allArrived.resolve()
    return this.#allArrived.promise
  }
}

/** Runs two transactions, each of which has locked the row that the other needs. Returns their outcomes. */
async function cross(verdict: Verdict, retry: 'never' | 'contention') {
  const barrier = new Barrier(2)
  const ids: string[] = []
  const runs = [0, 0]
  const both = [
    ['north', 'south'],
    ['south', 'north'],
  ] as const
  const results = await Promise.allSettled(
    both.map(async ([first, second], which) => {
      const options = { retry, budgetMs: 30_000 }
      return await verdict.transaction(async (tx) => {
        ids[which] ??= tx.id
        runs[which] = (runs[which] ?? 0) + 1
        await tx.on<Bank>(first).add({ cents: 1 })
        await barrier.arrive()
        await tx.on<Bank>(second).add({ cents: 1 })
      }, options)
    }),
  )
  return { ids, runs, results }
}

test('a deadlock across two databases ends with a timeout that names the lock holder, and both transactions finally commit', async () => {
  const [north, south] = await Promise.all([startBank(), startBank()])
  await using stack = new AsyncDisposableStack()
  stack.defer(async () => void (await Promise.all([north.stop(), south.stop()])))
  const inProcess = stack.use(await startInProcess())
  const { world } = inProcess
  stack.use(await bank('north', north).serve({ world }))
  stack.use(await bank('south', south).serve({ world }))
  const verdict = stack.use(await connect({ world, owner: 'deadlock' }))

  const once = await cross(verdict, 'never')
  const refusals = once.results.flatMap((result) => (result.status === 'rejected' ? [result.reason as unknown] : []))
  expect(refusals.length).toBeGreaterThan(0)
  for (const refusal of refusals) {
    if (!(refusal instanceof TransactionAborted)) throw refusal
    const other = once.ids.find((id) => id !== refusal.id)
    expect(refusal.reason).toMatchObject({ code: 'lock-timeout', heldBy: [{ transaction: other }] })
    expect(refusal.message).toContain(`held by transaction ${other}`)
  }
  const committed = once.results.length - refusals.length
  const balances = async (): Promise<unknown> => [await cents(north), await cents(south)]
  await expect.poll(balances).toEqual([committed, committed])

  const again = await cross(verdict, 'contention')
  expect(again.results.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled'])
  expect(Math.max(...again.runs)).toBeGreaterThan(1)
  await expect.poll(balances).toEqual([committed + 2, committed + 2])
})
