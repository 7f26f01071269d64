/**
 * The load of the soak: a closed loop of transfers between its banks in a separate process, controlled like that of the
 * benchmark.
 */
import { createHistogram } from 'node:perf_hooks'
import { createInterface } from 'node:readline'
import { isTransactionAborted } from '@verdict/client'
import { startClient } from '../bench/common/client.ts'
import type { Measured, Round } from '../bench/common/generator-process.ts'
import { accounts, type Bank } from '../bench/transfer/bank.ts'

/**
 * Of so many transfers one is refused by a bank, and so aborted; of so many one calls its banks one after the other.
 */
const [refusedOf, interactiveOf] = [20, 10]

/** Of so many transfers one begins with a large request to a route that only reads; half of those are then declined. */
const quotedOf = 10
const largeBody = 'x'.repeat(200_000)
const declined = new Error('The customer has declined.')

const { NATS_URL } = process.env
if (NATS_URL === undefined) throw new Error('NATS_URL is needed')

const client = await startClient({ name: 'soak', servers: NATS_URL, calls: { 'bank-b': 'http://bank-b.test' } })
console.log(JSON.stringify({ msg: 'serving' }))
process.once('SIGTERM', () => {
  client.close().then(
    () => process.exit(0),
    () => process.exit(1),
  )
})
for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify({ msg: 'measured', ...(await measure(JSON.parse(line) as Round)) }))
}

async function measure({ inFlight, warmUpMs, measureMs }: Round): Promise<Measured> {
  const histogram = createHistogram()
  const counted = { committed: 0, refused: 0 }
  const endMs = performance.now() + warmUpMs + measureMs
  const worker = async (): Promise<void> => {
    for (let startedMs = performance.now(); startedMs < endMs; startedMs = performance.now()) {
      counted[(await transfer()) ? 'committed' : 'refused'] += 1
      histogram.record(Math.max(1, Math.round((performance.now() - startedMs) * 1_000)))
    }
  }
  await Promise.all(Array.from({ length: inFlight }, worker))
  const [p50Ms, p99Ms] = [histogram.percentile(50) / 1_000, histogram.percentile(99) / 1_000]
  return { perSecond: counted.committed / (measureMs / 1_000), p50Ms, p99Ms, ...counted }
}

/** Returns false if the transfer was refused as intended. Any other failure is reported. */
async function transfer(): Promise<boolean> {
  const from = { account: oneOf(refusedOf) ? 0 : randomAccount(), cents: -1 }
  const to = { account: randomAccount(), cents: 1 }
  try {
    if (oneOf(quotedOf)) {
      await client.transaction(async (tx) => {
        await (await fetch('http://bank-b.test/quotes', { method: 'POST', body: largeBody })).text()
        await tx.on<Bank>('bank-a').move({ ...to, cents: 0 })
        if (oneOf(2)) throw declined
      })
    } else if (oneOf(interactiveOf)) {
      await client.transaction(async (tx) => {
        await tx.on<Bank>('bank-b').move(from)
        await tx.on<Bank>('bank-a').move(to)
      })
    } else {
      await client.submit([client.call<Bank>('bank-b').move(from), client.call<Bank>('bank-a').move(to)])
    }
    return true
  } catch (error) {
    const isMeant = isTransactionAborted(error) && (error.reason.code === 'unknown-account' || error.cause === declined)
    if (!isMeant) console.error(`soak: ${error instanceof Error ? error.message : String(error)}`)
    return false
  }
}

function oneOf(many: number): boolean {
  return Math.random() * many < 1
}

function randomAccount(): number {
  return 1 + Math.floor(Math.random() * accounts)
}
