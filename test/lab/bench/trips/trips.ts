/** Counts what the README's order waits for. `npm run lab -- bench trips --help`. */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { canRunServers } from '../../../../infra/servers/cluster.ts'
import { dbosVersion } from '../common/dbos-version.ts'
import { UsageError } from '../common/options.ts'
import { type Counts, casesOn, countOrders } from './count-orders.ts'
import { type DatabaseKind, databaseNames } from './databases.ts'

const usage = `npm run lab -- bench trips [--database postgres,mysql,mariadb] [--cases default,key] [--before FOLDER] [--json]

Counts the round trips, messages and flushes that the README's order waits for in sequence, on three processes of
verdict server. It needs Linux, a C compiler and nats-server, and takes about two minutes for each database.

--database  the databases to count on. The default is postgres.
--cases     some of default, back-to-back, key, after-lock and no-wait, and on PostgreSQL also function, with,
            pg-8.20, saga and plain
--before    runs the services with the packages of another installed checkout, instead of this one's
--json      prints one JSON object for each case

back-to-back  begins as soon as the previous order has its response, while MySQL may still be resetting that order's
              sessions. The pools have other idle sessions. Only database round trips are counted.
after-lock    updates a row in place of the insert. The time of the lock begins at a timestamp that the database stores
              with the update, and ends when another session, which is not delayed, gets the row.
no-wait       has waitForCommits: 'never'
function      updates stock's row in a function that a SELECT calls
with          updates stock's row in the WITH clause of a SELECT
pg-8.20       uses a version of pg that cannot pipeline queries

Other programs can only make an order slower, so each time is the minimum of three to ten samples.
`

const legend = `Each cell has the waits in sequence: database round trips / NATS messages / network / flushes.
network: the messages that cross the network, which are all but the leader's. Without Verdict, the HTTP requests.
A dash means that the count does not apply or is not measured.`

const { values } = parseArgs({
  options: {
    database: { type: 'string', default: 'postgres' },
    cases: { type: 'string' },
    before: { type: 'string' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

if (values.help) process.stdout.write(usage)
else await bench()

async function bench(): Promise<void> {
  const runs = choose('--database', values.database, Object.keys(databaseNames) as DatabaseKind[]).map(
    (database) => [database, choose('--cases', values.cases, casesOn(database))] as const,
  )
  const checkout = values.before === undefined ? undefined : resolve(values.before)
  if (checkout !== undefined && !existsSync(join(checkout, 'test/node_modules/verdict')))
    throw new UsageError(`--before has "${checkout}": expected a checkout whose packages are installed.`)
  if (!canRunServers()) throw new UsageError('This benchmark needs nats-server, and NATS_URL must not be set.')
  if (!values.json) {
    console.log(legend)
    printRow('database', 'case', 'until the response', "while stock's row is locked")
  }
  for (const [database, names] of runs)
    for await (const counted of countOrders(database, names, checkout)) {
      const { name, response, locked, doubts } = counted
      const dbos = name === 'saga' ? dbosVersion() : undefined
      if (values.json) console.log(JSON.stringify({ database, ...counted, dbos }))
      else printRow(databaseNames[database], dbos ? `saga (DBOS ${dbos})` : name, cellOf(response), cellOf(locked))
      if (doubts.length > 0) console.error(`bench: these counts of ${name} are not whole numbers: ${doubts.join('; ')}`)
    }
}

/** Parses a list of names. Without a list, it returns all offered names. */
function choose<Name extends string>(
  option: string,
  list: string | undefined,
  offered: readonly Name[],
): readonly Name[] {
  if (list === undefined) return offered
  return list.split(',').map((text) => {
    const name = offered.find((each) => each === text.trim())
    if (name === undefined) throw new UsageError(`${option} has "${text}": expected some of ${offered.join(', ')}.`)
    return name
  })
}

function cellOf({ database, messages, network, flushes }: Counts): string {
  return [database, messages, network, flushes].map((count) => String(count ?? '-').padStart(2)).join(' / ')
}

function printRow(database: string, name: string, response: string, locked: string): void {
  console.log(`${database.padEnd(12)}${name.padEnd(22)}${response.padEnd(22)}${locked}`)
}
