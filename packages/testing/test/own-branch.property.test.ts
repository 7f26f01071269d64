import { setImmediate as turn } from 'node:timers/promises'
import { isInDoubt, isTransactionAborted, type Transaction } from '@verdict/client'
import { runInDatabaseTransaction } from '@verdict/context'
import { defineParticipant, refuse } from '@verdict/participant'
import { SeededRandom } from '@verdict/runtime/simulated'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { startInProcess } from '../src/in-process.ts'
import { AmbientStore } from './ambient-store.ts'

const store = new AmbientStore(32)
const add = (key: string, { table }: { readonly table: { add(key: string, delta: number): Promise<number> } }) =>
  table.add(key, 1)
const shop = defineParticipant({ name: 'shop', resource: store.resource, operations: { add } })
const other = new AmbientStore(32)
const stock = defineParticipant({
  name: 'stock',
  resource: other.resource,
  operations: {
    add,
    refuse(): number {
      throw refuse('sold-out')
    },
  },
})
type Tx = Transaction<{ shop: typeof shop; stock: typeof stock }>

let verdict: Awaited<ReturnType<typeof start>>
const start = () => startInProcess({ participants: { shop, stock } })
beforeAll(async () => {
  collectWarnings() // of calls that are not awaited
  verdict = await start()
})
afterAll(async () => {
  await verdict.stop()
  vi.restoreAllMocks()
})

/** A write of the transaction callback to a separate row, and the result that the callback saw. */
interface Write {
  readonly row: string
  result: 'open' | 'done' | 'failed'
}

/**
 * Runs a callback with mistakes that is generated from a seed. Returns the outcome, and the result that the callback
 * saw for each write.
 */
async function play(seed: number) {
  const random = new SeededRandom(seed)
  const writes: Write[] = []
  const pending: Promise<unknown>[] = []
  const giving = new AbortController()
  const turns = async (most: number) => {
    for (let left = random.integer(0, most); left > 0; left -= 1) await turn()
  }
  const write = (how: (row: string) => Promise<unknown>) => {
    const written: Write = { row: `${seed}.${writes.length}`, result: 'open' }
    writes.push(written)
    const done = how(written.row).then(
      () => {
        written.result = 'done'
      },
      (error: unknown) => {
        written.result = 'failed'
        throw error
      },
    )
    pending.push(done.catch(() => undefined))
    return done
  }
  const steps: readonly ((tx: Tx) => Promise<unknown>)[] = [
    () => write((row) => store.add(row)),
    () => write((row) => store.add(row)),
    (tx) => write((row) => tx.on('shop').add(row)),
    (tx) => write((row) => tx.local(shop, () => store.add(row))),
    (tx) => write((row) => tx.local(shop, (context) => add(row, context))),
    (tx) => write((row) => tx.on('stock').add(row)),
    () => write((row) => other.add(row)),
    () => turns(3),
  ]
  const mistakes: readonly ((tx: Tx) => Promise<unknown>)[] = [
    (tx) => tx.on('stock').refuse(),
    () => Promise.reject(new Error('a fault')),
    async () => giving.abort(),
  ]
  const goOn = async (done: Promise<unknown> | undefined) => {
    await done
    await turns(4)
    await write((row) => store.add(row))
  }
  const work = async (tx: Tx) => {
    for (let left = random.integer(1, 6); left > 0; left -= 1) {
      const choices = random.fraction() < 0.05 ? mistakes : steps
      const done = choices[random.integer(0, choices.length - 1)]?.(tx)
      const isAwaited = random.fraction() < 0.85
      if (isAwaited) await (random.fraction() < 0.1 ? done?.catch(() => undefined) : done)
      else pending.push(goOn(done).catch(() => undefined))
    }
  }
  const begin = () => verdict.client.transaction(work, { signal: giving.signal })
  // What the library's transaction wrote could be rolled back later, and this one not.
  const isInside = seed % 10 === 0
  const ended = await (isInside ? runInDatabaseTransaction('orm.transaction', begin) : begin()).then(
    () => 'committed',
    (error: unknown) => {
      if (isInside && Object(error).code === 'nested-transaction') return 'refused'
      if (isInDoubt(error)) return 'in doubt'
      if (isTransactionAborted(error)) return 'aborted'
      throw error
    },
  )
  const reported = writes.map((one) => ({ ...one }))
  for (let known = -1; known !== pending.length;) {
    known = pending.length
    await Promise.all(pending)
  }
  return { ended, reported, isInside }
}

test('a transaction commits either every write that succeeded in its callback or none, whatever the callback does', async () => {
  const endings: Record<string, number> = {}
  for (let seed = 1; seed <= 80; seed += 4) {
    const seeds = [seed, seed + 1, seed + 2, seed + 3]
    for (const [nth, { ended, reported, isInside }] of (await Promise.all(seeds.map(play))).entries()) {
      endings[ended] = (endings[ended] ?? 0) + 1
      expect(ended === 'refused').toBe(isInside)
      if (ended === 'in doubt') continue // its branches may still be at work
      // A late write has waited for the commit, and then run by itself.
      const isLate = ({ row, result }: Write): boolean => result === 'done' && aloneOf(seed + nth).includes(row)
      const committed = reported.map((one) => store.value(one.row) + other.value(one.row) + Number(isLate(one)))
      const expected = reported.map(({ result }) => (ended === 'committed' && result === 'done' ? 1 : 0))
      const alone = ended === 'aborted' ? aloneOf(seed + nth) : []
      expect({ seed: seed + nth, ended, reported, committed, alone }).toEqual({
        seed: seed + nth,
        ended,
        reported,
        committed: expected,
        alone: [],
      })
    }
  }
  expect(Math.min(endings['committed'] ?? 0, endings['aborted'] ?? 0)).toBeGreaterThan(10)
})

/** Rows that a callback wrote outside of its transaction. */
const aloneOf = (seed: number) => [...store.alone, ...other.alone].filter((row) => row.startsWith(`${seed}.`))
