import { join } from 'node:path'
import pg from 'pg'
import { type Contract, LeaseUnavailable, startService } from 'verdict'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { postgresPrograms, startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { verdict } from '../../../infra/servers/verdict.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'

// Checks docs/operate/scaling.md. Each group has one instance of `orders`, and both call the same instance of `stock`.

type Stock = Contract<{ add(item: string): Promise<void> }>

type Orders = Awaited<ReturnType<typeof startOrders>>

const patience = { timeout: 70_000, interval: 100 }
const stack = new AsyncDisposableStack()
const clusters = new Map<string, Cluster>()
let natsPort: number
let postgresPort: number
let main: Orders
let second: Orders
let stock: Awaited<ReturnType<typeof startStock>>

const loginOf = (user: string): string => `nats://${user}:password@127.0.0.1:${natsPort}`
const at = (database: string) => ({ url: `postgres://postgres@127.0.0.1:${postgresPort}/${database}` })
const addItem = 'insert into items values ($1, 1) on conflict (name) do update set count = items.count + 1'

/** The count of an item in `orders` and in `stock`. */
const countsOf = (item: string): Promise<unknown[]> =>
  Promise.all(
    ['orders', 'stock'].map(
      async (name) => (await query(at(name), 'select count from items where name = $1', [item]))[0]?.['count'],
    ),
  )

function optionsOf(name: string) {
  const database = stack.adopt(new pg.Pool({ connectionString: at(name).url }), (pool) => pool.end())
  const add = async (item: string): Promise<void> => void (await database.query(addItem, [item]))
  return { add, options: { name, database, servers: loginOf(name), signals: [] } }
}

async function startStock(group: string) {
  const { add, options } = optionsOf('stock')
  return stack.use(await startService({ ...options, group, callers: ['orders'], operations: { add } }))
}

async function startOrders(group: string) {
  const { add, options } = optionsOf('orders')
  const service = stack.use(
    await startService({
      ...options,
      group,
      callers: ['orders'],
      operations: { tick: (_input: undefined, { dueAt }) => add(`tick ${String(dueAt)}`) },
      schedules: { tick: '* * * * *' },
    }),
  )
  const order = (item: string, idempotencyKey: string | null = null) =>
    service.transaction(
      async (tx) => {
        await add(item)
        await tx.on<Stock>('stock').add(item)
        return group
      },
      { idempotencyKey },
    )
  return { service, add, order }
}

async function startGroup(group: string): Promise<void> {
  const cluster = clusters.get(group) ?? stack.use(await Cluster.create(['a']))
  clusters.set(group, cluster)
  await cluster.start({ args: ['--group', group], environment: { VERDICT_OWN_NATS: loginOf(`${group}-server`) } })
}

function operate(...args: string[]) {
  const databases = { PATH: postgresPrograms(), ORDERS: at('orders').url, STOCK: at('stock').url }
  return verdictUnder({ VERDICT_NATS_URL: loginOf('ops'), VERDICT_OWNER: 'ops', ...databases }, ...args)
}

describe.skipIf(!canRunServers())('two groups on a NATS with logins', () => {
  beforeAll(async () => {
    const postgres = stack.use(await startPostgres())
    postgresPort = postgres.port
    for (const name of ['orders', 'stock']) {
      await query(postgres, `create database ${name}`)
      await query(at(name), 'create table items (name text primary key, count int)')
    }
    const names = '--server-login main,second --participants orders,stock --clients orders,stock,ops --operators ops'
    const users = await verdict({}, 'group', 'permissions', ...names.split(' '))
    natsPort = stack.use(await startConfiguredNats(users.replaceAll(/\$NATS_PASSWORD_\w+/g, '"password"'))).port
    await startGroup('main')
    stock = await startStock('main')
    main = await startOrders('main')
    await main.order('before')
    await startGroup('second')
    second = await startOrders('second')
    await query(at('orders'), `delete from items where name like 'tick%'`)
  })
  afterAll(() => stack.disposeAsync())

  test('both groups commit at a service that was running before the second group existed', async () => {
    const results = await Promise.all([main.order('mug'), second.order('mug')])
    expect(results.map(({ receipt }) => receipt.id.split('_')[0])).toEqual(['main', 'second'])
    expect(await countsOf('mug')).toEqual([2, 2])
  })

  test('an idempotency key takes effect once in both groups', async () => {
    // Only the later of two instances in one process can use its own database, so the callback does not.
    const order = (group: string, orders: Orders): Promise<{ value: string }> =>
      orders.service
        .transaction(
          (tx) =>
            tx
              .on<Stock>('stock')
              .add('keyed')
              .then(() => group),
          { idempotencyKey: 'key', wait: 'applied' },
        )
        // A request that finds the key in use for too long is refused, and must be repeated.
        .catch((error) => (error.code === 'idempotency-key-in-use' ? order(group, orders) : Promise.reject(error)))
    const [one, other] = await Promise.all([order('main', main), order('second', second)])
    expect(one.value).toBe(other.value)
    expect(await countsOf('keyed')).toEqual([undefined, 1])
  })

  test('a client rejects an id of the other group', async () => {
    const id = main.service.newId()
    const foreign = { code: 'foreign-id' }
    await expect(second.service.outcome({ id })).rejects.toMatchObject(foreign)
    await expect(second.service.transaction(() => second.add('id'), { id })).rejects.toMatchObject(foreign)
  })

  test('each group has its own locks, elections, instance lists and settings', async () => {
    await using _held = await main.service.lock('report')
    await expect(stock.lock('report', { waitMs: 100 })).rejects.toThrow(LeaseUnavailable)
    await using _heldToo = await second.service.lock('report', { waitMs: 5_000 })
    const leadSecond = () => second.service.election('restock').lead(async () => {})
    await main.service.election('restock').lead(leadSecond) // Ends only if both lead at once.
    await using _entry = await main.service.service('render').register('address')
    using renderers = await second.service.service('render').watch()
    expect(renderers.current.size).toBe(0)
    await main.service.setting('limit').set(5)
    expect(await main.service.setting('limit').get()).toBeDefined()
    expect(await second.service.setting('limit').get()).toBeUndefined()
  })

  test('a deadlock between transactions of different groups is detected', async () => {
    const [inOrders, inStock] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const results = await Promise.allSettled([
      main.service.transaction(async (tx) => {
        inOrders.resolve(await main.add('mug'))
        await inStock.promise
        await tx.on<Stock>('stock').add('mug')
      }),
      second.service.transaction(async (tx) => {
        inStock.resolve(await tx.on<Stock>('stock').add('mug'))
        await inOrders.promise
        await second.add('mug')
      }),
    ])
    const failures = results.flatMap((result) => (result.status === 'rejected' ? [String(result.reason)] : []))
    expect(failures).toEqual([expect.stringMatching(/deadlock/i)])
  })

  test('snapshots and system backups refuse services at which the other group has committed', async () => {
    await expect(main.service.snapshot(['orders', 'stock'], async () => {})).rejects.toThrow(/second_/)
    const data = clusters.get('main')?.member('a').data ?? ''
    const files = ['--data-folder', join(data, 'a'), '--group-file', join(data, 'manifest.json')]
    const backup = await operate(
      'backup',
      '--to',
      `${data}-backup`,
      ...files,
      '--database',
      'orders=ORDERS',
      'stock=STOCK',
    )
    expect(backup.err).toMatch(/second_/)
    expect(backup.code).not.toBe(0)
  })

  test('the deferred calls of both groups run', async () => {
    for (const { service, add } of [main, second])
      await service.transaction(async (tx) => {
        await add('deferred')
        tx.after<Stock>('stock').add('deferred')
      })
    await expect.poll(() => countsOf('deferred'), patience).toEqual([2, 2])
  })

  test('the second group commits and is healthy while the first is down', async () => {
    await clusters.get('main')?.member('a').kill()
    await stock.stop()
    stock = await startStock('main')
    await second.order('alone')
    expect(await countsOf('alone')).toEqual([1, 1])
    const status = await operate('status', '--group', 'second')
    expect(status).toMatchObject({ code: 0, out: expect.not.stringContaining('main_') })
    await startGroup('main')
  })

  test('a schedule runs once, although its instances use different groups', async () => {
    const ticks = () => query(at('orders'), `select distinct count from items where name like 'tick%'`)
    await expect.poll(ticks, patience).not.toEqual([])
    await expect.poll(() => query(at('orders'), 'select from verdict.call'), patience).toEqual([])
    expect(await ticks()).toEqual([{ count: 1 }])
  })
})

test.skipIf(!canRunServers())('a token does not let a second group use the NATS of the servers', async () => {
  await using first = await Cluster.create(['a'])
  await using other = await Cluster.create(['a'])
  await first.start()
  const environment = { VERDICT_OWN_NATS: await first.addressFor('ops', '--role', 'operator') }
  other.member('a').start({ args: ['--group', 'second'], secret: first.secret, environment })
  await expect.poll(() => other.member('a').log.join(), patience).toMatch(/NATS does not let/)
  expect(await other.member('a').isReady()).toBe(false)
})
