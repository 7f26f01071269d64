import { mysql } from '@verdict/mysql'
import { type CallContext, defineParticipant, type Resource } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { expect, test } from 'vitest'
import { isInstalled, startDatabase } from '../../infra/servers/fixture.ts'
import { crashAtEveryPoint } from './crash-kits.ts'

type Session = { readonly sql: { query(text: string): Promise<unknown> } }

const insert = 'insert into payout values (30)'

async function pay(_: null, { sql, on }: Session & CallContext): Promise<void> {
  await sql.query(insert)
  await on('ledger')['book']?.(30)
}

test.for(['PostgreSQL', 'MariaDB', 'MySQL'] as const)(
  'R43: a deferred call that calls a service takes effect once at every crash point on %s',
  { timeout: 300_000 },
  async (kind, { skip }) => {
    if (!isInstalled(kind)) skip(`${kind} is not available.`)
    await using end = new AsyncDisposableStack()
    const { url, query } = await startDatabase(end, { kind, schema: 'create table payout (cents int)' })
    const connect = (): Resource<Session> =>
      kind === 'PostgreSQL' ? postgres({ connectionString: url }) : mysql({ uri: url, allowRepeatableRead: true })
    const report = await crashAtEveryPoint({
      define: () => defineParticipant({ name: 'payouts', resource: connect(), operations: { pay } }),
      call: { operation: 'pay', input: null },
      reset: () => query('delete from payout'),
      state: () => query('select cents from payout'),
      deferred: true,
      standIns: { ledger: { book: () => null } },
    })
    report.assert()
    expect(report.lines.map(({ point }) => point)).toEqual([
      'deferred, no crash',
      `crash in the operation, after statement 1 (query ${insert})`,
      'crash in the operation, before call 1 (ledger.book)',
      'crash in the operation, after call 1 (ledger.book)',
      'crash when the attempt becomes a branch',
      'crash after the operation, before prepare',
      'crash in prepare, before it is durable',
      'crash in prepare, once it is durable',
      'crash on the outcome, before it is applied',
      'crash on the outcome, once it is applied',
      'the only writer, crash in the commit, before it is durable',
      'the only writer, crash in the commit, once it is durable',
    ])
  },
)
