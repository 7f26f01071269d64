import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { SystemBackup } from '@verdict/cli'
import { connect, type Verdict } from '@verdict/client'
import { defineParticipant, operation } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { type PostgresServer, postgresPrograms, startPostgres } from '../../../infra/servers/postgres.ts'
import { cleanEnvironment, lineOf, startOptions } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import { saveGroup } from '../../../packages/cli/src/commands/backup.ts'
import { releasedFields } from '../../../packages/cli/test/reference.ts'
import { type Ended, verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { refuseUnfinishedRestore } from '../../../packages/server/src/server/unfinished-restore.ts'
import { documentedCommands } from '../end-to-end/documented-commands.ts'

// Follows docs/operate/backup-and-restore.md. `orders` has its own database, and `payments` shares one with `ledger`.

const patience = { timeout: 60_000, interval: 50 }
const programs = postgresPrograms()
const password = 'hunter2'
const databases = { orders: 'orders', payments: 'payments', ledger: 'payments' } as const

/** Logins that each lack one permission of a client. */
const deniedSubjects = { first: 'call.*.cli', later: 'call.*.*.cli', leader: 'group.*.cli' }
const limited = Object.entries(deniedSubjects).map(([user, subject]) => ({
  user,
  password,
  permissions: { publish: { deny: [`verdict.v1.${subject}`] } },
}))
const natsUsers = `no_auth_user: all\nauthorization: ${JSON.stringify({ users: [{ user: 'all', password }, ...limited] })}`

const stack = new AsyncDisposableStack()
const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-backup-')))
const [backups, data, tools] = [join(folder, 'backup'), join(folder, 'data'), join(folder, 'tools')]
let server: PostgresServer
let servers: string
/** The replica, the services and the client. */
let system: AsyncDisposableStack
let verdict: Verdict

/** The keys that jobs have sent to an external system. */
const sentKeys: string[] = []

const at = (database: string) => ({ url: `postgres://postgres:${password}@127.0.0.1:${server.port}/${database}` })

function service(name: keyof typeof databases) {
  return defineParticipant({
    name,
    resource: postgres({ connectionString: at(databases[name]).url }),
    operations: {
      add: operation({
        input: z.number(),
        async run(transfer, { sql }: PostgresSession) {
          await sql.query(`insert into ${name} values ($1)`, [transfer])
        },
      }),
      pay: operation({
        input: z.number(),
        async run(employee, { sql }: PostgresSession) {
          await sql.query('insert into paid values ($1)', [employee])
        },
      }),
      mail: operation({
        input: z.number(),
        async run(transfer, { sql, key }: PostgresSession & { readonly key: string }) {
          sentKeys.push(key)
          await sql.query('insert into mailed values ($1)', [transfer])
        },
      }),
    },
  })
}

type Service = ReturnType<typeof service>

let lastTransfer = 0

/** Writes one number to all three services, and optionally defers a call. */
async function transfer(job?: { readonly delayMs: number }): Promise<void> {
  const id = ++lastTransfer
  await verdict.transaction(
    async (tx) => {
      await Promise.all(Object.keys(databases).map((name) => tx.on<Service>(name).add(id)))
      if (job !== undefined) tx.after<Service>('orders', job).mail(id)
    },
    { budgetMs: 60_000 },
  )
}

/** Pays the next employee, and marks that in a setting. */
async function payNext(): Promise<number> {
  const paid = verdict.setting<number>('paid')
  const { value } = await verdict.transaction(
    async (tx) => {
      const employee = ((await tx.get(paid)) ?? 0) + 1
      await tx.on<Service>('orders').pay(employee)
      await tx.set(paid, employee)
      return employee
    },
    { budgetMs: 60_000 },
  )
  return value
}

const idsIn = async (database: string, table: string): Promise<number[]> =>
  (await query<{ id: number }>(at(database), `select id from ${table} order by id`)).map(({ id }) => id)

/**
 * Skips the delay of the jobs. Until then no job is running, so none is restored as an interrupted attempt, which would
 * have to time out first.
 */
const makeJobsDue = () => query(at('orders'), 'update verdict.call set due = now(), at = null')

/** Returns the transfers, which must be the same in all services. */
async function balancedBooks(): Promise<number[]> {
  const ids = await idsIn('orders', 'orders')
  expect([await idsIn('payments', 'payments'), await idsIn('payments', 'ledger')]).toEqual([ids, ids])
  return ids
}

const environment = (): Record<string, string> => ({
  PATH: tools,
  VERDICT_NATS_URL: servers,
  VERDICT_DATA_FOLDER: join(data, 'n1'),
  VERDICT_GROUP_FILE: join(data, 'manifest.json'),
  ORDERS_DATABASE_URL: at('orders').url,
  PAYMENTS_DATABASE_URL: at('payments').url,
})

const commandsUnder = (marker: string): string[][] =>
  documentedCommands(marker).map((words) =>
    words.map((word) => word.replace(/^\/backup/, backups).replace('/var/lib/verdict', data)),
  )

/** Runs the commands under a marker of the manual, and returns the output of each. */
function follow(marker: string): Promise<string[]> {
  return runAll(commandsUnder(marker))
}

/** Runs steps of the manual of 0.9.0, which must keep working. */
function followOld(...lines: string[]): Promise<string[]> {
  return runAll(lines.map((line) => line.replace('BACKUP', join(backups, 'shop-2026-03-01')).split(' ')))
}

async function runAll(commands: readonly string[][]): Promise<string[]> {
  const outputs: string[] = []
  for (const [program = '', ...words] of commands) {
    if (program === 'verdict') {
      const { code, out, err } = await verdictUnder(environment(), ...words)
      expect({ code, err }).toEqual({ code: 0, err: '' })
      outputs.push(out)
    } else {
      const env = { PGHOST: '127.0.0.1', PGPORT: String(server.port), PGUSER: 'postgres' }
      await promisify(execFile)(join(programs, program), words, { env })
    }
  }
  return outputs
}

async function startReplica(): Promise<void> {
  system = stack.use(new AsyncDisposableStack())
  await system.use(replicaInGroup(data, 'n1', environment())).start()
}

async function startServices(): Promise<void> {
  for (const name of ['orders', 'payments', 'ledger'] as const)
    system.use(await service(name).serve({ servers, onEvent: () => {} }))
  verdict = system.use(await connect({ servers, owner: 'shop' }))
}

/** Installs a `pg_dump` that runs this shell code before each dump. */
function beforeDump(code: string): void {
  const script = `#!/bin/sh\nPATH=/usr/bin:/bin\nif [ "$1" != --version ]; then\n${code}\nfi\nexec '${programs}/pg_dump' "$@"\n`
  writeFileSync(join(tools, 'pg_dump'), script, { mode: 0o755 })
}

const sessions = async (condition: string): Promise<number> =>
  (await query(server, `select from pg_stat_activity where pid <> pg_backend_pid() and ${condition}`)).length

async function expectNothingLeft(): Promise<void> {
  expect(readdirSync(backups)).toEqual([])
  const isLeft = `(application_name in ('verdict backup', 'pg_dump') or state like 'idle in%')`
  // A participant would end an abandoned branch by itself after 30 s.
  await vi.waitFor(async () => expect(await sessions(isLeft)).toBe(0), { ...patience, timeout: 20_000 })
}

const [orders, payments, ledger] = [
  'orders=ORDERS_DATABASE_URL',
  'payments=PAYMENTS_DATABASE_URL',
  'ledger=PAYMENTS_DATABASE_URL',
]
const backupOf = (...words: string[]): string[] => [
  'backup',
  '--to',
  join(backups, 'new'),
  '--timeout',
  '30',
  '--database',
  ...words,
]

async function expectRefusal(running: Promise<Ended>, code: number, message: string): Promise<void> {
  const ended = await running
  expect(ended).toEqual({ code, out: '', err: expect.stringContaining(message) })
  expect(ended.err).not.toContain(password)
  await expectNothingLeft()
}

// The PostgreSQL from npm has no client programs, and the small broker has no permissions.
const isSkipped = !existsSync(join(programs, 'pg_dump')) || whyNoNatsServer() !== undefined

describe.skipIf(isSkipped)('verdict backup', { timeout: 180_000 }, () => {
  beforeAll(async () => {
    server = stack.use(await startPostgres())
    servers = `nats://127.0.0.1:${stack.use(await startConfiguredNats(natsUsers)).port}`
    for (const path of [backups, tools]) mkdirSync(path)
    for (const name of ['orders', 'payments']) await query(server, `create database ${name}`)
    await query(at('orders'), 'create table orders (id int); create table mailed (id int); create table paid (id int)')
    await query(at('payments'), 'create table payments (id int); create table ledger (id int)')
    // Verdict then creates its unlogged table, which a backup has too.
    await query(
      at('payments'),
      `create function accept() returns trigger language plpgsql as 'begin return null; end';
      create constraint trigger accept after insert on ledger initially deferred for each row execute function accept()`,
    )
    await verdictUnder({}, 'group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', data)
    await startReplica()
    await startServices()
    await transfer()
    // A replica can be saved at once after its start.
    const replica = { dataFolder: join(data, 'n1'), groupFile: join(data, 'manifest.json') }
    await saveGroup(replica, join(folder, 'first'))
  }, 180_000)
  afterAll(() => stack.disposeAsync())
  beforeEach(() => beforeDump(':'))

  test.each([
    ['a URL as an argument', [`orders=postgres://app:${password}@127.0.0.1/orders`], 2, 'not a URL'],
    ['an omitted participant', [orders, payments], 5, 'it would omit ledger'],
    ['a misspelled participant', [orders, payments, 'leger=PAYMENTS_DATABASE_URL'], 3, 'does not know leger'],
    ['another database', [orders, payments, 'ledger=ORDERS_DATABASE_URL'], 2, 'than the one that ledger uses'],
  ])('refuses %s', async (_, words, code, message) => {
    await expectRefusal(verdictUnder(environment(), ...backupOf(...words)), code, message)
  })

  test.each(Object.keys(deniedSubjects))('names the NATS permission that the login %s lacks', async (user) => {
    const login = { ...environment(), VERDICT_NATS_URL: servers.replace('//', `//${user}:${password}@`) }
    const running = verdictUnder(login, ...backupOf(orders, payments, ledger))
    await expectRefusal(running, 4, `NATS does not let the user ${user} publish on verdict.v1.`)
    expect((await running).err).toContain('under --clients')
  })

  test('refuses a database with the same name on another server', async () => {
    await using other = await startPostgres()
    await query(other, 'create database orders')
    const wrong = { ...environment(), ORDERS_DATABASE_URL: other.url.replace(/postgres$/, 'orders') }
    await expectRefusal(verdictUnder(wrong, ...backupOf(orders, payments, ledger)), 2, 'than the one that orders uses')
  })

  test('refuses a pg_dump that is too old or missing', async () => {
    writeFileSync(join(tools, 'pg_dump'), '#!/bin/sh\necho "pg_dump (PostgreSQL) 9.6.24"\n')
    await expectRefusal(verdictUnder(environment(), ...backupOf(orders)), 1, 'pg_dump 9 is too old')
    rmSync(join(tools, 'pg_dump'))
    await expectRefusal(verdictUnder(environment(), ...backupOf(orders)), 1, 'pg_dump cannot be run')
  })

  test('refuses transactions of another group unless it is ignored, and records what it leaves out', async () => {
    const other = 'old_ct7ikp4z5ebxm'
    const row = `'${other}_aaaaaae_shop_kbs2hzn5wd3f6kq4x7u3a', 'orders', 'committed', '1', '', ''`
    await query(at('orders'), `insert into verdict.branch (id, participant, state, xid, digest, token) values (${row})`)
    const words = backupOf(orders, '--exclude', 'payments,ledger', '--json')
    await expectRefusal(verdictUnder(environment(), ...words), 1, `pass --ignore-groups ${other}.`)
    const { out } = await verdictUnder(environment(), ...words, '--ignore-groups', other)
    await query(at('orders'), `delete from verdict.branch where id like 'old%'`)
    rmSync(join(backups, 'new'), { recursive: true })
    expect(JSON.parse(out)).toMatchObject({ excluded: ['payments', 'ledger'], ignoredGroups: [other] })
  })

  test('refuses a replica that has stopped before the snapshot', async () => {
    const stopped = join(folder, 'stopped')
    await verdictUnder(environment(), 'group', 'save', '--to', stopped)
    await payNext()
    const running = verdictUnder(
      environment(),
      ...backupOf(orders, payments, ledger),
      '--data-folder',
      join(stopped, 'store'),
    )
    await expectRefusal(running, 5, 'is stopped or lags behind its group')
  })

  test('a failed dump stops the other dumps, and leaves nothing behind', async () => {
    beforeDump('if [ $PGDATABASE = orders ]; then exec sleep 600; fi; echo "disk full" >&2; exit 1')
    const running = verdictUnder(environment(), ...backupOf(orders, payments, ledger))
    await expectRefusal(running, 1, 'the dump of payments failed: disk full')
  })

  test.each([
    ['truncate mailed', 'public.mailed was truncated or rewritten'],
    ['drop table mailed; create table mailed (id int)', 'public.mailed was renamed or dropped'],
  ])('fails if a migration precedes the dump: %s', async (migration, change) => {
    beforeDump(`[ $PGDATABASE != orders ] || '${programs}/psql' -qc '${migration}' >&2`)
    await expectRefusal(verdictUnder(environment(), ...backupOf(orders, payments, ledger)), 1, change)
  })

  test('a migration that follows the locks of the dump fails the backup only if it renames a schema', async () => {
    const psql = `'${programs}/psql' -qAtc`
    const checked = `select 1 from pg_stat_activity where datname = 'orders' and query = 'rollback to verdict_check'`
    const migrateLate = (migration: string): Promise<Ended> => {
      beforeDump(`'${programs}/pg_dump' "$@"; until [ -n "$(${psql} "${checked}")" ] || [ ! -e ${folder} ]; do sleep 0.1; done
        exec ${psql} '${migration}' >&2`)
      return verdictUnder(environment(), ...backupOf(orders, '--exclude', 'payments,ledger'))
    }
    await query(at('orders'), 'create schema archive; create table archive.entry (id int)')
    expect(await migrateLate('truncate archive.entry')).toMatchObject({ code: 0 })
    rmSync(join(backups, 'new'), { recursive: true })
    await expectRefusal(migrateLate('alter schema archive rename to old'), 1, 'the schema archive was renamed')
  })

  test('SIGTERM stops a dump that waits for a lock, and leaves nothing behind', async () => {
    await query(at('orders'), `begin; lock table mailed; prepare transaction 'migration'`)
    const main = join(import.meta.dirname, '../../../packages/cli/src/main.ts')
    const args = [...startOptions, main, ...backupOf(orders, payments, ledger)]
    const command = spawn(process.execPath, args, { env: cleanEnvironment(environment()), stdio: 'inherit' })
    stack.defer(() => void command.kill())
    const isWaiting = `application_name = 'pg_dump' and wait_event_type = 'Lock'`
    await vi.waitFor(async () => expect(await sessions(isWaiting)).toBe(1), patience)
    command.kill('SIGTERM')
    expect(await once(command, 'exit')).toEqual([null, 'SIGTERM'])
    await expectNothingLeft()
    await query(at('orders'), `rollback prepared 'migration'`)
  })

  test('a backup that was taken under load restores balanced books, their settings, and the jobs that were waiting', async () => {
    const [started, mayDump] = [join(folder, 'started'), join(folder, 'may-dump')]
    beforeDump(`echo "$PGPASSWORD $*" > ${started}; while [ ! -e ${mayDump} ] && [ -e ${folder} ]; do sleep 0.1; done`)
    const waiting = [lastTransfer + 1, lastTransfer + 2]
    for (const _ of waiting) await transfer({ delayMs: 3_600_000 })
    let isLoaded = true
    const load = [transfer, transfer, payNext].map(async (work) => {
      for (let isFirst = true; isFirst || isLoaded; isFirst = false) await work()
    })
    const backingUp = follow('system backup')
    await Promise.race([backingUp, vi.waitFor(() => expect(existsSync(started)).toBe(true), patience)])
    isLoaded = false
    await Promise.all(load)

    // The dumps begin only after the participants have ended the snapshot, so neither its budget nor `idleMs` can limit
    // them.
    const isInSnapshot = `state like 'idle in%' and backend_xmin is not null and application_name <> 'verdict backup'`
    await vi.waitFor(async () => expect(await sessions(isInSnapshot)).toBe(0), patience)
    await transfer({ delayMs: 3_600_000 })
    const late = lastTransfer
    await payNext()
    await makeJobsDue()
    await vi.waitFor(async () => expect(await idsIn('orders', 'mailed')).toEqual([...waiting, late]), patience)
    expect(readdirSync(backups)).toEqual([expect.stringContaining('.draft-')])
    writeFileSync(mayDump, '')
    expect(await backingUp).toEqual([expect.stringContaining('payments.dump (payments, ledger)')])
    expect(readFileSync(started, 'utf8')).toMatch(new RegExp(`^${password} (?!.*${password})`))
    const [name = ''] = readdirSync(backups)
    const manifest = JSON.parse(readFileSync(join(backups, name, 'backup.json'), 'utf8')) as SystemBackup
    expect(Object.keys(manifest)).toEqual(releasedFields.SystemBackup)
    const lsn = expect.stringMatching(/^[\dA-F]+\/[\dA-F]+$/)
    expect(manifest).toMatchObject({ version: 1, dumps: [{ lsn }, { lsn }] })
    expect(readdirSync(join(backups, name))).toEqual(['backup.json', 'group', 'orders.dump', 'payments.dump'])

    await system.disposeAsync()
    await server.stop()
    rmSync(data, { recursive: true })
    const sentBefore = sentKeys.splice(0)

    server = stack.use(await startPostgres())
    await followOld(
      ...['orders', 'payments'].map(
        (name) => `pg_restore --create --exit-on-error --dbname postgres BACKUP/${name}.dump`,
      ),
    )
    const restored = await balancedBooks()
    expect(restored).toEqual(expect.arrayContaining([1, ...waiting]))
    expect(restored).not.toContain(late)
    expect(await idsIn('orders', 'mailed')).toEqual([])
    await makeJobsDue()
    expect(await follow('system restore group')).toEqual([
      expect.stringMatching(/store moved.*Start all participants.*group reconcile/s),
    ])
    await startReplica()
    await followOld(
      ...Object.keys(databases).map((name) => `verdict store moved ${name} --by alice --because restored --yes`),
    )
    await startServices()
    await transfer()
    expect(await balancedBooks()).toEqual([...restored, lastTransfer])
    expect(await query(at('payments'), 'table verdict.marker')).toEqual([])
    const paid = await idsIn('orders', 'paid')
    expect(await payNext()).toBe(paid.length + 1)

    await vi.waitFor(async () => expect(await query(at('orders'), 'select from verdict.call')).toEqual([]), patience)
    expect(await idsIn('orders', 'mailed')).toEqual(waiting)
    expect(sentKeys).toHaveLength(waiting.length)
    expect(sentBefore).toEqual(expect.arrayContaining(sentKeys))
    expect(await followOld('verdict group reconcile', 'verdict hazards')).toEqual([
      expect.stringContaining('has an outcome for every transaction'),
      expect.stringContaining(': 0 with an open hazard, 0 in trouble'),
    ])
  })

  test('the rows of a lost group with the same name do not stop a backup', async () => {
    const lost = 'main_ct7ikp4z5ebxm'
    const row = `'${lost}_aaaaaae_shop_kbs2hzn5wd3f6kq4x7u3a', 'orders', 'committed', '1', '', ''`
    await query(at('orders'), `insert into verdict.branch (id, participant, state, xid, digest, token) values (${row})`)
    const { out } = await verdictUnder(environment(), ...backupOf(orders, payments, ledger, '--json'))
    rmSync(join(backups, 'new'), { recursive: true })
    expect(JSON.parse(out)).toMatchObject({ ignoredGroups: [lost] })
  })

  test('verdict restore overwrites nothing, continues after it was killed, and then changes nothing', async () => {
    const backup = join(backups, 'shop-2026-03-01')
    rmSync(backup, { recursive: true })
    await query(server, `alter database orders set statement_timeout = '7min'`)
    await query(
      at('orders'),
      `comment on database orders is E'first\\n-- last';
      create function grant_to(name text) returns text return format('\nGRANT USAGE ON SCHEMA %1$I TO %1$I;\n', name)`,
    )
    await follow('system backup')
    const saved = await balancedBooks()
    await transfer()
    await system.disposeAsync()
    const [[, ...restore] = []] = commandsUnder('system restore')
    const env = { ...environment(), PATH: `${tools}:${programs}` }
    expect(await verdictUnder(env, ...restore)).toMatchObject({ code: 5, err: expect.stringContaining('n1') })
    rmSync(data, { recursive: true })
    expect(await verdictUnder(env, ...restore)).toMatchObject({
      code: 5,
      err: expect.stringContaining('already has data'),
    })
    expect(await balancedBooks()).toEqual([...saved, lastTransfer])

    server = stack.use(await startPostgres())
    Object.assign(env, { ORDERS_DATABASE_URL: at('orders').url, PAYMENTS_DATABASE_URL: at('payments').url })
    const swapped = { ...env, ORDERS_DATABASE_URL: at('payments').url, PAYMENTS_DATABASE_URL: at('orders').url }
    expect(await verdictUnder(swapped, ...restore)).toMatchObject({ code: 5, err: expect.stringContaining('swapped') })
    const allowed = restore.map((word) => (word === '--yes' ? '--allow-swapped-names' : word))
    expect((await verdictUnder(swapped, ...allowed)).err).toContain('orders.dump goes to the new database payments')
    const unconfirmed = await verdictUnder(env, ...restore.filter((word) => word !== '--yes'))
    expect([unconfirmed.code, await query(server, `select from pg_database where datname = 'orders'`)]).toEqual([5, []])
    const main = join(import.meta.dirname, '../../../packages/cli/src/main.ts')
    for (const progress of [
      /Restoring public\.orders/,
      /Restored the database orders/,
      /Restored the database payments/,
    ]) {
      const command = spawn(process.execPath, [...startOptions, main, ...restore], { env: cleanEnvironment(env) })
      const closed = once(command, 'close')
      await lineOf(command.stderr, progress, 'verdict restore')
      command.kill('SIGKILL')
      await closed
      if (progress.source.includes('orders'))
        expect(() => refuseUnfinishedRestore(data, 'n1')).toThrow('has not finished')
      await vi.waitFor(async () => expect(await sessions(`application_name = 'psql'`)).toBe(0), patience)
    }
    expect(await verdictUnder(env, ...restore)).toMatchObject({ code: 0 })
    expect(await balancedBooks()).toEqual(saved)
    expect(await query(at('orders'), 'show statement_timeout')).toEqual([{ statement_timeout: '7min' }])
    expect(await query(at('orders'), `select from pg_namespace where nspname like 'verdict_restore%'`)).toEqual([])

    await startReplica()
    await expect.poll(async () => (await verdictUnder(env, 'status')).out, patience).toContain('led by')
    await query(server, 'create database copy template orders')
    const misplaced = defineParticipant({ name: 'orders', resource: postgres({ connectionString: at('copy').url }) })
    await expect(misplaced.serve({ servers, onEvent() {} })).rejects.toThrow('the restored PostgreSQL database orders')
    const moved = await verdictUnder(env, 'store', 'moved', 'payments', '--by', 'alice', '--because', 'habit', '--yes')
    expect(moved).toMatchObject({ code: 0, err: expect.stringContaining('nothing was changed') })
    await startServices()
    await transfer()
    expect(await verdictUnder(env, ...restore)).toMatchObject({
      code: 0,
      out: expect.stringContaining('nothing was changed'),
    })
    const elsewhere = { ...env, ORDERS_DATABASE_URL: at('other').url }
    expect(await verdictUnder(elsewhere, ...restore)).toMatchObject({
      code: 5,
      err: expect.stringContaining('other databases'),
    })
    await transfer()
    expect(await balancedBooks()).toEqual([...saved, lastTransfer - 1, lastTransfer])
  })

  test('a database named postgres is restored on a new server, with its idempotency keys', async () => {
    await query(at('postgres'), 'create table audit as select 7 as id')
    const resource = postgres({ connectionString: at('postgres').url })
    system.use(await defineParticipant({ name: 'audit', resource, callers: ['shop'] }).serve({ servers, onEvent() {} }))
    const auditor = system.use(await connect({ servers, owner: 'audit' }))
    const { receipt } = await auditor.transaction(() => 7, { idempotencyKey: 'first' })
    const to = join(backups, 'shop-2026-03-01')
    rmSync(to, { recursive: true, force: true })
    const words = backupOf('audit=AUDIT_URL', '--exclude', 'orders,payments,ledger', '--to', to, '--max-pause', '1000')
    const ended = await verdictUnder({ ...environment(), AUDIT_URL: at('postgres').url }, ...words)
    expect(ended).toMatchObject({ code: 0, err: '' })
    await system.disposeAsync()
    server = stack.use(await startPostgres())
    await followOld('pg_restore --single-transaction --dbname postgres BACKUP/audit.dump')
    expect(await idsIn('postgres', 'audit')).toEqual([7])
    expect(await idsIn('postgres', 'verdict.idempotency_key')).toEqual([receipt.id])
  })
})
