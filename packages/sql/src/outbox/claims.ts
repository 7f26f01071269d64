import type { CallTry } from '@verdict/participant'
import { timers } from '@verdict/runtime'
import type { WriteGuard } from '../server/read-only.ts'

/** The row of a job, as a claim has left it. */
export type ClaimedRow = Omit<CallTry, 'isCounted'>

/** Limits the time of one statement, and the rows that it locks. */
const maxSharedClaims = 100

interface Batch<Wanted> {
  readonly wanted: Wanted[]
  readonly claimed: Promise<readonly (ClaimedRow | undefined)[]>
}

/**
 * Lets the claims with equal options in one turn of the event loop share a statement, and so a flush. A claim never
 * waits for an earlier statement, and no job is claimed before a slot has asked for it.
 * @param claimAll returns the rows in the order of `wanted`. It must claim nothing while the database is read-only.
 */
export function shareClaims<Options, Wanted = void>(
  checkReadOnly: WriteGuard['check'],
  claimAll: (options: Options, wanted: readonly Wanted[]) => Promise<readonly (ClaimedRow | undefined)[]>,
): (options: Options, wanted: Wanted) => Promise<CallTry | undefined> {
  const batches = new Map<string, Batch<Wanted>>()
  const send = async (name: string, options: Options, wanted: readonly Wanted[]): Batch<Wanted>['claimed'] => {
    await new Promise(timers.setImmediate)
    if (batches.get(name)?.wanted === wanted) batches.delete(name)
    const rows = await claimAll(options, wanted)
    // If the database is read-only, the sessions must follow its address.
    if (rows.every((row) => row === undefined)) await checkReadOnly()
    return rows
  }
  return async (options, one) => {
    const name = JSON.stringify(options)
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
