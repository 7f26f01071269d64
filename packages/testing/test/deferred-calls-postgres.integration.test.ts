import { connect } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { groupOf } from '@verdict/protocol'
import pg from 'pg'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { type InProcess, startInProcess } from '../src/index.ts'

let server: PostgresServer
let pool: pg.Pool
let verdict: InProcess

beforeAll(async () => {
  server = await startPostgres()
  pool = new pg.Pool({ connectionString: server.url })
  await pool.query('create table placed (id text primary key); create table published (id text, by text, key text)')
  await pool.query('create table sent (id text, key text)')
  verdict = await startInProcess()
})
afterAll(async () => {
  await verdict.stop()
  await pool.end()
  await server.stop()
})

/** An instance of the service, with a separate pool. */
function define(by: string, own: pg.Pool) {
  return defineParticipant({
    name: 'orders',
    resource: postgres(own),
    operations: {
      publish: (id: string, { db, key }) =>
        db.query('insert into published values ($1, $2, $3)', [id, by, key]).then(() => {}),
    },
  })
}

const published = async (id: string) => (await pool.query('select by, key from published where id = $1', [id])).rows

test('a service writes to its own database, and another instance runs the deferred call', async () => {
  const [front, back] = [new pg.Pool({ connectionString: server.url }), new pg.Pool({ connectionString: server.url })]
  const { world } = verdict
  const orders = define('front', front)
  const serving = await orders.serve({ world, settings: { callsAtOnce: 0 } })
  const client = await connect<{ orders: typeof orders }>({ owner: 'shop', world })
  const place = async (id: string) =>
    client.transaction(async (tx) => {
      await front.query('insert into placed values ($1)', [id])
      tx.after('orders').publish(id)
      if (id === 'wrong') throw new Error('no')
    })
  const { receipt } = await place('1')
  expect(receipt.participants).toEqual(['orders'])
  await expect(place('wrong')).rejects.toThrow('no')
  expect(await published('1')).toEqual([])
  const other = await define('back', back).serve({ world, settings: { callLookMs: 50 } })
  await place('2')
  await vi.waitFor(async () => expect(await published('2')).toHaveLength(1))
  await vi.waitFor(async () => expect(await published('1')).toMatchObject([{ by: 'back' }]))
  expect(await published('wrong')).toEqual([])
  expect((await pool.query('select from verdict.call')).rowCount).toBe(0)
  await client.close()
  await Promise.all([serving.stop(), other.stop()])
  await Promise.all([front.end(), back.end()])
})

test('an instance that stops during a call leaves it to another one', async () => {
  const { world } = verdict
  const [mine, others] = [new pg.Pool({ connectionString: server.url }), new pg.Pool({ connectionString: server.url })]
  const begun = Promise.withResolvers<string>()
  const hanging = defineParticipant({
    name: 'orders',
    resource: postgres(mine),
    operations: {
      async publish(id: string, { db, key }) {
        await db.query("insert into published values ($1, 'hanging', $2)", [id, key])
        begun.resolve(key)
        await new Promise(() => {})
      },
    },
  })
  const serving = await hanging.serve({ world, settings: { drainMs: 50 } })
  const client = await connect<{ orders: typeof hanging }>({ owner: 'shop', world })
  await client.transaction((tx) => tx.after('orders').publish('3'))
  const key = await begun.promise
  await serving.stop()
  expect(await published('3')).toEqual([])
  const other = await define('other', others).serve({ world, settings: { callLookMs: 50 } })
  await vi.waitFor(async () => expect(await published('3')).toEqual([{ by: 'other', key }]))
  await client.close()
  await other.stop()
  await Promise.all([mine.end(), others.end()])
})

// Both participants use one database, so a call is in the same table before and after it is forwarded.
test('a service writes to its own database while the mailer is down, and the mailer runs the call once it is back', async () => {
  const { world } = verdict
  const own = new pg.Pool({ connectionString: server.url })
  const orders = defineParticipant({
    name: 'orders',
    resource: postgres(own),
    operations: { place: (id: string, { db }) => db.query('insert into placed values ($1)', [id]).then(() => {}) },
  })
  const mailer = defineParticipant({
    name: 'mailer',
    resource: postgres({ connectionString: server.url }),
    operations: {
      send: (id: string, { sql, key }) => sql.query('insert into sent values ($1, $2)', [id, key]).then(() => {}),
    },
  })
  await using _ = await orders.serve({ world })
  await using client = await connect<{ orders: typeof orders; mailer: typeof mailer }>({ owner: 'orders', world })
  const { receipt } = await client.transaction(async (tx) => {
    await own.query("insert into placed values ('4')")
    tx.after('mailer').send('4')
  })
  expect(receipt).toMatchObject({ participants: ['orders'], path: 'lone' })
  // An operation of this process has used the database, and not the transaction callback itself.
  await client.transaction(async (tx) => {
    await tx.on('orders').place('5')
    tx.after('mailer').send('5')
  })
  await verdict.idle()
  const rows = async () => (await pool.query('select participant, called from verdict.call')).rows
  const stored = { participant: 'orders', called: 'mailer' }
  expect(await rows()).toEqual([stored, stored])
  await using __ = await mailer.serve({ world })
  await verdict.idle()
  const sent = (await pool.query('select id, key from sent order by id')).rows
  expect(sent).toMatchObject([{ id: '4', key: `${receipt.id}.1.orders` }, { id: '5' }])
  const remembered = { participant: '(received)', called: '' }
  expect(await rows()).toEqual([remembered, remembered])
  await own.end()
})

test('100,000 calls that wait for a service that is down do not delay a call to another service', async () => {
  const { world } = verdict
  const orders = defineParticipant({
    name: 'orders',
    resource: postgres({ connectionString: server.url }),
    operations: { publish: (id: string, { sql }) => sql.query('insert into sent values ($1)', [id]).then(() => {}) },
  })
  const mailer = defineParticipant({
    name: 'mailer',
    resource: postgres({ connectionString: server.url }),
    operations: { send: (id: string, { sql }) => sql.query('insert into sent values ($1)', [id]).then(() => {}) },
  })
  await using _ = await orders.serve({ world })
  await using __ = await mailer.serve({ world })
  await using client = await connect<{ orders: typeof orders; mailer: typeof mailer }>({ owner: 'shop', world })
  const defer = async (id: string) =>
    client.transaction(async (tx) => {
      await tx.on('orders').publish(`${id} placed`)
      tx.after('orders').publish(`${id} published`)
      tx.after('mailer').send(`${id} sent`)
    })
  const { receipt } = await defer('6')
  await verdict.idle()
  await pool.query(
    `insert into verdict.call (participant, key, group_id, called, operation, input, due)
     select 'orders', $1 || '.' || n, $2, 'post', 'print', '', now() - interval '1 hour' from generate_series(1000, 100999) n`,
    [receipt.id, groupOf(receipt.id)],
  )
  await defer('7')
  const sent = async () => (await pool.query("select id from sent where id like '7 %' order by id")).rows
  await vi.waitFor(async () => expect(await sent()).toHaveLength(3), { timeout: 10_000 })
  expect((await pool.query("select from verdict.call where called = 'post'")).rowCount).toBe(100_000)
})
