import { join } from 'node:path'
import pg from 'pg'
import { startService } from 'verdict'
import type { RunningDev } from 'verdict/cli'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type Database, startServer } from '../0.3.0/servers.ts'
import {
  freePort,
  freePorts,
  loadPrisma8,
  startVerdict,
  startVerdictServer,
  temporaryFolder,
  verdict,
  whyNoNatsServer,
} from '../surroundings.ts'

const running = new AsyncDisposableStack()
let database: Database
let servers: string

beforeAll(async () => {
  const server = running.use(await startServer('PostgreSQL'))
  database = await server.create('bank', 'create table account (id text primary key, cents int not null)')
  vi.stubEnv('BANK_URL', database.url)
  running.defer(() => void vi.unstubAllEnvs())
  const folder = join(running.use(temporaryFolder()).path, 'dev')
  const address = ['--host', '127.0.0.1', '--port', String(await freePort())]
  const dev = await startVerdict(['dev', '--json', '--broker', 'own', '--folder', folder, ...address], {}, /^\{.*\}$/)
  running.defer(async () => void (await dev.stop('SIGINT')))
  servers = (JSON.parse(dev.line) as RunningDev).url
})
afterAll(() => running.disposeAsync())

function startBank(client: object, at = servers) {
  const settings = { maxHazardPauseMs: 30_000 }
  return startService({ name: 'bank', database: client, servers: at, settings, signals: [] })
}

test('a client of Prisma 8 joins transactions', async () => {
  await using end = new AsyncDisposableStack()
  const pool = end.adopt(new pg.Pool({ connectionString: database.url }), (each) => each.end())
  const db = loadPrisma8().client({ pg: pool })
  const bank = end.use(await startBank(db))
  const aborting = bank.transaction(async () => {
    await db.orm.public.account.create({ id: 'ann', cents: 7 })
    throw new Error('The customer has cancelled.')
  })
  await expect(aborting).rejects.toThrow('The customer has cancelled.')
  await bank.transaction(async () => await db.orm.public.account.create({ id: 'bob', cents: 7 }))
  expect(await database.query('select * from account')).toEqual([{ id: 'bob', cents: 7 }])
})

test('doctor --database accepts --durability without --trial', async () => {
  await using end = new AsyncDisposableStack()
  end.use(await startBank(end.adopt(new pg.Pool({ connectionString: database.url }), (pool) => pool.end())))
  const args = ['doctor', '--database', 'BANK_URL', '--durability', 'trust-storage']
  const { code, out, err } = await verdict(args, { VERDICT_NATS_URL: servers })
  expect(code, out + err).toBe(0)
})

test.skipIf(whyNoNatsServer() !== undefined)('service recover needs only a token and a database', async () => {
  await using end = new AsyncDisposableStack()
  const data = join(end.use(temporaryFolder()).path, 'data')
  const port = await freePorts()
  const environment = { VERDICT_SECRET: (await verdict(['secret'])).out.trim(), VERDICT_PEERS: `a=127.0.0.1:${port}` }
  const addresses = ['--listen', '127.0.0.1', '--http-host', '127.0.0.1', '--http-port', String(port + 2)]
  const server = await startVerdictServer(['--name', 'a', '--data', data, ...addresses], environment)
  end.defer(async () => void (await server.stop('SIGTERM')))
  const token = (await verdict(['token', 'bank'], environment)).out.trim()
  const pool = end.adopt(new pg.Pool({ connectionString: database.url }), (each) => each.end())
  end.use(await startBank(pool, token))
  const args = ['service', 'recover', 'bank', '--database', 'BANK_URL', '--wait', '5']
  await expect.poll(() => verdict(args, { VERDICT_NATS_URL: token })).toMatchObject({ code: 0 })
})
