import { channel } from 'node:diagnostics_channel'
import { surroundingWork } from '@verdict/participant/internal'
import { warnOnce } from '@verdict/protocol'

/** Something that application code did, whose result may differ from the result on a pool. Verdict cannot find out whether it does. */
export interface PoolDifference {
  /** What happened, and why it matters, in whole sentences and without values. */
  readonly problem: string
  /** What to change in the code. */
  readonly remedy: string
}

/** A warning is emitted only once, so tests subscribe here to see every occurrence. */
const occurrences = channel('verdict:pool-difference')

/**
 * Applies the policy for results that may differ from a pool's. Released programs do these things and usually get the right result, so by default they
 * run, with a warning. With the option `strict` they are refused.
 *
 * @param where names the operation. Each difference is logged once for each operation.
 * @returns the message with which the caller must refuse the work, or undefined if the work may continue
 */
export function checkDifference(
  difference: PoolDifference,
  isStrict: boolean,
  where: string | undefined = surroundingWork()?.what,
): string | undefined {
  if (isStrict) return `${difference.problem} ${difference.remedy}`
  warnOfDifference(difference, where)
  return undefined
}

/** Warns about a difference once for each operation, in production too. */
export function warnOfDifference(difference: PoolDifference, where: string | undefined): void {
  occurrences.publish(difference)
  const message = `${difference.problem} ${difference.remedy}`
  warnOnce(where === undefined ? message : `${where}: ${message}`, { code: 'VERDICT_DIFFERS_FROM_POOL' })
}
