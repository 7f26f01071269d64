import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { defineParticipant } from 'verdict'
import type { Reconciliation, RestoredSystem, RunningDev, ShownStore, SystemBackup } from 'verdict/cli'
import { lmdb } from 'verdict/lmdb'
import { postgres } from 'verdict/postgres'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { type Database, type Server, startServer } from '../0.3.0/servers.ts'
import {
  freePort,
  freePorts,
  postgresPrograms,
  startNats,
  startVerdict,
  startVerdictServer,
  temporaryFolder,
  verdict,
  whyNoNatsServer,
} from '../surroundings.ts'

const running = new AsyncDisposableStack()
const folder = running.use(temporaryFolder()).path
const confirmed = ['--by', 'alice', '--because', 'of a drill', '--yes']
let dev: RunningDev
let server: Server
let database: Database

/** Runs a command that has to succeed, and returns what it prints for programs. */
async function command<T>(servers: string, ...args: readonly string[]): Promise<T> {
  const { code, out, err } = await verdict([...args, '--json'], { VERDICT_NATS_URL: servers })
  expect(code, err).toBe(0)
  return JSON.parse(out) as T
}

beforeAll(async () => {
  const servers = running.adopt(await startNats(), (nats) => nats.stop()).url
  const flags = ['--servers', servers, '--console-port', String(await freePort()), '--folder', join(folder, 'dev')]
  const started = await startVerdict(['dev', '--json', ...flags], {}, /^\{.*\}$/)
  running.defer(async () => void (await started.stop('SIGINT')))
  dev = JSON.parse(started.line) as RunningDev
  server = running.use(await startServer('PostgreSQL'))
  database = await server.create('orders', 'create table orders (id integer)', 'insert into orders values (1)')
  const resource = postgres({ connectionString: database.url })
  running.use(await defineParticipant({ name: 'orders', resource }).serve({ servers }))
})
afterAll(() => running.disposeAsync())

test('group reconcile --apply finds nothing to decide in a healthy group', async () => {
  await expect
    .poll(() => command(dev.url, 'group', 'reconcile', '--apply', '--abort-unapplied', ...confirmed))
    .toMatchObject({ group: dev.group, transactions: [], unread: [] } satisfies Reconciliation)
})

// The PostgreSQL from npm has no client programs.
test.skipIf(!existsSync(join(postgresPrograms(), 'pg_dump')))(
  'restore fills a database from a backup, and changes nothing when it is repeated',
  async () => {
    const copy = await server.create('copy')
    onTestFinished(() => void vi.unstubAllEnvs())
    vi.stubEnv('PATH', postgresPrograms())
    vi.stubEnv('ORDERS_DATABASE_URL', database.url)
    vi.stubEnv('COPY_DATABASE_URL', copy.url)
    const backup = join(folder, 'backup')
    const replica = ['--data-folder', join(folder, 'dev', 'group', 'n1'), '--group-file', dev.manifest]
    // A new replica cannot be saved until it has written its state to disk.
    const { group, takenAt } = await vi.waitFor(
      () =>
        command<SystemBackup>(
          dev.url,
          'backup',
          '--to',
          backup,
          ...replica,
          '--database',
          'orders=ORDERS_DATABASE_URL',
        ),
      60_000,
    )

    const target = ['--folder', join(folder, 'restored'), '--database', 'orders=COPY_DATABASE_URL']
    for (const hasChanged of [true, false]) {
      const restored = await command(dev.url, 'restore', 'n1', '--from', backup, ...target, '--by', 'alice', '--yes')
      expect(restored).toMatchObject({ group, takenAt, hasChanged } satisfies RestoredSystem)
    }
    expect(await copy.query('select id from orders')).toEqual([{ id: 1 }])
  },
)

test.skipIf(whyNoNatsServer() !== undefined)('store moved records a further move only with --again', async () => {
  await using end = new AsyncDisposableStack()
  const port = await freePorts()
  const environment = { VERDICT_SECRET: (await verdict(['secret'])).out.trim(), VERDICT_PEERS: `a=127.0.0.1:${port}` }
  const addresses = ['--listen', '127.0.0.1', '--http-host', '127.0.0.1', '--http-port', String(port + 2)]
  const started = await startVerdictServer(['--name', 'a', '--data', join(folder, 'a'), ...addresses], environment)
  end.defer(async () => void (await started.stop('SIGTERM')))
  const servers = (await verdict(['token', 'stock'], environment)).out.trim()
  const operator = (await verdict(['token', 'alice', '--role', 'operator'], environment)).out.trim()
  const serveOn = (store: string) =>
    defineParticipant({ name: 'stock', resource: lmdb({ path: join(folder, store), durability: 'weak' }) }).serve({
      servers,
    })
  const move = (...flags: string[]) => command<ShownStore>(operator, 'store', 'moved', 'stock', ...flags)

  await (await serveOn('old')).stop()
  await move(...confirmed)
  end.use(await serveOn('new'))
  // Without --yes, the command succeeds once it sees that the service runs on the new store.
  await expect.poll(() => move(...confirmed.slice(0, -1))).toMatchObject({ left: null })
  expect(await move(...confirmed)).toMatchObject({ left: null })
  expect(await move(...confirmed, '--again')).toMatchObject({ left: { by: 'alice' } })
})
