import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface, type Interface } from 'node:readline'
import { cleanEnvironment, ended, Guard } from '../../../../infra/servers/process.ts'

/**
 * What each transaction does. `read-write`: it reads at one bank and writes at the other. `logged`: the same, and its
 * callback reads the id, so that the log has to decide. `one-phase`: it writes at one bank. `deferring`: the same, and
 * it defers a call of that bank. `deferred`: the same, and what is measured is the time from the commit to the end of
 * the call. `passing`: the same with a call of the other bank, which has no part in the transaction. `keeping`: two
 * that write at one bank, of which one defers a call to the next day, and what is measured is its time as a multiple of
 * the other's. `crossing`: an interactive transfer in a random direction, which debits first and so can deadlock.
 * `in-order`: the same, but it always calls the first bank first. `crossing-one-shot` and `in-order-one-shot`: the same
 * as one-shots, without and with `ordered`.
 */
export type Work =
  | 'transfer'
  | 'read-write'
  | 'logged'
  | 'one-phase'
  | 'deferring'
  | 'deferred'
  | 'passing'
  | 'keeping'
  | 'crossing'
  | 'in-order'
  | 'crossing-one-shot'
  | 'in-order-one-shot'

export interface Round {
  readonly inFlight: number
  readonly warmUpMs: number
  readonly measureMs: number
  /** It ends after so many, if that is earlier. */
  readonly transfers?: number
  /** The least time from the start of one transfer to that of the next. The default is 0. */
  readonly paceMs?: number
  /** What the client of Verdict waits for. The default is `decided`. */
  readonly wait?: 'decided' | 'visible'
  /** Baseline and saga know transfers only, which are the default. */
  readonly work?: Work
  /** The transfers use only this many accounts of each bank. The default is all. */
  readonly accounts?: number
  /** Whether each transfer in flight has its own account, so that none waits for a row. */
  readonly hasOwnAccounts?: boolean
  /** Whether `measureShortTurn` measures the round. `committed` then includes the warm-up. */
  readonly isShortTurn?: boolean
  /** The item of all orders in a short turn. The default is a random one for each order. */
  readonly item?: number
  /** Beside the transfers, a snapshot adds up both banks at this interval. The default is no snapshots. */
  readonly snapshotEveryMs?: number
}

/** What it took to open one snapshot. */
export type SnapshotCost = { readonly attempts: number; readonly heldMs: number } | 'unavailable'

export interface Measured {
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly committed: number
  readonly refused: number
  /** Only the generator of transfers reports these two. */
  readonly maxMs?: number
  readonly snapshots?: readonly SnapshotCost[]
}

/** The load generator, as a separate process so that its cost is not charged to what it measures. */
export class Generator {
  readonly #child: ChildProcess
  readonly #lines: AsyncIterator<string>
  readonly #reader: Interface
  readonly #guard = new Guard('KILL')

  private constructor(child: ChildProcess, reader: Interface) {
    this.#child = child
    this.#guard.watch(child)
    this.#reader = reader
    this.#lines = reader[Symbol.asyncIterator]()
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  static async start(program: string, environment: Readonly<Record<string, string>>): Promise<Generator> {
    const child = spawn(process.execPath, ['--conditions=@verdict/source', program], {
      env: cleanEnvironment(environment),
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    const generator = new Generator(child, createInterface({ input: child.stdout }))
    await generator.#line('serving')
    return generator
  }

  async measure(round: Round): Promise<Measured> {
    this.#child.stdin?.write(`${JSON.stringify(round)}\n`)
    return (await this.#line('measured')) as unknown as Measured
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGTERM')
    await ended(this.#child)
    this.#guard.release()
    this.#reader.close()
  }

  async #line(what: string): Promise<Readonly<Record<string, unknown>>> {
    for (;;) {
      const { value, done } = await this.#lines.next()
      if (done) throw new Error(`The generator ended before it was ${what}.`)
      const line = JSON.parse(String(value)) as Readonly<Record<string, unknown>>
      if (line['msg'] === what) return line
    }
  }
}
