import {
  describeValue,
  faultInOptions,
  maxBranches,
  type OptionNames,
  type ParticipantName,
  participantName,
} from '@verdict/protocol'
import { ClientError } from '../core/errors.ts'
import type { Registry, Transaction } from '../transaction-api.ts'

/**
 * Several participants at one moment. Operations run in read-only local transactions, which take no row locks.
 * @since 0.4
 */
export interface Snapshot<R extends Registry<R> = object> extends Pick<Transaction<R>, 'on' | 'local'> {
  /** For each participant, what the backup tools of its database need to find this moment: docs/guides/snapshots.md. */
  readonly marks: Readonly<Record<string, Readonly<Record<string, string>>>>
}

/**
 * Options of `snapshot`.
 * @since 0.4
 */
export interface SnapshotOptions {
  /**
   * The time limit for opening the snapshot and running the callback: 1 to 1,200,000 ms.
   * @default 10,000
   */
  readonly budgetMs?: number
  /**
   * Cancels the snapshot.
   * @default none
   */
  readonly signal?: AbortSignal
  /**
   * The ids of other coordinator groups whose transactions the snapshot may show in part. Without it, a snapshot is refused if another group has
   * committed at one of its participants. List a group only if it no longer exists, or if none of its transactions spans two of the participants.
   * @default none
   */
  readonly ignoreGroups?: readonly string[]
}

/**
 * What `snapshot` resolves to.
 * @since 0.4
 */
export interface SnapshotResult<T> {
  /** The callback's return value. */
  readonly value: T
  /** How many attempts it took to open the snapshot. The callback runs only once. */
  readonly attempts: number
  /** How long the last attempt held back the commits at these participants. */
  readonly heldMs: number
}

/** The arguments of a snapshot, with all defaults filled in. */
export interface SnapshotPlan {
  readonly participants: readonly ParticipantName[]
  readonly ignoreGroups: readonly string[]
  readonly begunAtMs: number
  readonly endsAtMs: number
  readonly signal: AbortSignal | undefined
}

/** The error for a callback that defers a call or waits for the commit. */
export function neverCommitted(): ClientError {
  return new ClientError(
    'bad-option',
    'A snapshot is never committed, so its callback can use neither after nor afterCommit. Use a transaction instead.',
  )
}

const optionNames: OptionNames<SnapshotOptions> = { budgetMs: true, signal: true, ignoreGroups: true }

/** @throws ClientError `bad-option`, ProtocolError `bad-name` */
export function checkSnapshot(
  names: readonly string[],
  work: unknown,
  options: SnapshotOptions,
): Pick<SnapshotPlan, 'participants' | 'ignoreGroups'> & { readonly limits: Omit<SnapshotOptions, 'ignoreGroups'> } {
  const bad = (what: string, found: unknown, expected: string): ClientError =>
    new ClientError('bad-option', `${what} is ${describeValue(found)}: expected ${expected}.`)
  const expected = `a list of 1 to ${maxBranches} participants, as in ['orders', 'payments']`
  if (!Array.isArray(names)) throw bad('The first argument of snapshot', names, expected)
  const unique = [...new Set<string>(names)]
  if (unique.length === 0 || unique.length > maxBranches)
    throw new ClientError(
      'bad-option',
      `The first argument of snapshot has ${unique.length} names: expected ${expected}.`,
    )
  if (typeof work !== 'function')
    throw bad('The second argument of snapshot', work, "a function, as in (s) => s.on('orders').total()")
  const fault = faultInOptions('snapshot', options, optionNames)
  if (fault !== undefined) throw new ClientError('bad-option', fault)
  const { ignoreGroups = [], budgetMs, signal } = options
  if (!Array.isArray(ignoreGroups) || ignoreGroups.some((group) => typeof group !== 'string'))
    throw bad('ignoreGroups', ignoreGroups, 'a list of group ids')
  const limits = { ...(budgetMs !== undefined && { budgetMs }), ...(signal !== undefined && { signal }) }
  return { participants: unique.map(participantName), ignoreGroups: [...ignoreGroups], limits }
}
