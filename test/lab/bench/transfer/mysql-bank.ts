import { tmpdir } from 'node:os'
import { mysql } from '@verdict/mysql'
import { refuse } from '@verdict/participant'
import { type Connection, createConnection, type ResultSetHeader, type RowDataPacket } from 'mysql2/promise'
import { startService } from 'verdict'
import { z } from 'zod'
import type { MysqlPrograms } from '../../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../../infra/servers/mysql-database.ts'
import { accounts, type BankName, capacity, idleSessionMs, openingCents } from './bank.ts'
import type { BankStore } from './bank-store.ts'

/** Room for all branches in flight and all that are being ended: MariaDB keeps the session of each. */
const maxConnections = 400
/** More than a round writes, so that no checkpoint holds up some of them. */
const logSize = '256M'

/** Starts a bank whose money is in MySQL or MariaDB. It has the operations of a transfer and of reads. */
export function startMysqlBank(name: BankName, uri: string, servers: string) {
  return startService({
    name,
    servers,
    database: mysql({ uri, capacity, idleSessionMs, allowRepeatableRead: true }),
    signals: [],
    callers: ['bench'],
    operations: {
      balance: {
        input: z.object({ account: z.number().int() }),
        async run({ account }, { sql }) {
          const [[found]] = await sql.query<RowDataPacket[]>('select cents from account where id = ?', [account])
          return Number(found?.['cents'])
        },
      },
      total: {
        input: z.undefined(),
        async run(_, { sql }) {
          const [[found]] = await sql.query<RowDataPacket[]>('select sum(cents) as cents from account')
          return Number(found?.['cents'])
        },
      },
      move: {
        input: z.object({ account: z.number().int(), cents: z.number().int() }),
        async run({ account, cents }, { sql }) {
          const [moved] = await sql.query<ResultSetHeader>('update account set cents = cents + ? where id = ?', [
            cents,
            account,
          ])
          if (moved.affectedRows === 0) throw refuse('unknown-account', `There is no account ${account}.`)
        },
      },
    },
  })
}

/** A server of MySQL or MariaDB for each bank, with its data on the disk that PostgreSQL has them on. */
export function mysqlStore(programs: MysqlPrograms): BankStore {
  const ofLog = programs.kind === 'MySQL' ? 'innodb-redo-log-capacity' : 'innodb-log-file-size'
  const settings = [...programs.settings, `--max-connections=${maxConnections}`, `--${ofLog}=${logSize}`]
  return {
    kind: programs.kind,
    program: 'test/lab/bench/transfer/mysql-bank-service.ts',
    async start() {
      const database = await startMysqlDatabase({ ...programs, settings }, 'bank', tmpdir())
      await withClient(database.url, async (client) => {
        await client.query('create table account (id integer primary key, cents bigint not null check (cents >= 0))')
        const rows = Array.from({ length: accounts }, (_, index) => [index + 1, openingCents])
        await client.query('insert into account values ?', [rows])
      })
      return database
    },
    readBooks: (url) =>
      withClient(url, async (client) => {
        const [[money]] = await client.query<RowDataPacket[]>('select sum(cents) as cents from account')
        const [prepared] = await client.query<RowDataPacket[]>('xa recover')
        return { cents: Number(money?.['cents']), prepared: prepared.length }
      }),
  }
}

async function withClient<T>(uri: string, work: (client: Connection) => Promise<T>): Promise<T> {
  const client = await createConnection({ uri })
  try {
    return await work(client)
  } finally {
    await client.end()
  }
}
