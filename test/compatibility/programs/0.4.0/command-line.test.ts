import { execFile } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { connect, defineParticipant, type Verdict } from 'verdict'
import type { GroupStatus, RunningDev, SystemBackup } from 'verdict/cli'
import { lmdb } from 'verdict/lmdb'
import { type PostgresSession, postgres } from 'verdict/postgres'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { type Database, type Server, startServer } from '../0.3.0/servers.ts'
import { freePort, postgresPrograms, startNats, startVerdict, temporaryFolder, verdict } from '../surroundings.ts'

const running = new AsyncDisposableStack()
const folder = running.use(temporaryFolder()).path
const confirmed = ['--by', 'alice', '--because', 'it was merged into orders', '--yes']
const attempts: unknown[] = []

const defineOrders = (connectionString: string) =>
  defineParticipant({
    name: 'orders',
    resource: postgres({ connectionString }),
    operations: {
      async place(id: number, { sql }: PostgresSession) {
        await sql.query('insert into orders values ($1)', [id])
      },
      remind: (_id: number) => undefined,
      print(_id: number, { attempt }) {
        attempts.push(attempt)
        throw new Error('The printer is off.')
      },
    },
    outbox: { print: { attempts: 1 } },
  })
type Services = { orders: ReturnType<typeof defineOrders> }

let dev: RunningDev
let server: Server
let database: Database
let client: Verdict<Services>

const run = (...args: readonly string[]) => verdict([...args, '--json'], { VERDICT_NATS_URL: dev.url })

/** Runs a command that has to succeed, and returns what it prints for programs. */
async function command<T>(...args: readonly string[]): Promise<T> {
  const done = await run(...args)
  expect(done, args.join(' ')).toMatchObject({ code: 0 })
  return JSON.parse(done.out) as T
}

async function serviceNamed(name: string): Promise<unknown> {
  const { services } = JSON.parse((await run('status')).out) as GroupStatus
  return services?.find((service) => service.name === name)
}

beforeAll(async () => {
  const servers = running.adopt(await startNats(), (nats) => nats.stop()).url
  const port = String(await freePort())
  const flags = ['--json', '--servers', servers, '--console-port', port, '--folder', join(folder, 'dev')]
  const started = await startVerdict(['dev', ...flags], {}, /^\{.*\}$/)
  running.defer(async () => void (await started.stop('SIGINT')))
  dev = JSON.parse(started.line) as RunningDev
  server = running.use(await startServer('PostgreSQL'))
  database = await server.create('orders', 'create table orders (id integer)')
  running.use(await defineOrders(database.url).serve({ servers, onEvent: () => undefined }))
  client = running.use(await connect<Services>({ servers, owner: 'shop' }))

  const resource = lmdb({ path: join(folder, 'coupons'), durability: 'weak' })
  await using _coupons = await defineParticipant({ name: 'coupons', resource }).serve({ servers })
  await vi.waitFor(async () => expect(await serviceNamed('coupons')).toMatchObject({ instances: 1 }), 60_000)
})
afterAll(() => running.disposeAsync())

test('status lists the services and the findings', async () => {
  await expect
    .poll(() => serviceNamed('orders'))
    .toMatchObject({ instances: 1, database: 'ok', versions: [expect.any(String)] })
  expect(JSON.parse((await run('status')).out)).toMatchObject({ findings: expect.any(Array) })
})

test('txn search finds a transaction by a part of its label', async () => {
  const id = client.newId()
  await client.transaction((tx) => tx.on('orders').place(1), { id, about: 'order 1 of anna', budgetMs: 30_000 })
  expect(await command('txn', 'search', 'of anna')).toMatchObject({
    group: dev.group,
    truncated: false,
    timedOut: expect.any(Boolean),
    transactions: [{ id, about: 'order 1 of anna', outcome: 'committed', source: 'record', at: expect.any(String) }],
  })
  await expect.poll(() => run('txn', 'search', 'of nobody')).toMatchObject({ code: 3 })
})

test('an operator retires a service, and restores it', async () => {
  expect(await run('service', 'retire', 'coupons', ...confirmed.slice(0, -1))).toMatchObject({ code: 5 })
  expect(await run('service', 'retire', 'vouchers', ...confirmed)).toMatchObject({ code: 3 })
  const service = { group: dev.group, participant: 'coupons' }
  expect(await command('service', 'retire', 'coupons', ...confirmed)).toMatchObject({ ...service, retired: true })
  await expect.poll(() => serviceNamed('coupons')).toMatchObject({ health: 'retired' })
  expect(await command('service', 'restore', 'coupons')).toMatchObject({ ...service, retired: false })
  await expect.poll(() => serviceNamed('coupons')).not.toMatchObject({ health: 'retired' })
})

interface Page {
  readonly next: string | null
  readonly calls: readonly { readonly key: string }[]
}
const listCalls = (...filter: string[]): Promise<Page> => command('call', 'list', 'orders', ...filter)

test('an operator pages through deferred calls, and stops and discards those of one operation', async () => {
  await client.transaction(async (tx) => {
    for (const id of [1, 2, 3]) tx.after('orders', { delayMs: 86_400_000 }).remind(id)
  })
  const reminders = ['--operation', 'remind']
  await expect.poll(() => listCalls(...reminders, '--all')).toMatchObject({ matching: 3 })
  const first = await listCalls(...reminders, '--limit', '2')
  const second = await listCalls(...reminders, '--after', first.next ?? '')
  expect([first.calls.length, second.calls.length, second.next]).toEqual([2, 1, null])
  expect(await listCalls(...reminders, '--older-than', '7d')).toMatchObject({ calls: [] })

  await command('call', 'stop', 'orders', ...reminders, '--state', 'waiting', ...confirmed)
  expect(await listCalls(...reminders, '--state', 'failed')).toMatchObject({ matching: 3 })
  await command('call', 'discard', 'orders', ...reminders, '--failed', ...confirmed)
  expect(await listCalls(...reminders, '--state', 'discarded')).toMatchObject({ matching: 3 })
})

test('a call fails after the attempts of its operation, and an operator retries it by a filter', async () => {
  await client.transaction(async (tx) => tx.after('orders').print(1))
  const failed = ['--operation', 'print', '--state', 'failed']
  await expect.poll(() => listCalls(...failed)).toMatchObject({ calls: [{ operation: 'print', tries: 1 }] })
  await command('call', 'retry', 'orders', ...failed, '--yes')
  await expect.poll(() => attempts).toEqual([1, 1])
})

test('group permissions limits whom a client may call, and can leave out the rights of an operator', async () => {
  const names = ['--manifest', dev.manifest, '--participants', 'orders,coupons', '--clients', 'shop']
  const { users } = await command<{ users: { user: string; additionalRoles?: string[]; publish: string[] }[] }>(
    ...['group', 'permissions', ...names, '--calls', 'shop=orders', '--no-replica-operator'],
  )
  const calls = users.find(({ user }) => user === 'shop')?.publish.filter((subject) => subject.includes('.call.'))
  const called = ['orders', 'coupons', '*', '>'].filter((name) =>
    calls?.some((subject) => subject.split('.')[3] === name),
  )
  expect(called).toEqual(['orders'])
  expect(users.flatMap(({ additionalRoles = [] }) => additionalRoles)).not.toContain('operator')
})

// The PostgreSQL from npm has no client programs.
test.skipIf(!existsSync(join(postgresPrograms(), 'pg_dump')))(
  'backup writes a folder that can be restored',
  async () => {
    await client.transaction((tx) => tx.on('orders').place(2))
    onTestFinished(() => void vi.unstubAllEnvs())
    vi.stubEnv('PATH', postgresPrograms())
    vi.stubEnv('ORDERS_DATABASE_URL', database.url)
    const to = join(folder, 'backup')
    const replica = ['--data-folder', join(folder, 'dev', 'group', 'n1'), '--group-file', dev.manifest]
    const words = ['backup', '--to', to, ...replica, '--servers', dev.url, '--database', 'orders=ORDERS_DATABASE_URL']
    expect(await run(...words)).toMatchObject({ code: 5 })
    expect(existsSync(to)).toBe(false)

    const backup = await command<SystemBackup>(...words, '--exclude', 'coupons')
    expect(backup).toMatchObject({
      group: dev.group,
      takenAt: expect.any(String),
      dumps: [{ file: 'orders.dump', database: 'orders', participants: ['orders'] }],
      excluded: ['coupons'],
      ignoredGroups: [],
    })
    expect(backup).toHaveProperty('lastDecision')
    expect(JSON.parse(readFileSync(join(to, 'backup.json'), 'utf8'))).toEqual(backup)

    const copy = await server.create('copy')
    await promisify(execFile)('pg_restore', ['--exit-on-error', '--dbname', copy.url, join(to, 'orders.dump')])
    expect(await copy.query('select id from orders where id = 2')).toEqual([{ id: 2 }])
    const restore = [
      'group',
      'restore',
      'n1',
      '--from',
      join(to, 'group'),
      '--folder',
      join(folder, 'restored'),
      '--yes',
    ]
    expect(await command(...restore)).toMatchObject({ group: dev.group })
  },
)
