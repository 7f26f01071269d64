/** What the checks and options of a PostgreSQL branch cost a statement. `npm run bench -- statements --help`. */
import { parseArgs } from 'node:util'
import { postgres } from '@verdict/postgres'
import { participantName } from '@verdict/protocol'
import pg from 'pg'
import { startPostgres } from '../../../../infra/servers/postgres.ts'
import { median } from '../common/median.ts'

const usage = `npm run bench -- statements [--branches 2000]

Opens a branch on PostgreSQL, sends the statement of one variant, and rolls back. The variants alternate, so that the machine's noise affects all alike.
Prints the median time of the statement, and its ratio to the time of the same statement in a transaction on a plain client.
`

const { values } = parseArgs({
  options: { branches: { type: 'string', default: '2000' }, help: { type: 'boolean', default: false } },
})

const insert = "insert into note values ('a')"
const variants = [
  { name: 'an insert', text: insert, statementSavepoints: false },
  { name: 'an insert with statementSavepoints', text: insert, statementSavepoints: true },
  { name: 'the first call of a function', text: 'select twice(1)', statementSavepoints: false },
  { name: 'a local setting', text: "select set_config('app.tenant', 'ann', true)", statementSavepoints: false },
]

if (values.help) process.stdout.write(usage)
else await measure(Number(values.branches))

async function measure(count: number): Promise<void> {
  await using end = new AsyncDisposableStack()
  const server = await startPostgres()
  end.defer(() => server.stop())
  const plain = new pg.Client(server.url)
  await plain.connect()
  end.defer(() => plain.end())
  await plain.query('create table note (text text)')
  await plain.query('create function twice(n int) returns int language plpgsql as $$ begin return 2 * n; end $$')
  const runs = []
  for (const variant of variants) {
    const { statementSavepoints } = variant
    const resource = postgres({ connectionString: server.url, statementSavepoints, db: (pool) => pool })
    await resource.start({ participant: participantName(`service${runs.length}`) })
    end.defer(() => resource.stop())
    runs.push({ ...variant, resource, inBranch: [] as number[], onClient: [] as number[] })
  }
  for (let round = 0; round < count; round += 1) {
    for (const { text, resource, inBranch, onClient } of runs) {
      const branch = await resource.open({ lockTimeoutMs: 1_000 })
      await branch.session.sql.query('select 1') // BEGIN is sent with the first statement
      inBranch.push(await timeOf(branch.session.db, text))
      await branch.rollback()
      await plain.query('begin; select 1')
      onClient.push(await timeOf(plain, text))
      await plain.query('rollback')
    }
  }
  for (const { name, inBranch, onClient } of runs)
    console.log(
      `${name}: ${median(inBranch).toFixed(2)} ms, ${(median(inBranch) / median(onClient)).toFixed(1)} times a plain client`,
    )
}

async function timeOf(client: { query(text: string): Promise<unknown> }, text: string): Promise<number> {
  const beganMs = performance.now()
  await client.query(text)
  return performance.now() - beganMs
}
