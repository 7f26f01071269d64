import { startInProcess } from '@verdict/testing'
import createKnex from 'knex'
import { Model } from 'objection'
import pgPromise from 'pg-promise'
import { type RunningService, startService } from 'verdict'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Database, isAvailable, type ServerName, startServer } from '../differential/database.ts'

// Libraries that take part through another object: Objection through Knex, and pg-promise through its pool.

/** The code of a service, written with one library. */
interface Shop {
  readonly database: object
  /** Inserts an invoice, and a line that refers to its generated id. */
  bill(step: number): Promise<unknown>
  /** Reads the number of lines of all invoices. */
  readonly countLines: () => Promise<number>
  /** In a transaction of the library, writes the note 1, and the note 2 in a nested transaction that fails. */
  readonly noteWithFailure: () => Promise<unknown>
  /** In a transaction of the library, locks a cell, and stores the double of its value. */
  double(): Promise<unknown>
  end(): Promise<void>
}

const declined = new Error('declined')

function openObjection(url: string): Shop {
  const knex = createKnex({ client: url.startsWith('mysql') ? 'mysql2' : 'pg', connection: url })
  class Base extends Model {}
  Base.knex(knex)
  class Line extends Base {
    static override tableName = 'line'
    static override idColumn = 'step'
    declare step: number
  }
  class Invoice extends Base {
    static override tableName = 'invoice'
    static override relationMappings = {
      lines: { relation: Model.HasManyRelation, modelClass: Line, join: { from: 'invoice.id', to: 'line.invoice' } },
    }
    declare step: number
    declare lines: Line[]
  }
  class Note extends Base {
    static override tableName = 'note'
    static override idColumn = 'step'
    declare step: number
  }
  class Cell extends Base {
    static override tableName = 'cell'
    declare v: number
  }
  return {
    database: knex,
    bill: async (step) => Invoice.query().insertGraph({ step, lines: [{ step }] }),
    countLines: async () => (await Invoice.query().withGraphFetched('lines')).flatMap(({ lines }) => lines).length,
    noteWithFailure: () =>
      Note.transaction(async (outer) => {
        await Note.query(outer).insert({ step: 1 })
        const nested = Note.transaction(outer, async (inner) => {
          await Note.query(inner).insert({ step: 2 })
          throw declined
        })
        await expect(nested).rejects.toBe(declined)
      }),
    double: () =>
      Cell.transaction(async (transaction) => {
        const cell = await Cell.query(transaction).findById(0).forUpdate().throwIfNotFound()
        await cell.$query(transaction).patch({ v: 2 * cell.v })
      }),
    end: () => knex.destroy(),
  }
}

function openPgPromise(url: string): Shop {
  const db = pgPromise()(url)
  return {
    database: db.$pool,
    bill: (step) =>
      db.task(async (task) => {
        const { id } = await task.one('insert into invoice (step) values ($1) returning id', [step])
        await task.none('insert into line values ($1, $2)', [id, step])
      }),
    countLines: async () => (await db.any('select * from line join invoice on invoice.id = line.invoice')).length,
    noteWithFailure: () =>
      db.tx(async (outer) => {
        await outer.none('insert into note values (1)')
        const nested = outer.tx(async (inner) => {
          await inner.none('insert into note values (2)')
          throw declined
        })
        await expect(nested).rejects.toBe(declined)
      }),
    double: () =>
      db.tx(async (transaction) => {
        const { v } = await transaction.one('select v from cell where id = 0 for update')
        await transaction.none('update cell set v = $1 where id = 0', [2 * v])
      }),
    end: () => db.$pool.end(),
  }
}

const cases: readonly (readonly [library: string, server: ServerName, open: (url: string) => Shop])[] = [
  ['Objection', 'postgres', openObjection],
  ['Objection', 'mariadb', openObjection],
  ['pg-promise', 'postgres', openPgPromise],
]

describe.each(cases.filter(([, server]) => isAvailable(server)))('%s on %s', (_, serverName, open) => {
  const stack = new AsyncDisposableStack()
  let database: Database
  let shop: Shop
  let verdict: RunningService

  beforeAll(async () => {
    const server = stack.adopt(await startServer(serverName), (started) => started.stop())
    database = stack.adopt(await server.createDatabase('read committed'), (created) => created.close())
    shop = stack.adopt(open(database.url), (opened) => opened.end())
    stack.use(await startInProcess({ participants: {} }))
    verdict = await startService({ name: 'shop', database: shop.database, signals: [] })
    stack.defer(() => verdict.stop())
  })
  afterAll(() => stack.disposeAsync())

  test('a transaction reads its own writes, and commits them in two phases', async () => {
    const bill = (): Promise<number> => shop.bill(7).then(shop.countLines)
    const { value } = await verdict.transaction(bill, { id: verdict.newId(), wait: 'applied' })
    expect(value).toBe(1)
    expect(await database.takeChanges()).toEqual(['invoice 7', 'line 7 of invoice 7'])
  })

  test("an abort undoes single statements and the library's committed transactions", async () => {
    const aborted = verdict.transaction(async () => {
      await shop.bill(7)
      await shop.noteWithFailure()
      await shop.double()
      throw declined
    })
    await expect(aborted).rejects.toThrow('declined')
    expect(await database.takeChanges()).toEqual([])
  })

  test('a nested transaction that fails undoes only its own writes', async () => {
    await verdict.transaction(shop.noteWithFailure)
    expect(await database.takeChanges()).toEqual(['note 1'])
  })

  test('parallel transactions of the library lose no update, inside a Verdict transaction and beside it', async () => {
    const twice = (): Promise<unknown> => Promise.all([shop.double(), shop.double()])
    await Promise.all([verdict.transaction(twice), verdict.transaction(twice), shop.double()])
    expect(await database.takeChanges()).toEqual(['cell 0 = 32'])
  })
})
