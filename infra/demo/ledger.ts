import { writeFileSync } from 'node:fs'
import type { Order } from './order.ts'

/** An outcome that a customer received. It is recorded outside all stores, so that the audit can compare the two. */
export interface LedgerEntry {
  readonly order: Order
  readonly outcome: 'committed' | 'refused'
  /** The reason for the refusal that the customer received. */
  readonly code?: string
}

/** A period on the clock of `performance.now()`. */
export interface Period {
  readonly fromMs: number
  readonly toMs: number
}

/** The load driver's record of the responses that it received. */
export class Ledger {
  readonly entries: LedgerEntry[] = []
  /** For each committed order, the time from its first request to its confirmation. */
  readonly waits: Period[] = []
  committed = 0
  refused = 0
  inFlight = 0
  /** Orders whose customers received "in doubt" or no response, and are retrying. */
  inDoubt = 0
  /** When the last order was committed. A refused order need not reach the coordinators. */
  lastCommittedAtMs = performance.now()
  readonly refusals = new Map<string, number>()

  record(entry: LedgerEntry, latencyMs: number): void {
    this.entries.push(entry)
    if (entry.outcome === 'committed') {
      this.committed += 1
      this.lastCommittedAtMs = performance.now()
      this.waits.push({ fromMs: this.lastCommittedAtMs - latencyMs, toMs: this.lastCommittedAtMs })
    } else {
      this.refused += 1
      const code = entry.code ?? 'unknown'
      this.refusals.set(code, (this.refusals.get(code) ?? 0) + 1)
    }
  }

  /** Writes one JSON line for each order. */
  writeTo(path: string): void {
    writeFileSync(path, this.entries.map((entry) => `${JSON.stringify(entry)}\n`).join(''))
  }
}
