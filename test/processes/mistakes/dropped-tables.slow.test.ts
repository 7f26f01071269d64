import { inspect } from 'node:util'
import { mysql, schemaSql as mysqlSchemaSql } from '@verdict/mysql'
import { type BranchNote, defineParticipant, type Resource, type ResourceFacts } from '@verdict/participant'
import { postgres, schemaSql } from '@verdict/postgres'
import { participantName } from '@verdict/protocol'
import { systemClock, systemRandom, type World } from '@verdict/runtime'
import { startInProcess } from '@verdict/testing'
import { createConnection } from 'mysql2/promise'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { makeNote } from '../../../packages/participant/test/make-note.ts'
import { MemoryBus } from '../../../packages/testing/src/memory-bus.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'

// A schema tool drops Verdict's tables, while the service runs or before it starts.

const losses = vi.hoisted((): string[] => [])

// The real function logs each message only once in a process.
vi.mock('../../../packages/protocol/src/warning.ts', async (original) => ({
  ...(await original()),
  warnOnce: (message: string, { code }: { readonly code: string }) => {
    if (code === 'VERDICT_TABLES_LOST') losses.push(message)
  },
}))

beforeEach(() => {
  losses.length = 0
})

interface Session {
  readonly sql: { query(text: string): Promise<unknown> }
}

const participant = participantName('orders')
const onPostgres = {
  start: async () => startPostgres(),
  urlOf: (server: string, name: string) => server.replace(/postgres$/, name),
  run: (url: string, text: string): Promise<unknown[]> => query({ url }, text),
  resource: (connectionString: string): Resource<Session> => postgres({ connectionString }),
  prefix: 'verdict.',
  identity: 'version',
  schema: schemaSql(),
  dropAll: 'drop schema verdict cascade',
}
const onMysql = (programs: ReturnType<typeof mysqlPrograms>) =>
  programs && {
    start: async () => startMysql(programs),
    urlOf: (server: string, name: string) => `${server}/${name}`,
    async run(uri: string, text: string): Promise<unknown[]> {
      const connection = await createConnection({ uri, multipleStatements: true })
      try {
        return (await connection.query(text))[0] as unknown[]
      } finally {
        await connection.end()
      }
    },
    resource: (uri: string): Resource<Session> => mysql({ uri, allowRepeatableRead: true }),
    prefix: 'verdict_',
    identity: 'store',
    schema: mysqlSchemaSql(),
    dropAll: 'drop table verdict_branch, verdict_floor, verdict_store, verdict_call, verdict_schedule',
  }

/** A group that remembers stores, as in production. */
async function startGroup(): Promise<World> {
  const world: World = { clock: systemClock, random: systemRandom, bus: new MemoryBus() }
  const coordinator = await startMemoryReplica(world)
  onTestFinished(() => coordinator.stop())
  await expect.poll(() => coordinator.status().format).toBeGreaterThanOrEqual(2)
  return world
}

describe.each([
  ['PostgreSQL', onPostgres],
  ['MySQL', onMysql(mysqlPrograms())],
  ['MariaDB', onMysql(mariaDbPrograms())],
] as const)('on %s', (name, kind) => {
  if (kind === undefined) {
    test.skip('there is no server')
    return
  }
  let server: Awaited<ReturnType<typeof kind.start>>
  let url = ''
  let databases = 0
  beforeAll(async () => {
    server = await kind.start()
  })
  afterAll(() => server.stop())
  beforeEach(async () => {
    databases += 1
    await kind.run(server.url, `create database shop${databases}`)
    url = kind.urlOf(server.url, `shop${databases}`)
    await kind.run(url, 'create table orders (sku varchar(20))')
  })

  const drop = (tables: readonly string[]) =>
    kind.run(url, `drop table ${tables.map((table) => kind.prefix + table).join(', ')}`)
  const insertOrder = async ({ sql }: Session): Promise<void> =>
    void (await sql.query("insert into orders values ('mug')"))
  const define = () =>
    defineParticipant({
      name: 'orders',
      resource: kind.resource(url),
      operations: { place: (_: null, session: Session) => insertOrder(session) },
    })
  const serve = (world: World) => define().serve({ world })

  const start = async (at = url): Promise<{ readonly resource: Resource<Session> } & ResourceFacts> => {
    const resource = kind.resource(at)
    onTestFinished(() => resource.stop())
    return { resource, ...(await resource.start({ participant })) }
  }

  async function commit(resource: Resource<Session>, note: BranchNote = makeNote()) {
    const branch = await resource.open({ lockTimeoutMs: 1_000 })
    await insertOrder(branch.session)
    return await branch.commit({ ...note, rowAlways: true })
  }

  test('instances that start at once on a new database agree on its identity, and report no loss', async () => {
    const started = [...(await Promise.all([start(), start(), start(), start()])), await start()]
    expect(new Set(started.map(({ store }) => store?.lineage)).size).toBe(1)
    expect(losses).toEqual([])
  })

  test('a running service names the loss and the remedy to its callers, its log and operators', async () => {
    const { resource } = await start()
    await kind.run(url, kind.dropAll)
    const message = expect.stringMatching(/verdict.branch was dropped.*Restart all instances.*#schema-tools/)
    expect(await commit(resource)).toMatchObject({ kind: 'refused', reason: { message } })
    expect(losses).toContainEqual(message)
    expect(await kind.run(url, 'select sku from orders')).toEqual([])
    expect(JSON.stringify(await resource.examine?.())).toMatch(/dropped|tables of Verdict are missing/)
  })

  test("the error of one of Verdict's statements does not contain the statement's values", async () => {
    const { resource } = await start()
    await kind.run(url, kind.dropAll)
    const { id } = makeNote()
    const error = await resource.look(id).catch((thrown: unknown) => thrown)
    expect(error).toBeInstanceOf(Error)
    expect(inspect(error)).not.toContain(id)
  })

  test.each([[['call']], [['schedule']], [['call', 'schedule']]])(
    'a restart reports that %j was dropped, once, and keeps the identity of the database',
    async (tables) => {
      const before = await start()
      await drop(tables)
      const after = await start()
      await start()
      expect(losses).toEqual([
        expect.stringMatching(tables.includes('call') ? /calls .* are lost/ : /schedules will not/),
      ])
      expect(after).toMatchObject({ store: before.store, calls: expect.anything(), schedules: expect.anything() })
    },
  )

  test.each([[['branch']], [['floor']], [['branch', 'floor', 'call', 'schedule']], [['branch', kind.identity]]])(
    'R9: after %j was dropped, a restart reports it, and the database has a new identity that lasts',
    async (tables) => {
      const before = await start()
      await kind.run(url, `insert into ${kind.prefix}floor values ('other', 'main', '1')`)
      await drop(tables)
      const after = await start()
      expect(after.store?.lineage).not.toBe(before.store?.lineage)
      expect((await start()).store?.lineage).toBe(after.store?.lineage)
      expect(losses).toEqual([expect.stringContaining(kind.prefix + tables[0])])
      expect(await commit(after.resource)).toEqual({ kind: 'committed' })
    },
  )

  test.each(['another instance', 'an administrator'])(
    'R9: an instance neither aborts nor repeats a commit after %s has replaced its journal',
    async (actor) => {
      const { resource } = await start()
      const note = makeNote()
      expect(await commit(resource, note)).toEqual({ kind: 'committed' })
      if (actor === 'another instance') await drop(['branch']).then(() => start())
      else await kind.run(url, `${kind.dropAll}; ${kind.schema}`)
      await expect(resource.tombstone(note.id, note.digest)).rejects.toThrow()
      const reason = { message: expect.stringContaining('replaced while this instance was running') }
      expect(await commit(resource, note)).toMatchObject({ kind: 'refused', reason })
      expect(await kind.run(url, 'select sku from orders')).toHaveLength(1)
    },
  )

  test('R9: a group that remembers the database refuses every start after all tables were dropped', async () => {
    const world = await startGroup()
    await (await serve(world)).stop()
    await (await serve(world)).stop()
    expect(losses).toEqual([])
    await kind.run(url, kind.dropAll)
    for (const _ of ['the first start', 'the next start'])
      await expect(serve(world)).rejects.toThrow(
        /tables in it were dropped.*deferred calls.*verdict store moved orders/,
      )
  })

  test('a test suite may recreate all tables while its service runs, and drop them between starts', async () => {
    await using verdict = await startInProcess({ participants: {} })
    const order = () => verdict.client.transaction((tx) => tx.on<ReturnType<typeof define>>('orders').place(null))
    const serving = await serve(verdict.world)
    await kind.run(url, `${kind.dropAll}; ${kind.schema}`)
    await order()
    await serving.stop()
    await kind.run(url, kind.dropAll)
    await using _again = await serve(verdict.world)
    await order()
    expect(await kind.run(url, 'select sku from orders')).toHaveLength(2)
  })

  test('a login that may not create tables reports the loss, and starts once the printed SQL has run', async () => {
    const isPostgres = name === 'PostgreSQL'
    const repair = isPostgres ? schemaSql({ from: 3, role: 'clerk' }) : mysqlSchemaSql({ user: 'clerk' })
    const before = await start()
    await kind.run(url, isPostgres ? 'create role clerk login' : 'create user clerk; grant select on orders to clerk')
    if (name === 'MySQL') await kind.run(url, 'grant xa_recover_admin on *.* to clerk')
    await kind.run(url, repair)
    const asClerk = url.replace(/\/\/\w+@/, '//clerk@')
    expect((await start(asClerk)).store?.lineage).toBe(before.store?.lineage)
    await drop(['branch'])
    await expect(start(asClerk)).rejects.toThrow(/verdict (postgres schema --from 3|mysql schema)/)
    expect(losses).toEqual([expect.stringContaining('branch was dropped')])
    await kind.run(url, repair)
    expect((await start(asClerk)).store?.lineage).not.toBe(before.store?.lineage)
  })

  test.runIf(name === 'PostgreSQL')('tables of 0.2.0 get those of calls and schedules without a warning', async () => {
    const before = await start()
    await kind.run(url, 'drop table verdict.call, verdict.schedule; comment on table verdict.version is null')
    expect((await start()).store).toEqual(before.store)
    expect(losses).toEqual([])
  })
})
