import type { BranchKey, Collected } from '@verdict/participant'
import { type Epoch, type GroupId, type IdRange, idsUpTo, type TransactionId } from '@verdict/protocol'

/** A row of the journal at or below the floor. */
export interface PassedRow extends BranchKey {
  /** Whether it was committed by the decision of a group, which alone knows whether the row is still needed. */
  readonly isLogged: boolean
}

/** What one step through the journal is about. */
export interface StepOptions {
  readonly group: GroupId
  /** The floor of the group, read before: so it is committed, and protects each deleted row from coming again. */
  readonly floor: Epoch | undefined
  readonly limit: number
  readonly after: TransactionId | undefined
}

/**
 * One step through the rows at or below the floor (rule R12), in the order of the primary key. The rows of an epoch were written next to each other, so their
 * deletion leaves whole pages.
 *
 * @param deletePage returns the first rows of a range, and deletes those that are not logged
 */
export async function collectPassed(
  { group, floor, limit, after }: StepOptions,
  deletePage: (range: IdRange, limit: number) => Promise<readonly PassedRow[]>,
): Promise<Collected> {
  const passed: PassedRow[] = []
  for (const range of floor === undefined ? [] : idsUpTo(group, floor, after)) {
    passed.push(...(await deletePage(range, limit - passed.length)))
    if (passed.length >= limit) break
  }
  const logged = passed.filter(({ isLogged }) => isLogged).map(({ id, digest, token }) => ({ id, digest, token }))
  return {
    deleted: passed.length - logged.length,
    logged,
    last: passed.length < limit ? undefined : passed.at(-1)?.id,
  }
}
