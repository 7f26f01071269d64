import { STATUS_CODES } from 'node:http'
import { ownerOf, reasonCodes, type TransactionId } from '@verdict/protocol'
import {
  type AbortHint,
  abortHintOf,
  isLockConflict,
  type ListedTransaction,
  maxListedParticipants,
  mayHaveHint,
  type ReasonCode,
  withoutRaisedText,
} from '@verdict/protocol/internal'
import type { Observation } from './observation.ts'

type Explanation = readonly [cause: string, remedy?: string]

/**
 * What is still known of a transaction. An example, a decision or a search result lacks some facts of the client's
 * list, and these must be shown as unknown. Only that list has `participants`.
 */
export type KnownTransaction = Partial<Omit<ListedTransaction, 'id' | 'about'>> & {
  readonly id: TransactionId
  readonly details?: string
}

/** A recent transaction, whose outcome is always known. */
export type ReportedTransaction = KnownTransaction & Pick<ListedTransaction, 'outcome' | 'about'>

/**
 * Lists the recent transactions, newest first. Examples and decisions add what the list of the clients lacks, such as a
 * rare abort among frequent ones.
 */
export function listReported(
  { activity }: Pick<Observation, 'activity'>,
  decided: readonly Omit<ListedTransaction, 'participants'>[] = [],
): readonly ReportedTransaction[] {
  const { transactions = [], examples = [] } = activity ?? {}
  const aborts = examples.map((example) => ({ ...example, outcome: 'aborted' as const }))
  const rows: ReportedTransaction[] = [...transactions]
  // With a kept id, one attempt may abort and a later one commit.
  for (const other of [...aborts, ...decided])
    if (!rows.some(({ id, outcome }) => id === other.id && outcome === other.outcome)) rows.push(other)
  // An example has no time. Its report may be much younger than it is, so it follows the rows that have one.
  rows.sort((one, other) => (other.atMs ?? -1) - (one.atMs ?? -1))
  return rows.map((row) => {
    const { code = '', detail } = examples.find((each) => each.id === row.id && each.code === row.code) ?? {}
    // Only the messages of databases are shown, because others may contain values.
    if (detail === undefined || !(code === reasonCodes.resourceRefused || isLockConflict(code))) return row
    const hint = abortHintOf(code, detail)
    return { ...(hint && { hint }), ...row, details: withoutRaisedText(detail) }
  })
}

/** The services that are known to have taken part. The calling service comes first. */
export function servicesIn({ id, participants = [], participant }: KnownTransaction): readonly string[] {
  return [...new Set<string>([ownerOf(id), ...participants, ...(participant ? [participant] : [])])]
}

/** Lists the services of a transaction from the position `from` on, and says if the list may be incomplete. */
export function describeServices(transaction: KnownTransaction, from = 0): string {
  const names = servicesIn(transaction).slice(from).join(', ')
  if ((transaction.participants?.length ?? Infinity) < maxListedParticipants) return names || '–'
  return names === '' ? 'Unknown' : `${names} (others unknown)`
}

/** Turns the codes of an abort into a sentence about its cause, and one about the most likely remedy. */
export function explainAbort(transaction: KnownTransaction): Explanation {
  const { id, code = '', hint, participant, operation, errorName = 'an error' } = transaction
  const service = participant ?? ownerOf(id)
  // The names of reserved operations, such as `(http)`, mean nothing to a user.
  const called = operation === undefined || operation.startsWith('(') ? service : `${service}.${operation}`
  const readLog = `Look for the error in the log of ${service}.`
  // The sentence for the code alone would name another cause than the one that was shown before.
  if (hint === undefined && transaction.participants === undefined && mayHaveHint(code))
    return ['The exact cause is unknown, because only the code is still stored.', readLog]
  const retry = "Keep transactions short, and run them with `retry: 'contention'`."
  const status = /^http-(\d+)$/.exec(code)?.[1]
  if (status !== undefined) return [`${service} responded with ${status} ${STATUS_CODES[status] ?? '(an error)'}.`]
  const other = participant ? `${called} refused it with the code ${code}.` : `It ended with the code ${code}.`
  const ofHints: Record<Exclude<AbortHint, ReasonCode>, Explanation> = {
    threw: [`The callback in ${service} threw ${errorName}.`, readLog],
    'undeclared-origin': [
      `${service} made a request to an origin that is not declared.`,
      'If it is one of your services, add its exact origin to the option `calls`.',
    ],
    'other-host-name': [
      `${service} called a local service by another host name than the declared one.`,
      'Use either `localhost` or `127.0.0.1`, both in the request and in the option `calls`.',
    ],
    'request-cancelled': [`A request from ${service} was cancelled, or reached its own timeout.`],
    'request-too-large': [`A request from ${service} was too large.`, 'Send the data in several requests.'],
    constraint: [`A constraint was violated in the database of ${service}.`],
    raised: [`A trigger or function in the database of ${service} raised an error.`, readLog],
    'bad-value': [`A value was too large or invalid for the database of ${service}.`, readLog],
    'database-lost': [`${service} lost its database connection, or could not connect.`, 'Check the database server.'],
    statement: [`The database of ${service} rejected or cancelled a statement.`, readLog],
  }
  const ofCodes: Record<ReasonCode, Explanation> = {
    'client-aborted': [`The code of ${service} aborted it, or did something that Verdict refuses.`, readLog],
    'operator-aborted': ['An operator aborted it.'],
    'budget-spent': [
      `The time limit ran out${participant ? ` while waiting for ${participant}` : ''}.`,
      'Move slow work out of the transaction, or raise `budgetMs`.',
    ],
    unreachable: [`${service} is not running, or not connected.`, 'Start it with the same `VERDICT_NATS_URL`.'],
    'instance-gone': [`The process of ${service} went away.`, readLog],
    draining: [`${service} was shutting down.`],
    'unknown-branch': [`${service} had already given up its part, or a request was lost.`],
    'operation-failed': [`${called} failed with an unexpected error.`, readLog],
    'unknown-operation': [`${service} does not have the operation that was called.`],
    'invalid-input': [`${called} received invalid input.`],
    'call-not-allowed': [`${service} does not allow this route or caller.`, 'Check its `routes` and `callers`.'],
    'nested-call': [`${called} made a call that cannot be part of the transaction.`, readLog],
    'lock-timeout': [`${service} waited too long for a database lock.`, retry],
    deadlock: [`It was rolled back in ${service} to break a deadlock.`, retry],
    'not-serializable': [`It conflicted with another transaction in ${service}.`, retry],
    'resource-refused': [`The database of ${service} rejected a statement, or was unreachable.`, readLog],
    overloaded: [`A limit was reached${participant ? ` in ${participant}` : ''}.`, 'Run fewer transactions at a time.'],
    'lease-lost': ['The lock or leadership that it required was lost.'],
    'setting-changed': ['A setting that it had read was changed.', retry],
    'list-lost': ['Recovery could not find out which services took part.', 'Run it again.'],
    'steps-lost': ['Its client went away before it had requested the commit.'],
    'snapshot-spoiled': ['A snapshot could not be opened.'],
    'future-epoch': ['Its id was not created for this group.', 'Run it with a new id.'],
    'keeps-no-calls': [`${service} cannot store deferred calls, because its resource has no outbox.`],
    'may-not-pass-on': [`NATS does not let ${service} forward deferred calls.`, 'See `verdict group permissions`.'],
    // Applications use these two codes for their own refusals too.
    conflict: [other],
    expired: [other],
  }
  const ofHint = new Map(Object.entries({ ...ofCodes, ...ofHints })).get(hint ?? '')
  return ofHint ?? new Map(Object.entries(ofCodes)).get(code) ?? [other]
}
