// An attempt becomes a branch while the transactions of its database library are open.
import { createRequire } from 'node:module'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Database, startDatabase } from '../../../infra/servers/fixture.ts'
import { type JoinedService, joinedServices, tables } from '../libraries/joined-services.ts'
import { type Context, type Service, Stage } from './stage.ts'

const end = new AsyncDisposableStack()
afterAll(() => end.disposeAsync())
let database: Database
beforeAll(async () => {
  const schema = `${tables}; create table account (id text primary key, cents int not null)`
  database = await startDatabase(end, { schema })
})

/** The texts that a deferred call has stored, without its name. */
async function notes(name: string): Promise<readonly string[]> {
  const rows = await database.query<{ text: string }>(
    `select text from (select text from note union all select id from account) as stored where text like '${name} %' order by 1`,
  )
  return rows.map(({ text }) => text.slice(name.length + 1))
}

describe.each(['prisma', 'typeorm', 'knex', 'drizzle'])('with %s, a deferred call', (library) => {
  const endOfStage = new AsyncDisposableStack()
  let service: JoinedService
  let stage: Stage
  beforeAll(async () => {
    service = (await joinedServices[library]?.(createRequire(import.meta.url), database.url)) as JoinedService
    endOfStage.defer(async () => void (await service.end()))
    stage = await Stage.start(endOfStage, () => ({
      resource: service.resource,
      add: async () => undefined,
      get: async () => 0,
      value: async () => 0,
    }))
  })
  afterAll(() => endOfStage.disposeAsync())

  const book = (name: string, { on }: Context): Promise<unknown> =>
    on<Service>('ledger').run(stage.step(name, () => stage.ledger.add(name)))
  const post = (name: string): Promise<unknown> =>
    fetch(
      stage.url('ledger', name, () => stage.ledger.add(name)),
      { method: 'POST' },
    )

  /** Runs work whose first attempt fails at its end. */
  async function run(work: (name: string, context: Context) => Promise<unknown>) {
    const job = await stage.defer(async (name, context) => {
      await work(name, context)
      if (context.attempt === 1) throw new Error('The first attempt fails.')
    })
    const { state, runs, ledger } = await stage.ending(job)
    return { state, runs, ledger, notes: await notes(job.name) }
  }

  describe.each([
    ['a typed call', book],
    ['fetch', post],
  ])('that begins with %s', (_, call) => {
    test('commits once if the call is inside a transaction of the library', async () => {
      const ending = await run((name, context) =>
        service.transaction(async (add) => {
          await add(`${name} before`)
          await call(name, context)
          await add(`${name} after`)
        }),
      )
      expect(ending).toEqual({ state: 'done', runs: 2, ledger: 1, notes: ['after', 'before'] })
    })

    test('commits once if the call runs beside a transaction of the library', async () => {
      const ending = await run(async (name, context) => {
        const [isOpen, isCalled] = [Promise.withResolvers<void>(), Promise.withResolvers<unknown>()]
        const inner = service.transaction(async (add) => {
          await add(`${name} before`)
          isOpen.resolve()
          await isCalled.promise
          await add(`${name} after`)
        })
        await isOpen.promise
        isCalled.resolve(call(name, context))
        await inner
      })
      expect(ending).toEqual({ state: 'done', runs: 2, ledger: 1, notes: ['after', 'before'] })
    })

    test('undoes only the transactions of the library that roll back before and after the call', async () => {
      const undone = (text: string): Promise<unknown> =>
        service.transaction((add) => add(text).then(() => Promise.reject(new Error('undo')))).catch(() => undefined)
      const ending = await run(async (name, context) => {
        await undone(`${name} before`)
        await service.transaction((add) => add(`${name} kept`))
        await call(name, context)
        await undone(`${name} after`)
      })
      expect(ending).toEqual({ state: 'done', runs: 2, ledger: 1, notes: ['kept'] })
    })

    test('commits nothing if the library rolls back a transaction that contains the call', async () => {
      const job = await stage.defer(async (name, context) => {
        await service.add(`${name} outer`)
        const failing = service.transaction(async (add) => {
          await add(`${name} inner`)
          await call(name, context)
          throw new Error('undo')
        })
        await failing.catch(() => undefined)
      })
      expect(await stage.ending(job)).toMatchObject({ state: 'failed', ledger: 0 })
      expect(await notes(job.name)).toEqual([])
    })
  })
})
