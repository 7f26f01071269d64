// Runs the commands of docs/operate/mysql-tools.md while orders commit and abort.
import { execFile } from 'node:child_process'
import { cpSync, globSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { connect } from '@verdict/client'
import { type MysqlSession, mysql } from '@verdict/mysql'
import { defineParticipant, refuse } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { createConnection, type RowDataPacket } from 'mysql2/promise'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import {
  type MysqlPrograms,
  type MysqlServer,
  mariaDbPrograms,
  mysqlPrograms,
  performanceSchema,
  startMysql,
} from '../../../infra/servers/mysql.ts'
import { condaForgeCommands, debianFolder } from '../../../infra/servers/programs.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { readSecrets } from '../../../packages/server/src/server/access/secret.ts'
import { makeToken } from '../../../packages/server/src/server/access/tokens.ts'
import { documentedScript } from '../end-to-end/documented-commands.ts'

const minute = { timeout: 60_000 }
const copies = 3
/** How long a payment takes, and so for how long the branch of stock stays prepared. */
const paymentMs = 20

async function sql({ url }: MysqlServer, text: string): Promise<RowDataPacket[]> {
  const connection = await createConnection({ uri: url, multipleStatements: true })
  await using _open = { [Symbol.asyncDispose]: () => connection.end() }
  return (await connection.query<RowDataPacket[]>(text))[0]
}

async function idsOn(server: MysqlServer): Promise<readonly number[]> {
  return (await sql(server, 'select id from stock.entry order by id')).map((row) => row['id'])
}

function optionFile({ data, port }: MysqlServer): string {
  const file = join(dirname(data), 'client.cnf')
  writeFileSync(file, `[client]\nhost=127.0.0.1\nport=${port}\nuser=root\n`)
  return file
}

/** Runs a script with the administrator's tools for this kind of server, and returns its output. */
async function shell({ kind }: MysqlPrograms, script: string, variables: NodeJS.ProcessEnv): Promise<string> {
  const roots = ['percona-toolkit', 'mariadb-client', 'mariadb-backup'].map(debianFolder)
  const below = (pattern: string): string => globSync(roots.map((root) => join(root, pattern))).join(':')
  const clients = kind === 'MySQL' ? [condaForgeCommands('mysql-client')] : []
  const env = {
    PATH: [...clients, below('usr/bin'), process.env['PATH']].join(':'),
    LD_LIBRARY_PATH: below('{usr/lib,lib}/*-linux-gnu'),
    PERL5LIB: below('usr/{share/perl5,lib/*/perl5/*}'),
    MARIADB_PLUGIN_DIR: below('usr/lib/*/libmariadb3/plugin').split(':')[0],
    TZ: 'UTC',
    ...variables,
  }
  return (await promisify(execFile)('bash', ['-eo', 'pipefail', '-c', script], { env, ...minute })).stdout
}

async function startPrimary(programs: MysqlPrograms): Promise<MysqlServer> {
  const server = await startMysql(programs)
  onTestFinished(() => server.stop())
  await sql(server, 'create database stock; create table stock.entry (id int primary key, amount int)')
  return server
}

function defineStock({ url }: MysqlServer) {
  const add = async (id: number, session: MysqlSession): Promise<void> =>
    void (await session.sql.query('insert into entry (id) values (?)', [id]))
  return defineParticipant({
    name: 'stock',
    resource: mysql({ uri: `${url}/stock`, allowRepeatableRead: true }),
    operations: { add },
  })
}

/** Keeps four orders in flight. Payments refuses the odd ones, while stock prepares them. */
async function startOrders(server: MysqlServer) {
  const stack = new AsyncDisposableStack()
  onTestFinished(() => stack.disposeAsync())
  const { world } = stack.use(await startInProcess())
  const stock = defineStock(server)
  const held = Promise.withResolvers<void>()
  async function pay(id: number): Promise<void> {
    await (id < 0 ? held.promise : setTimeout(paymentMs))
    if (id % 2 !== 0) throw refuse('no-funds')
  }
  const payments = defineParticipant({ name: 'payments', resource: memoryResource(), operations: { pay } })
  stack.use(await stock.serve({ world }))
  stack.use(await payments.serve({ world }))
  const client = stack.use(await connect({ world, owner: 'shop' }))
  const committed: number[] = []
  const running: Promise<unknown>[] = []
  let [last, isStopped] = [0, false]
  function order(id: number): Promise<unknown> {
    const calls = [
      client.call<typeof stock>('stock').add(id),
      client.call<typeof payments>('payments').pay(id),
    ] as const
    return client.submit(calls, { budgetMs: 120_000 }).then(
      () => committed.push(id),
      () => undefined,
    )
  }
  async function repeat(): Promise<void> {
    while (!isStopped) await order(++last)
  }
  /** Returns the ids of the committed orders. */
  async function stop(): Promise<readonly number[]> {
    isStopped = true
    held.resolve()
    await Promise.all(running)
    await expect.poll(() => sql(server, 'xa recover'), minute).toEqual([])
    return committed.toSorted((one, other) => one - other)
  }
  stack.defer(async () => void (await stop()))
  return {
    stop,
    /** Keeps two branches prepared until `stop`, which commits one and aborts the other. */
    async hold(): Promise<void> {
      running.push(order(-1), order(-2))
      await expect.poll(() => sql(server, 'xa recover'), minute).toHaveLength(2)
    },
    /** Starts the load if necessary, and waits for further commits. */
    async proceed(): Promise<void> {
      if (last === 0) running.push(repeat(), repeat(), repeat(), repeat())
      await expect.poll(() => committed.length, minute).toBeGreaterThan(committed.length + 5)
    },
  }
}

describe.each([
  ['MySQL', mysqlPrograms()],
  ['MariaDB', mariaDbPrograms()],
] as const)('on %s', { timeout: 300_000 }, (kind, programs) => {
  if (programs === undefined) {
    test.skip('there is no server')
    return
  }
  const isMysql = kind === 'MySQL'

  test('the log, status and the doctor warn of gh-ost until its tables are dropped', async () => {
    const server = await startPrimary(programs)
    await using cluster = await Cluster.create(['a'])
    await cluster.start()
    const token = (name: string, role: 'operator' | 'service'): string =>
      makeToken(readSecrets(cluster.secret), [`127.0.0.1:${cluster.member('a').port}`], { name, role }, Date.now())
    const run = (command: string) => verdictUnder({ VERDICT_NATS_URL: token('operator', 'operator') }, command)
    const logged: string[] = []
    const log = ({ message }: Error): void => void logged.push(message)
    process.on('warning', log)
    onTestFinished(() => void process.off('warning', log))
    await using _stock = await defineStock(server).serve({ servers: token('stock', 'service') })
    await sql(server, 'create database other')
    for (const table of ['stock._entry_gho', 'stock._entry_ghc', 'stock.sorgho', 'other._item_gho'])
      await sql(server, `create table ${table} (id int)`)
    const warning = 'gh-ost has created _entry_gho. Do not switch over'
    await expect.poll(() => logged.join(), minute).toContain(warning)
    for (const command of ['status', 'doctor'])
      await expect.poll(async () => (await run(command)).out.replace(/\s+/g, ' '), minute).toContain(warning)
    await sql(server, 'drop table stock._entry_gho, stock._entry_ghc')
    await expect.poll(async () => (await run('status')).out, minute).not.toContain('gh-ost')
  })

  test('ALTER TABLE and pt-online-schema-change keep exactly the committed orders', async () => {
    const server = await startPrimary(programs)
    const orders = await startOrders(server)
    for (const name of ['mysql alter', 'mysql triggers']) {
      await orders.proceed()
      await shell(programs, documentedScript(name), { PRIMARY: optionFile(server) })
    }
    await orders.proceed()
    expect(await orders.stop()).toEqual(await idsOn(server))
  })

  test.each(isMysql ? ['positions', 'GTIDs'] : ['GTIDs'])(
    'with %s, a physical copy under load gives a complete replica and recovery, and a dump does not',
    async (mode) => {
      const isAuto = isMysql && mode === 'GTIDs'
      const settings = [
        ...programs.settings,
        ...(isMysql ? [...performanceSchema, '--plugin-load-add=mysql_clone.so'] : []),
        ...(isAuto ? ['--gtid-mode=ON', '--enforce-gtid-consistency=ON'] : []),
      ]
      const primary = await startPrimary({ ...programs, settings })
      await using copy = await startMysql({ ...programs, settings })
      const DUMP = join(dirname(primary.data), 'dump.sql')
      const variables: NodeJS.ProcessEnv = { PRIMARY: optionFile(primary), COPY: optionFile(copy), DUMP }
      const run = (script: string): Promise<string> => shell(programs, script, variables)
      const step = (name: string): string => documentedScript(`${kind} ${name}`)
      const source = isMysql
        ? `change replication source to source_host = '127.0.0.1', source_port = ${primary.port}, source_user = 'root'`
        : `change master to master_host = '127.0.0.1', master_port = ${primary.port}, master_user = 'root'`
      const replicaError = async (): Promise<unknown> => (await sql(copy, 'show replica status'))[0]?.['Last_SQL_Errno']

      const orders = await startOrders(primary)
      await orders.hold()
      const backups = Array.from({ length: copies }, (_, index) => join(dirname(primary.data), `backup-${index}`))
      for (const backup of backups) {
        await orders.proceed()
        variables['BACKUP'] = backup
        await run(step('copy'))
      }
      const dump = isMysql ? `--source-data=${isAuto ? 2 : 1}` : '--master-data --gtid'
      await run(`mysqldump --defaults-file="$PRIMARY" --single-transaction ${dump} --databases stock > "$DUMP"`)
      await sql(primary, 'flush binary logs')
      await orders.proceed()
      const committed = await orders.stop()
      expect(committed).toContain(-2)
      // A recovery stops before this mistake, and a replica repeats it.
      const mistakeMs = Date.now() + 3_600_000
      variables['UNTIL'] = new Date(mistakeMs).toISOString().slice(0, 19).replace('T', ' ')
      await sql(primary, `set timestamp = ${Math.ceil(mistakeMs / 1_000)}; insert into stock.entry (id) values (-9)`)
      const logs = (await sql(primary, 'show binary logs')).map((row) => join(primary.data, row['Log_name']))

      await sql(copy, `set global server_id = 99; ${source}${isAuto ? ', source_auto_position = 1' : ''}`)
      await run('mysql --defaults-file="$COPY" < "$DUMP"')
      // With several workers, the status may show the error of one that has only stopped because of another.
      if (isMysql) await sql(copy, 'set global replica_parallel_workers = 1')
      await sql(copy, 'start replica')
      await expect.poll(replicaError, minute).toBe(1397)

      for (const [index, BACKUP] of backups.entries()) {
        await copy.kill()
        rmSync(copy.data, { recursive: true })
        cpSync(BACKUP, copy.data, { recursive: true })
        await copy.restart({ asReplica: true })
        expect((await sql(copy, 'xa recover')).length).toBeGreaterThanOrEqual(2)
        variables['BACKUP'] = BACKUP
        const [FILE = '', POSITION, GTID] = (await run(step('position'))).split(/\s+/)
        const LOGS = logs.slice(logs.indexOf(join(primary.data, FILE))).join(' ')
        Object.assign(variables, { FILE, POSITION, GTID, LOGS })
        if (index % 2 === 0) {
          await sql(copy, source)
          await run(
            isAuto ? step('replicate').replace(/source_log_file.*;/, 'source_auto_position = 1;') : step('replicate'),
          )
          await expect.poll(async () => (await replicaError()) || (await idsOn(copy)).includes(-9), minute).toBeTruthy()
          expect([await replicaError(), await idsOn(copy)]).toEqual([0, [-9, ...committed]])
        } else {
          await run(step('replay'))
          expect(await idsOn(copy)).toEqual(committed)
        }
        expect(await sql(copy, 'xa recover')).toEqual([])
      }
    },
  )
})
