// Transactions in the service's own database: behind `verdict.join`, or the driver's own.
import { database, type Query, statements, sumItems } from './database.ts'
import { countRoundTrips, expectCount, repeat, serve, settings } from './harness.ts'

/** Each lane has its own rows, so no transaction waits for another. */
const itemsPerLane = 1_000

async function startVerdict(): Promise<typeof database.transaction> {
  const { startService } = await import('verdict')
  const verdict = await startService({ name: settings.name, database: database.pool })
  return (work) => verdict.join(() => work(database.query))
}

countRoundTrips()
const transaction = settings.isPeer ? database.transaction : await startVerdict()
let updates = 0

/** Updates and reads in turns, beginning with an update. */
async function runStatements(query: Query, size: number, lane: number): Promise<void> {
  for (let index = 0; index < size; index += 1) {
    const id = 1 + lane * itemsPerLane + Math.floor(Math.random() * itemsPerLane)
    const isUpdate = index % 2 === 0
    await query(isUpdate ? statements.incrementItem : statements.readItem, [id])
    if (isUpdate) updates += 1
  }
}

await serve({
  statements: {
    run: (load) => repeat(load, (lane) => transaction((query) => runStatements(query, load.size ?? 1, lane))),
    audit: () => expectCount('updates', updates, sumItems),
  },
})
