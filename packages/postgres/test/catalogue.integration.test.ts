import { expect, test } from 'vitest'
import { Catalogue } from '../src/branch/catalogue.ts'
import { ClientFactory } from '../src/connection/client-factory.ts'
import { Connection } from '../src/connection/connection.ts'
import { TestDatabase } from './test-database.ts'

test('a search finds the settings of views, and reads the views again only after a change', async () => {
  await using db = await TestDatabase.make()
  await using end = new AsyncDisposableStack()
  const clients = new ClientFactory({ options: { connectionString: db.server.url } })
  const connection = end.adopt(await Connection.open({ clients, sessionSettings: {} }), (one) => one.destroy())
  const catalogue = new Catalogue(() => undefined)
  const countPages = async (): Promise<number> => {
    const text = `select pg_stat_get_xact_blocks_fetched(reltoastrelid)::int as pages from pg_class
      where relname = 'pg_rewrite'`
    return (await connection.query<{ pages: number }>({ text })).rows[0]?.pages ?? Number.NaN
  }
  const search = async () => {
    await connection.command('begin')
    const before = await countPages()
    await catalogue.search(connection)
    const readsViews = (await countPages()) - before >= largeViews
    await connection.command('rollback')
    return { settings: catalogue.last?.settings, readsViews }
  }
  const setting = (name: string): string => `create or replace view report as select set_config('${name}', 'on', true)`
  // These are stored outside the pages of pg_rewrite.
  const largeViews = 20
  const columns = Array.from({ length: 300 }, (_, n) => `${n} as c${n}`).join()
  await db.sql(Array.from({ length: largeViews }, (_, n) => `create view v${n} as select ${columns};`).join(''))

  await db.sql(setting('app.first'))
  expect(await search()).toEqual({ settings: ['app.first'], readsViews: true })
  expect(await search()).toEqual({ settings: ['app.first'], readsViews: false })
  await db.sql("create or replace view report as select 'none' as set_config")
  expect(await search()).toEqual({ settings: [], readsViews: true })
  await db.sql(setting('app.second'))
  expect(await search()).toEqual({ settings: ['app.second'], readsViews: true })
  await db.sql('drop view report')
  expect(await search()).toMatchObject({ settings: [] })
})
