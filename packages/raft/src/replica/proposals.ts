import type { LogIndex } from '../core/log/entry.ts'

interface Waiter<Result> {
  readonly resolve: (result: Result) => void
  readonly reject: (error: Error) => void
}

/**
 * The callers that wait for their proposals. They are kept by proposal number at first, and by log index once the
 * proposal is in the log ("taken").
 */
export class Proposals<Result> {
  readonly #untaken = new Map<number, Waiter<Result>>()
  readonly #taken = new Map<LogIndex, Waiter<Result>>()
  #whenIdle: (() => void)[] = []
  #last = 0

  /** Adds a proposal, and returns its number and a promise of its result. */
  add(): { readonly proposal: number; readonly result: Promise<Result> } {
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    this.#untaken.set(++this.#last, { resolve, reject })
    return { proposal: this.#last, result: promise }
  }

  /** How many callers wait. */
  get size(): number {
    return this.#untaken.size + this.#taken.size
  }

  take(proposal: number, index: LogIndex): void {
    const waiter = this.#untaken.get(proposal)
    if (waiter === undefined) return
    this.#untaken.delete(proposal)
    this.#taken.set(index, waiter)
  }

  refuse(proposal: number, error: Error): void {
    this.#untaken.get(proposal)?.reject(error)
    this.#untaken.delete(proposal)
    this.#resolveIdle()
  }

  /** Resolves the proposal at `index`, if it was made at this replica. */
  applied(index: LogIndex, result: Result): void {
    this.#taken.get(index)?.resolve(result)
    this.#taken.delete(index)
    this.#resolveIdle()
  }

  /** Rejects all proposals that are in the log and not applied yet: they may still be committed. */
  giveUpTaken(error: Error): void {
    for (const { reject } of this.#taken.values()) reject(error)
    this.#taken.clear()
    this.#resolveIdle()
  }

  giveUpUntaken(error: Error): void {
    for (const { reject } of this.#untaken.values()) reject(error)
    this.#untaken.clear()
    this.#resolveIdle()
  }

  /** Resolves when no caller waits any more. */
  idle(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#whenIdle.push(resolve)
    this.#resolveIdle()
    return promise
  }

  #resolveIdle(): void {
    if (this.#whenIdle.length === 0 || this.size > 0) return
    for (const resolve of this.#whenIdle) resolve()
    this.#whenIdle = []
  }
}
