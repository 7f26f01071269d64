import { closeSync, existsSync, fdatasync, openSync, readFileSync, readSync, statSync, writeSync } from 'node:fs'

/** A client's record of one transfer. Money moves from the first account to the second. */
export interface Begun {
  readonly kind: 'begun'
  readonly transfer: string
  /** The kept id under which it is run again, if it has one. */
  readonly id?: string
  readonly bankAccounts: readonly [BankAccount, BankAccount]
  readonly cents: number
  readonly way: 'interactive' | 'one-shot'
  /** The bank that gets a call after the commit. */
  readonly confirmedBy?: string
  /** Another bank, which that bank calls in a further deferred call. */
  readonly countersignedBy?: string
  readonly atMs: number
}

export interface BankAccount {
  readonly bank: string
  readonly account: number
}

/** The result that a client got. `doubt` is no outcome, and `unknown` means that the client will not retry. */
export interface TransferResult {
  readonly kind: 'result'
  readonly transfer: string
  readonly what: 'committed' | 'aborted' | 'doubt' | 'unknown' | 'hazard'
  /** Whether its receipt shows the short path. */
  readonly isShortPath?: boolean
  readonly code?: string
  /** The error message. */
  readonly note?: string
  readonly atMs: number
}

/** One audit. Its total counts only if it was committed. */
export interface Audited {
  readonly kind: 'audited'
  readonly what: 'committed' | 'aborted' | 'doubt'
  readonly cents?: number
  readonly code?: string
  readonly atMs: number
}

/** One audit by snapshot. `unavailable` is expected during a fault, and `refused` never is. */
export interface SnapshotAudit {
  readonly kind: 'snapshot'
  readonly what: 'read' | 'unavailable' | 'refused'
  readonly cents?: number
  /** The error message. */
  readonly note?: string
  readonly atMs: number
}

export type Entry = Begun | TransferResult | Audited | SnapshotAudit

/** The file in which one process records each action before it begins, and each result when it arrives. */
export class Ledger {
  readonly #file: number
  #waiting: (() => void)[] = []
  #flushing = false

  constructor(path: string) {
    if (existsSync(path)) endLine(path)
    this.#file = openSync(path, 'a')
  }

  /** Resolves when the entry is on the disk. */
  write(entry: Entry): Promise<void> {
    writeSync(this.#file, `${JSON.stringify(entry)}\n`)
    return new Promise((resolve) => {
      this.#waiting.push(resolve)
      this.#flush()
    })
  }

  #flush(): void {
    if (this.#flushing || this.#waiting.length === 0) return
    this.#flushing = true
    const flushed = this.#waiting
    this.#waiting = []
    fdatasync(this.#file, (error) => {
      if (error) throw error
      this.#flushing = false
      for (const resolve of flushed) resolve()
      this.#flush()
    })
  }
}

/** A process that was killed may have left half a line: what follows begins a new one. */
function endLine(path: string): void {
  const text = readFileSync(path, 'utf8')
  if (text === '' || text.endsWith('\n')) return
  const file = openSync(path, 'a')
  writeSync(file, '\n')
  closeSync(file)
}

/** Parses lines of entries. Half a line is ignored, because the action that it announced was not begun. */
export function entriesIn(text: string): Entry[] {
  return text.split('\n').flatMap((line) => {
    try {
      return [JSON.parse(line) as Entry]
    } catch {
      return []
    }
  })
}

/** Reads what has come to a ledger since the last time. */
export class LedgerReader {
  readonly #path: string
  #offset = 0
  #rest = ''

  constructor(path: string) {
    this.#path = path
  }

  read(): Entry[] {
    if (!existsSync(this.#path)) return []
    const size = statSync(this.#path).size
    if (size === this.#offset) return []
    const bytes = Buffer.alloc(size - this.#offset)
    const file = openSync(this.#path, 'r')
    readSync(file, bytes, 0, bytes.length, this.#offset)
    closeSync(file)
    this.#offset = size
    const text = this.#rest + bytes.toString('latin1') // nothing in a ledger is beyond ASCII
    const end = text.lastIndexOf('\n') + 1
    this.#rest = text.slice(end)
    return entriesIn(text.slice(0, end))
  }
}
