/**
 * The CPU time and memory of a branch that uses Prisma. `npm run bench -- prisma [8]`. It fails if either exceeds its
 * limit.
 */
import { loadavg } from 'node:os'
import { PrismaPg } from '@prisma/adapter-pg'
import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import { startService } from 'verdict'
import { TestDatabase } from '../../../../packages/postgres/test/test-database.ts'
import { find, loadPrisma8 } from '../../../processes/libraries/prisma/prisma-8-client.ts'
import { PrismaClient } from '../../../processes/libraries/programs/generated/prisma/client.ts'
import { median } from '../common/median.ts'

const rounds = 5
const perRound = 200
const maxRatio = 1.5
/** The coordinator in this process remembers each transaction, which takes about 3 KB. */
const maxKeptKbPerBranch = 5

type Work = () => Promise<unknown>

async function cpuMsOf(work: Work): Promise<number> {
  const before = process.cpuUsage()
  for (let done = 0; done < perRound; done += 1) await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1_000 / perRound
}

function keptKb(): number {
  if (globalThis.gc === undefined) throw new Error('Run this benchmark with node --expose-gc.')
  globalThis.gc()
  const { heapUsed, external } = process.memoryUsage()
  return (heapUsed + external) / 1_000
}

/** A client of the chosen version, and one query in a transaction of that client. */
function clientOn(source: pg.Pool): readonly [object, Work] {
  if (process.argv.includes('8')) {
    const db = loadPrisma8().client({ pg: source })
    return [db, () => db.transaction((tx) => find(tx, 'a'))]
  }
  const client = new PrismaClient({ adapter: new PrismaPg(source) })
  return [client, () => client.$transaction((tx) => tx.account.findFirst({ where: { cents: { gt: 0 } } }))]
}

await using database = await TestDatabase.make()
await using _verdict = await startInProcess()
await using end = new AsyncDisposableStack()
const pool = end.adopt(new pg.Pool({ connectionString: database.server.url }), (one) => one.end())
const [prisma, alone] = clientOn(pool)
const service = end.use(await startService({ name: 'bank', database: prisma, signals: [] }))

const plain: Work = () => service.transaction(() => pool.query('select * from account where cents > $1 limit 1', [0]))
const joined: Work = () => service.transaction(alone)

async function measureRound(): Promise<Readonly<Record<'alone' | 'plain' | 'joined', number>>> {
  return { alone: await cpuMsOf(alone), plain: await cpuMsOf(plain), joined: await cpuMsOf(joined) }
}

await measureRound() // warms up
const results = []
for (let round = 0; round < rounds; round += 1) results.push(await measureRound())
const ratio = median(results.map((ms) => ms.joined / (ms.alone + ms.plain)))

const before = keptKb()
for (let round = 0; round < rounds; round += 1) await cpuMsOf(joined)
const keptKbPerBranch = (keptKb() - before) / (rounds * perRound)

console.log(`Medians of ${rounds} rounds of ${perRound}, at a load of ${loadavg()[0]?.toFixed(0)}.`)
const names = { alone: 'Prisma alone', plain: 'A branch with plain SQL', joined: 'A branch with Prisma' } as const
for (const key of ['alone', 'plain', 'joined'] as const)
  console.log(`${names[key]}: ${median(results.map((ms) => ms[key])).toFixed(1)} ms of CPU`)
console.log(`Ratio to the sum of the first two: ${ratio.toFixed(2)} (limit ${maxRatio})`)
console.log(`Memory kept for each branch: ${keptKbPerBranch.toFixed(1)} KB (limit ${maxKeptKbPerBranch})`)
if (ratio > maxRatio || keptKbPerBranch > maxKeptKbPerBranch) process.exitCode = 1
