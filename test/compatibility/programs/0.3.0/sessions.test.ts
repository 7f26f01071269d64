// Programs that forget to pass a library's transaction on, or use the pool beside one. Each has the result that it has on a pool.
// The pauses are part of the programs: they stand for a request to another system.

import { setTimeout as pause } from 'node:timers/promises'
import { connect, defineParticipant, type Resource, type Verdict } from 'verdict'
import { memoryResource, startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, describe, test } from 'vitest'
import { type Library, libraries } from './libraries.ts'
import { type Database, type Dialect, dialects, type Server, startServer } from './servers.ts'

/** Statements for the rows of one run of a program, so that programs can share a table. */
interface Statements {
  /** Inserts a note. */
  note(text: string): string
  /** Selects the id that the session generated last, as `id`. */
  readonly lastId: string
  /** Selects the id of a note. */
  idOf(text: string): string
  /** Selects the `cents` of an account, which has 100 at first. */
  readonly balance: string
  setBalance(cents: number): string
}

interface Program {
  run(db: Library, sql: Statements, dialect: Dialect): Promise<unknown>
  /** What `run` returns. */
  readonly value?: unknown
  /** The notes that are stored afterwards, in any order. */
  readonly notes: readonly string[]
  /** The balance afterwards, if it has changed. */
  readonly cents?: number
  /** The libraries that it runs with, if not all. */
  readonly only?: readonly string[]
}

const numbered = (prefix: string, length: number): string[] => Array.from({ length }, (_, at) => `${prefix} ${at}`)
const shortPauseMs = 10
/** Longer than a branch waits for a lock by default. */
const longPauseMs = 3_300

const programs: Readonly<Record<string, Program>> = {
  'a transaction sends all its statements through the pool': {
    run: (db, sql) =>
      db.transaction(async () => {
        await db.pool(sql.note('order'))
        await db.pool(sql.note('audit'))
      }),
    notes: ['order', 'audit'],
  },
  'a transaction sends one write through the pool, between two of its own': {
    run: (db, sql) =>
      db.transaction(async (own) => {
        await own(sql.note('order'))
        await db.pool(sql.note('audit'))
        await own(sql.setBalance(70))
      }),
    notes: ['order', 'audit'],
    cents: 70,
  },
  'a transaction rolls back, and the failure is then recorded through the pool': {
    async run(db, sql) {
      const failing = db.transaction(async (own) => {
        await own(sql.note('order'))
        const [account] = await own(sql.balance)
        throw new Error(`only ${Number(account?.['cents'])} cents`)
      })
      const message = await failing.catch((error: Error) => error.message)
      await db.pool(sql.note('declined'))
      return message
    },
    value: 'only 100 cents',
    notes: ['declined'],
  },
  'a transaction writes through the pool, and then waits for another system': {
    run: (db, sql) =>
      db.transaction(async (own) => {
        await own(sql.note('order'))
        await db.pool(sql.note('audit'))
        await pause(shortPauseMs)
        await own(sql.note('shipment'))
      }),
    notes: ['order', 'audit', 'shipment'],
  },
  'a transaction sends two writes through the pool in parallel': {
    run: (db, sql) =>
      db.transaction(async (own) => {
        await own(sql.note('order'))
        await Promise.all([db.pool(sql.note('audit')), db.pool(sql.note('metric'))])
        await own(sql.note('shipment'))
      }),
    notes: ['order', 'audit', 'metric', 'shipment'],
  },
  'a transaction awaits a helper that begins a transaction of its own': {
    run: (db, sql) =>
      db.transaction(async (own) => {
        await own(sql.note('order'))
        await db.transaction((inner) => inner(sql.note('audit')))
        await own(sql.note('shipment'))
      }),
    notes: ['order', 'audit', 'shipment'],
  },
  'a write through the pool runs in parallel with a transaction': {
    async run(db, sql) {
      const ordering = db.transaction(async (own) => {
        await own(sql.note('order'))
        await own(sql.setBalance(70))
      })
      await Promise.all([ordering, db.pool(sql.note('audit'))])
    },
    notes: ['order', 'audit'],
    cents: 70,
  },
  'a transaction pauses for longer than the lock timeout while another one is waiting': {
    only: ['driver', 'sequelize'],
    async run(db, sql) {
      const hasWritten = Promise.withResolvers<void>()
      const slow = db.transaction(async (own) => {
        await own(sql.note('order'))
        hasWritten.resolve()
        await pause(longPauseMs)
        await own(sql.note('shipment'))
      })
      await Promise.all([slow, hasWritten.promise.then(() => db.transaction((own) => own(sql.note('audit'))))])
    },
    notes: ['order', 'shipment', 'audit'],
  },
  'one function uses two open transactions alternately': {
    only: ['driver', 'kysely', 'knex', 'sequelize', 'typeorm'],
    async run(db, sql) {
      const [first, second] = [await db.begin?.(), await db.begin?.()]
      for (const round of [0, 1]) {
        await first?.query(sql.note(`first ${round}`))
        await second?.query(sql.note(`second ${round}`))
      }
      await first?.commit()
      await second?.commit()
    },
    notes: [...numbered('first', 2), ...numbered('second', 2)],
  },
  'a transaction asks for its last id after a write through the pool to another table': {
    run: (db, sql, dialect) =>
      db.transaction(async (own) => {
        await own(sql.note('order'))
        await db.pool(sql.setBalance(70))
        const [note] = await own(sql.idOf('order'))
        const asked = [sql.lastId, ...(dialect === 'PostgreSQL' ? ["select currval('note_id_seq') as id"] : [])]
        for (const text of asked) {
          const [last] = await own(text)
          if (Number(last?.['id']) !== Number(note?.['id'])) return 'another id'
        }
        return 'its own id'
      }),
    value: 'its own id',
    notes: ['order'],
    cents: 70,
  },
  'a read is followed by a transaction that locks a row and reads it again': {
    async run(db, sql) {
      await db.pool(sql.balance)
      return await db.transaction(async (own) => {
        await own(`${sql.balance} for update`)
        const [account] = await own(sql.balance)
        await own(sql.setBalance(Number(account?.['cents']) - 30))
        return Number(account?.['cents'])
      })
    },
    value: 100,
    notes: [],
    cents: 70,
  },
  'a transaction queries the pool right after a pause': {
    run: (db, sql) =>
      db.transaction(async (own) => {
        await own(sql.note('order'))
        await pause(shortPauseMs)
        const [account] = await db.pool(sql.balance)
        await own(sql.setBalance(Number(account?.['cents']) - 30))
      }),
    notes: ['order'],
    cents: 70,
  },
  // The default budget would not be enough if each query of the pool waited for the lock timeout.
  'twelve transactions in a loop each pause and then query the pool': {
    async run(db, sql) {
      for (let round = 0; round < 12; round += 1) {
        await db.transaction(async (own) => {
          await own(sql.note(`order ${round}`))
          await pause(shortPauseMs)
          await db.pool(round % 2 === 0 ? sql.balance : sql.note(`audit ${round}`))
        })
      }
    },
    notes: [...numbered('order', 12), ...numbered('audit', 12).filter((_, round) => round % 2 === 1)],
  },
  // The default budget would not be enough if the pauses were taken one after another.
  'thirty parallel transactions each pause': {
    async run(db, sql) {
      const order = (number: number) =>
        db.transaction(async (own) => {
          await own(sql.note(`order ${number}`))
          await pause(400)
          await own(sql.note(`shipment ${number}`))
        })
      await Promise.all(Array.from({ length: 30 }, (_, number) => order(number)))
    },
    notes: [...numbered('order', 30), ...numbered('shipment', 30)],
  },
}

function statementsOf(dialect: Dialect, run: number): Statements {
  return {
    note: (text) => `insert into note (run, text) values (${run}, '${text}')`,
    lastId: `select ${dialect === 'PostgreSQL' ? 'lastval()' : 'last_insert_id()'} as id`,
    idOf: (text) => `select id from note where run = ${run} and text = '${text}'`,
    balance: `select cents from account where id = ${run}`,
    setBalance: (cents) => `update account set cents = ${cents} where id = ${run}`,
  }
}

function defineService(name: string, resource: Resource<object>, work: (run: number) => Promise<unknown> | undefined) {
  return defineParticipant({ name, resource, operations: { work } })
}

const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource({}),
  operations: { take: (item: string, { table }) => table.add(item, -1) },
})
type Services = { stock: typeof stock } & Record<`${string}-service`, ReturnType<typeof defineService>>

const running = new AsyncDisposableStack()
let world: Awaited<ReturnType<typeof startInProcess>>['world']
let verdict: Verdict<Services>

beforeAll(async () => {
  world = running.use(await startInProcess()).world
  running.use(await stock.serve({ world }))
  verdict = running.use(await connect<Services>({ world, owner: 'checkout' }))
})
afterAll(() => running.disposeAsync())

describe.each(dialects)('on %s', (dialect) => {
  let server: Server
  beforeAll(async () => {
    server = await startServer(dialect)
    return () => server[Symbol.asyncDispose]()
  })

  describe.each(Object.entries(libraries))('with %s', (library, open) => {
    const name = `${library}-${dialect.toLowerCase()}-service` as const
    const works: (() => Promise<unknown>)[] = []
    let database: Database
    let db: Library
    beforeAll(async () => {
      database = await server.create(
        library,
        'create table note (id serial primary key, run integer, text varchar(40))',
        'create table account (id integer primary key, cents integer)',
      )
      db = await open(dialect, database.url)
      const service = defineService(name, db.resource, (run) => works[run]?.())
      const serving = await service.serve({ world })
      return async () => {
        await serving.stop()
        await db.close()
      }
    })

    const places = library === 'driver' || library === 'knex' ? ['an operation', 'the callback'] : ['an operation']
    const cases = Object.entries(programs)
      .filter(([, { only }]) => only?.includes(library) ?? true)
      .flatMap(([title, program]) => places.map((place) => [title, place, program] as const))

    // They run concurrently so that their pauses overlap.
    test.concurrent.for(cases)('%s, in %s', async ([, place, program], { expect }) => {
      const run = works.length
      const sql = statementsOf(dialect, run)
      const work = () => program.run(db, sql, dialect)
      works.push(work)
      await database.query(`insert into account values (${run}, 100)`)

      const { value } = await verdict.transaction(async (tx) => {
        await tx.on('stock').take(`${name} ${run}`)
        return await (place === 'an operation' ? tx.on(name).work(run) : work())
      })

      expect(value).toEqual(program.value)
      const stored = async () => ({
        notes: (await database.query(`select text from note where run = ${run}`))
          .map(({ text }) => String(text))
          .toSorted(),
        accounts: await database.query(sql.balance),
      })
      await expect
        .poll(stored, { timeout: 30_000 })
        .toEqual({ notes: program.notes.toSorted(), accounts: [{ cents: program.cents ?? 100 }] })
    })
  })
})
