import {
  type Audited,
  type Begun,
  type Entry,
  LedgerReader,
  type SnapshotAudit,
  type TransferResult,
} from './ledger.ts'

/** The running totals of all ledgers. */
export class TransferTotals {
  /** Transfers that were begun and have no outcome yet, by name. */
  readonly open = new Map<string, Begun>()
  /** The result of each transfer that has one. */
  readonly outcomes = new Map<string, TransferResult['what']>()
  readonly aborts = new Map<string, number>()
  /** The results of aborted transfers, for the report. */
  readonly abortNotes: TransferResult[] = []
  readonly audits: Audited[] = []
  readonly snapshots: SnapshotAudit[] = []
  begun = 0
  committed = 0
  committedOnShortPath = 0
  aborted = 0
  /** The number of results "in doubt", after which a client retried. */
  doubts = 0
  /** Transfers whose client cannot find out. */
  unknown = 0
  hazards = 0
  readonly #readers: readonly LedgerReader[]
  readonly #committedAtMs: number[] = []

  constructor(ledgerFiles: readonly string[]) {
    this.#readers = ledgerFiles.map((file) => new LedgerReader(file))
  }

  /** Reads what is new. */
  poll(): void {
    for (const reader of this.#readers) for (const entry of reader.read()) this.#take(entry)
  }

  /** The longest time in which no client got a commit, between two times. */
  longestPauseMs(fromMs: number, toMs: number): number {
    const times = [fromMs, ...this.#committedAtMs.filter((atMs) => atMs > fromMs && atMs < toMs), toMs].toSorted(
      (a, b) => a - b,
    )
    return times.reduce((longest, atMs, index) => Math.max(longest, atMs - (times[index - 1] ?? atMs)), 0)
  }

  /** How many audits were committed. */
  get audited(): number {
    return this.audits.filter(({ what }) => what === 'committed').length
  }

  /** How many snapshots read the total between two times. */
  snapshotsRead(fromMs = 0, toMs = Number.POSITIVE_INFINITY): number {
    return this.snapshots.filter(({ what, atMs }) => what === 'read' && atMs >= fromMs && atMs <= toMs).length
  }

  #take(entry: Entry): void {
    switch (entry.kind) {
      case 'begun':
        this.begun += 1
        this.open.set(entry.transfer, entry)
        return
      case 'audited':
        this.audits.push(entry)
        return
      case 'snapshot':
        this.snapshots.push(entry)
        return
      case 'result':
        this.#addResult(entry)
    }
  }

  #addResult(entry: TransferResult): void {
    const { transfer, what, code = 'unknown', atMs } = entry
    switch (what) {
      case 'doubt':
        this.doubts += 1
        return
      case 'committed':
        this.committed += 1
        if (entry.isShortPath) this.committedOnShortPath += 1
        this.#committedAtMs.push(atMs)
        break
      case 'aborted':
        this.aborted += 1
        this.aborts.set(code, (this.aborts.get(code) ?? 0) + 1)
        this.abortNotes.push(entry)
        break
      case 'unknown':
        this.unknown += 1
        break
      case 'hazard':
        this.hazards += 1
    }
    this.open.delete(transfer)
    this.outcomes.set(transfer, what)
  }
}
