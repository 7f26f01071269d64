// One order passes through a service for each database library. All called services share one database server.
import { expect, vi } from 'vitest'
import { advice, block, file } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'
import { expectTrueReplies, webService, withOrderRoute } from './library-programs.ts'

vi.setConfig({ hookTimeout: 600_000 }) // eleven services start one after another

const start = (database: string): string => `await startService({ name: 'stock', database: ${database} })`
const pg = block('docs/guides/libraries.md', 'new Pool')

advice('docs/guides/libraries.md', '| pg-promise | `db.$pool` |')
advice('docs/guides/libraries.md', 'Initialize the `DataSource` before you start the service.')
advice('docs/guides/libraries.md', '| the Sequelize instance |')
advice('docs/guides/libraries.md', '| the result of `MikroORM.init()` |')
advice('docs/guides/parts.md', '`currentSession(database).db`')

/** The set-up of each library, and the code with which it sends the statement `insert`. */
const libraries: Readonly<Record<string, readonly [string, string]>> = {
  pg: [pg, 'await pool.query(insert)'],
  drizzle: [
    `import { drizzle } from 'drizzle-orm/node-postgres'
    ${block('docs/guides/libraries.md', 'drizzle(')}`,
    'await db.execute(insert)',
  ],
  knex: [
    `import createKnex from 'knex'
    ${block('docs/guides/libraries.md', 'createKnex(')}`,
    `const [tenant, document] = [sku, { sku }]
    ${block('docs/guides/queries.md', 'app.tenant')}
    await knex.raw(insert)`,
  ],
  kysely: [
    `import { Kysely, PostgresDialect, sql } from 'kysely'
    ${pg.replace(/^await startService.*/m, '')}
    ${block('docs/guides/libraries.md', 'new Kysely')}`,
    'await sql.raw(insert).execute(db)',
  ],
  pgpromise: [
    `import pgPromise from 'pg-promise'
    const db = pgPromise()(connectionString)
    ${start('db.$pool')}`,
    'await db.tx((inner) => inner.none(insert))',
  ],
  typeorm: [
    `import { DataSource, EntitySchema } from 'typeorm'
    const entities = [new EntitySchema({ name: 'reservation', columns: { sku: { type: 'text', primary: true } } })]
    const dataSource = await new DataSource({ type: 'postgres', url: connectionString, entities }).initialize()
    ${start('dataSource')}`,
    `const [tenant, Reservation, reservation] = ['North', 'reservation', { sku }]
    ${block('docs/guides/queries.md', 'search_path')}
    await dataSource.query(insert)`,
  ],
  sequelize: [
    `import { Sequelize } from 'sequelize'
    const sequelize = new Sequelize(connectionString, { logging: false })
    ${start('sequelize')}`,
    'await sequelize.query(insert)',
  ],
  mikroorm: [
    `import { MikroORM } from '@mikro-orm/postgresql'
    const orm = await MikroORM.init({ clientUrl: connectionString, entities: [], discovery: { warnWhenNoEntities: false } })
    ${start('orm')}`,
    'await orm.em.fork().execute(insert)',
  ],
  session: [
    `import { drizzle } from 'drizzle-orm/node-postgres'
    import { currentSession, inTransaction } from 'verdict'
    import { postgres } from 'verdict/postgres'
    const database = postgres({ connectionString, db: (pool) => drizzle(pool) })
    ${start('database')}`,
    'if (inTransaction()) await currentSession(database).db.execute(insert)',
  ],
}
const names = Object.keys(libraries)

/** Runs a library's set-up under the name of the library, with a route that writes a note. */
function noteService(name: string, [setUp, write]: readonly [string, string]): string {
  const options = `name: '${name}', database: $1, http: app, routes: ['POST /notes/:sku'], callers: ['orders', 'stock'] })`
  return webService(`app.post('/notes/:sku', async ({ params: { sku } }, response) => {
      const insert = "insert into notes values ('${name}', '" + sku + "')"
      ${write}
      response.sendStatus(201)
    })
    ${setUp.replace(/name: 'stock', database: ([\w.$]+).*/, options)}`).replace('DATABASE_URL', 'STOCK_DATABASE_URL')
}

const stock = webService(`
  const pool = new Pool({ connectionString }).on('error', () => {})
  const calls = { ${names.map((name) => `${name}: process.env.${name.toUpperCase()}_URL`).join()} }
  app.post('/items/:sku/reservations', async ({ params: { sku } }, response) => {
    const { rowCount } = await pool.query('update items set free = free - 1 where sku = $1 and free > 0', [sku])
    await Promise.all(Object.values(calls).map((url) => fetch(url + '/notes/' + sku, { method: 'POST' })))
    response.sendStatus(rowCount === 1 ? 201 : 409)
  })
  const routes = ['POST /items/:sku/reservations']
  await startService({ name: 'stock', database: pool, calls, http: app, routes, callers: ['orders'] })`)

const orders = webService(`${block('docs/guides/postgres-js.md', 'import createSql')}
  ${withOrderRoute(block('docs/guides/postgres-js.md', 'tx.local'))}`)

const tenant = "tenant text default nullif(current_setting('app.tenant', true), '')"
const schema = `${file('examples/quickstart/stock.sql')}
  create table notes (library text, sku text, ${tenant});
  create table documents (sku text, ${tenant});
  create table reservation (sku text);
  create schema "North";
  create table "North".reservation (sku text);
  create function is_sku(text) returns boolean language sql as 'select true';
  -- Like code that uses an extension, this needs the schema public in the path.
  create function check_sku() returns trigger language plpgsql as 'begin perform is_sku(new.sku); return new; end';
  create trigger check_sku before insert on "North".reservation for each row execute function check_sku()`

testRecipes(
  {
    databases: {
      orders: { schema: file('examples/quickstart/orders.sql') },
      stock: { schema, settings: { max_connections: '200' } },
    },
    services: {
      ...Object.fromEntries(Object.entries(libraries).map(([name, code]) => [name, { code: noteService(name, code) }])),
      stock: { code: stock },
      orders: { code: orders },
    },
  },
  [
    {
      promise: 'all libraries commit together, and a tenant ends with its inner transaction',
      writes: ['orders', 'stock'],
      async prepare({ system, round }) {
        await system.database('stock').query(`insert into items values ('${round}', 1)`)
        // Requests outside a transaction leave idle connections in the pools, which a restart breaks.
        await Promise.all(names.map((name) => system.post(name, '/notes/plain')))
      },
      request: ({ system, round }) => system.post('orders', '/orders', { sku: `${round}` }),
      async check(result) {
        const read = (name: string, select: string) =>
          result.system.database(name).query(`${select} where sku = '${result.round}' order by 1`)
        const stored = await read('orders', 'select id from orders')
        const notes = names.toSorted().map((library) => ({ library, tenant: null }))
        expectTrueReplies(result, stored.length, 1)
        expect(await read('stock', 'select library, tenant from notes')).toEqual(stored.flatMap(() => notes))
        expect(await read('stock', 'select sku from "North".reservation')).toHaveLength(stored.length)
        expect(await read('stock', 'select sku from public.reservation')).toEqual([])
        expect(await read('stock', 'select tenant from documents')).toEqual(
          stored.map(() => ({ tenant: `${result.round}` })),
        )
      },
    },
  ],
)
