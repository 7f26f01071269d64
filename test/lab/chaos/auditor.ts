/**
 * Reads the total of all banks again and again: in transactions that lock everything they read, and in snapshots, which
 * lock nothing.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { ClientError, isInDoubt, isTransactionAborted, type Transaction } from '@verdict/client'
import { z } from 'zod'
import { isUnavailable, startClient } from '../bench/common/client.ts'
import type { Bank } from './bank.ts'
import { type Audited, type Entry, Ledger, type SnapshotAudit } from './ledger.ts'

const { name, servers, banks, ledgerFile } = z
  .object({ name: z.string(), servers: z.string(), banks: z.array(z.string()), ledgerFile: z.string() })
  .parse(JSON.parse(process.env['SETTINGS'] ?? '{}'))

const budgetMs = 20_000 // it waits for every lock
const snapshotBudgetMs = 2_000 // shorter than many faults, so that a snapshot also has to give up
const pauseMs = 300 // while it locks everything, all transfers wait

const ledger = new Ledger(ledgerFile)
const verdict = await startClient({ name, servers })
let stopping = false
process.once('SIGTERM', () => {
  stopping = true
})
console.log('serving')
await Promise.all([repeat(auditWithLocks), repeat(auditBySnapshot)])
await verdict.close()
process.exit(0)

async function repeat(audit: () => Promise<Entry>): Promise<void> {
  while (!stopping) {
    await ledger.write(await audit())
    await pause(pauseMs)
  }
}

/** Reads only the money. Deferred calls move none, so the total holds whether or not they have run. */
async function auditBySnapshot(): Promise<SnapshotAudit> {
  try {
    // One bank after the other, so that transfers commit between the reads.
    const work = async (snapshot: Pick<Transaction, 'on'>): Promise<number> => {
      let cents = 0
      for (const bank of banks) cents += await snapshot.on<Bank>(bank).sum()
      return cents
    }
    const { value } = await verdict.snapshot(banks, work, { budgetMs: snapshotBudgetMs })
    return { kind: 'snapshot', what: 'read', cents: value, atMs: Date.now() }
  } catch (error) {
    if (!(error instanceof ClientError) && !isTransactionAborted(error)) throw error
    const isRefused = error instanceof ClientError && !error.retryable
    return { kind: 'snapshot', what: isRefused ? 'refused' : 'unavailable', note: error.message, atMs: Date.now() }
  }
}

async function auditWithLocks(): Promise<Audited> {
  try {
    const work = async (tx: Transaction): Promise<number> => {
      let cents = 0
      // The order in which transfers lock too, so that the two seldom wait for each other.
      for (const bank of banks) cents += (await tx.on<Bank>(bank).total()).cents
      return cents
    }
    const { value } = await verdict.transaction(work, { budgetMs })
    return { kind: 'audited', what: 'committed', cents: value, atMs: Date.now() }
  } catch (error) {
    if (isTransactionAborted(error)) {
      return { kind: 'audited', what: 'aborted', code: error.reason.code, atMs: Date.now() }
    }
    if (isUnavailable(error)) return { kind: 'audited', what: 'aborted', code: error.code, atMs: Date.now() }
    if (isInDoubt(error)) return { kind: 'audited', what: 'doubt', code: error.code, atMs: Date.now() }
    throw error
  }
}
