// The check of sockets with the real clients of Redis, mail and MySQL, and the check of queues below an ORM.
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pLimit from 'p-limit-3'
import { Sequelize } from 'sequelize'
import { outside, startService } from 'verdict'
import 'verdict/mysql'
import { rehearse, startInProcess } from 'verdict/testing'
import { afterAll, expect, test } from 'vitest'
import { mariaDbPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { Process } from '../../../infra/servers/process.ts'
import { condaForgeCommands, installedProgram } from '../../../infra/servers/programs.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { trustedCertificate } from '../../../packages/http/test/network.ts'
import { addByPnpm, newProject } from '../install/new-project.ts'
import { escapesOf, listen, secret } from './reports.ts'

process.env['VERDICT_ESCAPES'] = 'warn'
const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
running.use(collectWarnings())
const project = running.use(newProject())
await addByPnpm(project, '--ignore-scripts', 'ioredis', 'redis', 'nodemailer', 'smtp-server', 'mysql', 'mariadb')
const load = createRequire(project.path('package.json'))

const [host, port] = ['127.0.0.1', await freePort()]
const program = installedProgram('redis-server') ?? join(condaForgeCommands('redis-server') ?? '', 'redis-server')
const command = [program, '--bind', host, '--port', String(port), '--save', ''] as const
await running.use(new Process({ name: 'redis', command, ready: /Ready to accept/ })).start()
const redis = running.adopt(new (load('ioredis').Redis)({ host, port }), (each) => each.disconnect())
await redis.ping()

const server = running.use(await startMysql(mariaDbPrograms() ?? expect.unreachable('The server is not installed.')))
const address = { host, port: server.port, user: 'root' }
const mariadb = running.adopt(await load('mariadb').createConnection(address), (each) => each.end())
await mariadb.query('set global transaction isolation level read committed')
await mariadb.query('create database shop')
await mariadb.query('create table shop.orders (name text)')
const sequelize = new Sequelize(new URL('/shop', server.url).href, { logging: false })
running.defer(() => sequelize.close())
running.use(await startInProcess({ participants: {} }))
const verdict = running.use(await startService({ name: 'orders', database: sequelize }))

const insert = (): Promise<unknown> => sequelize.query("insert into orders values ('mug')")
const transact = (work: () => unknown): Promise<unknown> => verdict.transaction(() => insert().then(work))
const escapesIn = (work: () => unknown): Promise<string[]> => escapesOf(() => transact(work))
const report = (text: string): unknown[] => [expect.stringMatching(`${text} at \\S+clients.slow.test.ts:\\d+`)]

test('a rehearsal reports the command, the client, the line and the remedy', async () => {
  const source = `exports.announce = (redis) => async () => {${'\n'.repeat(40)}  await redis.publish('placed', 1)\n}`
  writeFileSync(project.path('orders.js'), source)
  const run = (): Promise<unknown> => transact(load('./orders.js').announce(redis))
  const { escapes } = await rehearse({ reset() {}, run, check() {} })
  expect(escapes.map((text) => text.replace(/\S+orders\.js/, 'orders.js'))).toEqual([
    'A transaction sent PUBLISH through ioredis at orders.js:41:15. An abort does not undo that, and a retry repeats it. Move the call into afterCommit(() => …), or use tx.after if it must not be lost. If it only reads, or may outlive an abort, wrap it in outside(() => …).',
  ])
})

test('only the commands and scripts of Redis that write are reported', async () => {
  redis.defineCommand('price', { numberOfKeys: 0, lua: "return redis.call('get', 'a')" })
  expect(await escapesIn(() => Promise.all([redis.get('SET'), redis.price(), redis.price()]))).toEqual([])
  expect(await escapesIn(() => redis.multi().get('a').set('a', secret).exec())).toEqual(report('SET through ioredis'))
  expect(await escapesIn(() => redis.eval("redis.call('del', 'a')", 0))).toEqual(report('a script through ioredis'))
})

test('the remedy for a lock in Redis is not afterCommit', async () => {
  const [message] = await escapesIn(() => redis.set('mug', secret, 'PX', 100, 'NX'))
  expect(message).toContain('Acquire it before the transaction')
  expect(message).not.toContain('afterCommit')
})

test('a write in outside is not reported if node-redis sends it together with a read', async () => {
  const client = await load('redis').createClient({ socket: { host, port } }).connect()
  running.defer(() => client.close())
  const write = (): unknown => client.set('a', secret)
  expect(await escapesIn(() => Promise.all([client.get('a'), outside(write)]))).toEqual([])
  expect(await escapesIn(write)).toEqual(report('SET through @redis/client'))
})

test('an email over TLS is reported', async () => {
  const options = { ...trustedCertificate(), secure: true, authOptional: true, disableReverseLookup: true }
  const smtp = new (load('smtp-server').SMTPServer)(options)
  const mailer = load('nodemailer').createTransport({ host, port: await listen(smtp.server), secure: true })
  const mail = { from: 'shop@example.com', to: 'anna@example.com', text: secret }
  expect(await escapesIn(() => mailer.sendMail(mail))).toEqual(report('data through nodemailer'))
})

test('only the writes of unknown MySQL clients are reported', async () => {
  const pool = running.adopt(load('mysql').createPool(address), (each) => each.end())
  const query = promisify((text: string, done: () => void) => pool.query(text, done))
  const text = `insert into shop.orders values ('${secret}')`
  await query('select 1')
  expect(await escapesIn(() => Promise.all([query('select 1'), mariadb.execute('select 1')]))).toEqual([])
  expect(await escapesIn(() => query(text))).toEqual(report('INSERT through mysql'))
  expect(await escapesIn(() => mariadb.execute(text))).toEqual(report('INSERT through mariadb'))
})

test('a rehearsal finds a shared queue above an ORM', async () => {
  const limit = pLimit(1)
  const run = (): Promise<unknown> => transact(() => limit(() => sequelize.query('select sleep(0.1)')).then(insert))
  const { escapes } = await rehearse({ reset() {}, run, check() {} })
  // The first transaction may also return while it still runs the job of the second.
  const others = escapes.filter((text) => !text.includes('returned while «select sleep(…)» was still running'))
  expect(others).toEqual(report('waited for p-limit'))
})
