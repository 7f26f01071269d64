import { setTimeout as pause } from 'node:timers/promises'
import type { Transaction, Verdict } from '@verdict/client'
import type { Bank } from './bank.ts'

/** The longest time that a caller has something else to do between two calls. */
const thoughtMs = 700
/**
 * The longest pause before a one-shot transfer. Without it, these callers would use all the processor time that there
 * is.
 */
const oneShotPauseMs = 400

/**
 * Moves one cent out of an account of the northern bank, and into one of the same number there or in the other bank.
 */
interface Transfer {
  readonly name: string
  readonly account: number
}

type Run = (verdict: Verdict, transfer: Transfer) => Promise<unknown>

const move = ({ name, account }: Transfer, cents: number) => ({ transfer: name, account, cents })

const interactive =
  (to: string, hasKeptId: boolean): Run =>
  (verdict, transfer) => {
    const work = async (tx: Transaction): Promise<void> => {
      await tx.on<Bank>('north').move(move(transfer, -1))
      await pause(Math.random() * thoughtMs)
      await tx.on<Bank>(to).move(move(transfer, 1))
    }
    return hasKeptId ? verdict.transaction(work, { id: verdict.newId() }) : verdict.transaction(work)
  }

const oneShot =
  (to: string, hasKeptId: boolean): Run =>
  async (verdict, transfer) => {
    await pause(Math.random() * oneShotPauseMs)
    return await verdict.submit(
      [verdict.call<Bank>('north').move(move(transfer, -1)), verdict.call<Bank>(to).move(move(transfer, 1))],
      hasKeptId ? { id: verdict.newId() } : {},
    )
  }

/**
 * All ways to run a transfer, each with the defaults of the SDK, and how many callers do so: most at a time are in the
 * middle of their calls, which is where a restart may hurt.
 */
const kinds: Readonly<Record<string, { readonly run: Run; readonly callers: number }>> = {
  interactive: { run: interactive('south', false), callers: 2 },
  'interactive, kept id': { run: interactive('south', true), callers: 2 },
  'interactive, lone': { run: interactive('north', false), callers: 2 },
  'one-shot': { run: oneShot('south', false), callers: 1 },
  'one-shot, kept id': { run: oneShot('south', true), callers: 1 },
  'one-shot, lone': { run: oneShot('north', false), callers: 1 },
}

/** Callers that run transfers of all kinds one after another, each on a separate account. */
export class Transfers {
  /** The names of those that were committed, by kind. */
  readonly committed: ReadonlyMap<string, string[]> = new Map(Object.keys(kinds).map((kind) => [kind, []]))
  /** The errors of transfers that did not commit. */
  readonly failures: string[] = []
  readonly #verdict: Verdict
  readonly #callers: readonly Promise<void>[]
  #isOver = false
  #begun = 0

  constructor(verdict: Verdict) {
    this.#verdict = verdict
    this.#callers = Object.entries(kinds)
      .flatMap(([kind, { run, callers }]) => Array.from({ length: callers }, () => ({ kind, run })))
      .map(({ kind, run }, account) => this.#call(kind, run, account))
  }

  /** How many of each kind were committed; the smallest number. */
  get least(): number {
    return Math.min(...[...this.committed.values()].map(({ length }) => length))
  }

  /** Lets those that were begun come to their end. */
  async stop(): Promise<void> {
    this.#isOver = true
    await Promise.all(this.#callers)
  }

  async #call(kind: string, run: Run, account: number): Promise<void> {
    while (!this.#isOver) {
      this.#begun += 1
      const name = `${this.#begun}`
      try {
        await run(this.#verdict, { name, account })
        this.committed.get(kind)?.push(name)
      } catch (error) {
        this.failures.push(`${kind}: ${String(error)}`)
      }
    }
  }
}
