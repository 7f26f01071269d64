import type { CallTry } from '@verdict/participant'
import type { CallKey } from '@verdict/protocol'
import { timers } from '@verdict/runtime'
import { processClock, withTimeLimit } from '@verdict/runtime/internal'
import type { WriteGuard } from '../server/read-only.ts'

/** The row of a job, as a claim has left it. */
export type ClaimedRow = Omit<CallTry, 'isCounted'>

/** Limits the time of one statement, and the rows that it locks. */
const maxSharedClaims = 100

interface Batch<Wanted> {
  readonly wanted: Wanted[]
  readonly claimed: Promise<readonly (ClaimedRow | undefined)[]>
}

/** A short job takes about as long as its claim, so its slot should be back within twice that time. */
const returnFactor = 2

/** A statement that claims jobs, until their slots have asked for further jobs. */
class Round {
  readonly over: Promise<unknown>
  readonly #back = Promise.withResolvers<void>()
  #missing = Number.POSITIVE_INFINITY

  constructor(claimed: Batch<unknown>['claimed'], limitMs: number) {
    const sentAtMs = timers.nowMs()
    this.over = withTimeLimit(processClock, limitMs, async () => {
      this.#missing = (await claimed.catch(() => [])).filter((row) => row !== undefined).length
      const waitMs = Math.min(limitMs, returnFactor * (timers.nowMs() - sentAtMs))
      if (this.#missing > 0) await withTimeLimit(processClock, waitMs, () => this.#back.promise)
    })
  }

  noteClaim(): void {
    this.#missing -= 1
    if (this.#missing === 0) this.#back.resolve()
  }
}

/**
 * Lets the claims with equal options in one turn of the event loop share a statement, and so a flush. No job is claimed
 * before a slot has asked for it.
 * @param claimAll returns the rows in the order of `wanted`. It must claim nothing while the database is read-only.
 * @param maxWaitMs how long claims may wait for the slots of the previous statement. Without that wait, the slots of a
 *   backlog drift apart, and most claims are alone.
 */
export function shareClaims<Options, Wanted = void>(
  checkReadOnly: WriteGuard['check'],
  claimAll: (options: Options, wanted: readonly Wanted[]) => Promise<readonly (ClaimedRow | undefined)[]>,
  maxWaitMs = 0,
): (options: Options, wanted: Wanted) => Promise<CallTry | undefined> {
  const batches = new Map<string, Batch<Wanted>>()
  const rounds = new Map<string, Round>()
  const send = async (name: string, options: Options, wanted: readonly Wanted[]): Batch<Wanted>['claimed'] => {
    await rounds.get(name)?.over
    await new Promise(timers.setImmediate)
    if (batches.get(name)?.wanted === wanted) batches.delete(name)
    const claimed = claimAll(options, wanted)
    if (maxWaitMs > 0) {
      const round = new Round(claimed, maxWaitMs)
      rounds.set(name, round)
      void round.over.then(() => rounds.get(name) === round && rounds.delete(name))
    }
    const rows = await claimed
    // If the database is read-only, the sessions must follow its address.
    if (rows.every((row) => row === undefined)) await checkReadOnly()
    return rows
  }
  return async (options, one) => {
    const name = JSON.stringify(options)
    rounds.get(name)?.noteClaim()
    let batch = batches.get(name)
    if (batch === undefined || batch.wanted.length === maxSharedClaims) {
      const wanted: Wanted[] = []
      batch = { wanted, claimed: send(name, options, wanted) }
      batches.set(name, batch)
    }
    const index = batch.wanted.push(one) - 1
    const row = (await batch.claimed)[index]
    return row && { key: row.key, tries: row.tries, forgiven: row.forgiven, isCounted: true }
  }
}

/**
 * Like `shareClaims`, for the first attempts of jobs, which are claimed by their keys.
 * @param claimAll returns the rows in any order
 */
export function shareNewClaims(
  checkReadOnly: WriteGuard['check'],
  claimAll: (leaseMs: number, keys: readonly CallKey[]) => Promise<readonly ClaimedRow[]>,
  maxWaitMs = 0,
): (key: CallKey, leaseMs: number) => Promise<CallTry | undefined> {
  const claimInOrder = async (leaseMs: number, keys: readonly CallKey[]): Batch<CallKey>['claimed'] => {
    const rows = await claimAll(leaseMs, [...new Set(keys)])
    // If a key is given twice, only its first claim gets the job.
    return keys.map((key, index) => (keys.indexOf(key) === index ? rows.find((row) => row.key === key) : undefined))
  }
  const claim = shareClaims(checkReadOnly, claimInOrder, maxWaitMs)
  return (key, leaseMs) => claim(leaseMs, key)
}
