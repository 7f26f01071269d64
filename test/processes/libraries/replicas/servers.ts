import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { startInProcess } from '@verdict/testing'
import { createConnection } from 'mysql2/promise'
import { beforeAll } from 'vitest'
import { type MysqlPrograms, startMysql } from '../../../../infra/servers/mysql.ts'
import { postgresPrograms, startPostgres, unprivilegedAccount } from '../../../../infra/servers/postgres.ts'
import { query } from '../../../../infra/servers/query.ts'

/**
 * The URLs of a database and its replica. The replica has stopped applying changes, so its only account keeps
 * `staleCents`.
 */
export interface Servers {
  readonly primary: string
  readonly replica: string
  /** Runs a statement on the primary, and returns its rows. */
  sql(text: string): Promise<unknown>
}

export const staleCents = 7

const schema = `create table account (id varchar(9) primary key, cents int); insert into account values ('a', ${staleCents})`

function useServers(start: (end: AsyncDisposableStack) => Promise<Servers>): () => Servers {
  let servers: Servers
  beforeAll(async () => {
    await using starting = new AsyncDisposableStack()
    servers = await start(starting)
    starting.use(await startInProcess())
    const end = starting.move()
    return () => end.disposeAsync()
  })
  return () => servers
}

/**
 * Runs Verdict, PostgreSQL and a standby during the tests of a suite.
 * @param copies the names of further databases with the same account
 */
export function usePostgresStandby(): () => Servers {
  return useServers(async (end) => {
    const primary = end.use(await startPostgres())
    await query(primary, schema)
    const copy = ['--dbname', primary.url, '--write-recovery-conf', '--checkpoint=fast', '--no-sync', '--pgdata']
    const makeData = async (data: string): Promise<void> => {
      execFileSync(join(postgresPrograms(), 'pg_basebackup'), [...copy, data], { cwd: '/', ...unprivilegedAccount() })
    }
    const standby = end.use(await startPostgres({ makeData }))
    await query(standby, 'select pg_wal_replay_pause()')
    return { primary: primary.url, replica: standby.url, sql: (text) => query(primary, text) }
  })
}

/** Runs Verdict, MariaDB and a replica during the tests of a suite. */
export function useMariaDbReplica(programs: MysqlPrograms): () => Servers {
  return useServers(async (end) => {
    const [source, replica] = [end.use(await startMysql(programs)), end.use(await startMysql(programs))]
    await run(source.url, `set global tx_isolation = 'READ-COMMITTED'; create database bank; use bank; ${schema}`)
    const [{ at }] = (await run(source.url, 'select @@gtid_binlog_pos as at')) as [{ at: string }]
    await run(
      replica.url,
      `set global server_id = 99;
      change master to master_host = '127.0.0.1', master_port = ${source.port}, master_user = 'root', master_use_gtid = slave_pos;
      start slave; select master_gtid_wait('${at}'); stop slave`,
    )
    const primary = `${source.url}/bank`
    return { primary, replica: `${replica.url}/bank`, sql: (text) => run(primary, text) }
  })
}

async function run(uri: string, text: string): Promise<unknown> {
  const client = await createConnection({ uri, multipleStatements: true })
  try {
    return (await client.query(text))[0]
  } finally {
    await client.end()
  }
}
