// Runs many transactions with many promises each, and one more with a shared queue. It prints the reports.
import pLimit from 'p-limit-3'
import { startService } from 'verdict'
import { startInProcess } from 'verdict/testing'
import { escapes } from '../../../packages/context/src/index.ts'
import { AmbientStore } from '../../../packages/testing/test/ambient-store.ts'
import { escapesOf } from './reports.ts'

await startInProcess({ participants: {} })
const verdict = await startService({
  name: 'orders',
  database: new AmbientStore().resource,
  signals: [],
})

/** Runs transactions that all stay open until each has done its work. */
async function overlap(count: number, work: () => unknown): Promise<void> {
  const all = Promise.withResolvers<void>()
  let done = 0
  const run = async (): Promise<void> => {
    await work()
    if (++done === count) all.resolve()
    await all.promise
  }
  await Promise.all(Array.from({ length: count }, () => verdict.transaction(run, { budgetMs: 120_000 })))
}

const kept: unknown[] = []
await overlap(Number(process.argv[2]), () => kept.push(Array.from({ length: 200 }, async () => {})))
const limit = pLimit(1)
async function query(): Promise<void> {
  escapes.checks?.noteStep()
  await new Promise((resolve) => setTimeout(resolve, 200))
}
const found = await escapesOf(() => overlap(2, () => limit(query)))
process.stdout.write(found.join('\n'), () => process.exit())
