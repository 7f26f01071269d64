import { type NewCall, ResourceRefusal } from '@verdict/participant'
import { type CallKey, type GroupId, type ParticipantName, type Reason, reasonCodes } from '@verdict/protocol'
import { reason } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'
import { callsInsertion, valuesOfCalls } from '../outbox/jobs.ts'

// What differs with the option `preparedTransactions: false`.

/** The cause, as a clause for error messages. */
export const cannotPrepare =
  'its database is used without prepared transactions (preparedTransactions: false, for a server whose max_prepared_transactions is 0)'

/** The reason for a branch that would have to be prepared. Only the caller knows which of the causes applies. */
export function needsTwoPhases(participant: ParticipantName): Reason {
  return reason(
    reasonCodes.resourceRefused,
    `${participant} cannot take part in a two-phase commit, because ${cannotPrepare}. A transaction needs one if another service also writes or stores a deferred call, if it has an id from newId(), if it uses a lock or a setting, if its callback reads tx.id and it has several participants, or if it is a submit to several services. Split the transaction, or raise max_prepared_transactions and remove the option: docs/guides/without-prepared-transactions.md.`,
    false,
  )
}

/**
 * SQL: the value of `verdict.call.participant` in the rows that remember the keys of received calls. No participant can
 * have this name, so no query for calls finds these rows, in any release.
 */
const receivedBy = `$1::text || ' (received)'`

// `tries` counts the repetitions of a key. A repetition writes, too, so that its commit waits for a standby that may
// still lack the first one.
const insertReceived = `
  with seen as (
    insert into verdict.call as known (participant, key, group_id, called, operation, input, due, state)
    select ${receivedBy}, key, $2::text, $1::text, '', '', now(), 'discarded' from unnest($3::text[]) as key
    on conflict (participant, key) do update set tries = known.tries + 1
    returning key, tries
  )
  ${callsInsertion(1, undefined, 'key in (select key from seen where tries = 0)')}
  returning key`

/**
 * The value of `tries` that marks a key as withdrawn. It is the largest integer, so `insertReceived` fails when it
 * adds 1. That statement would take any other mark for a call that it has received, and the sender would delete the
 * only copy.
 */
const withdrawnTries = 2 ** 31 - 1

// The primary key decides between this statement and `insertReceived`: the later one waits for the commit of the
// earlier one.
const insertWithdrawn = `
  insert into verdict.call as known (participant, key, group_id, called, operation, input, due, state, tries)
  values (${receivedBy}, $3, $2, $1::text, '', '', now(), 'discarded', ${withdrawnTries})
  on conflict (participant, key) do update set tries = known.tries
  returning tries = ${withdrawnTries} as "isWithdrawn"`

const withdrawn = reason(
  reasonCodes.resourceRefused,
  'A forwarded call was refused, because an operator has begun to undo it. If the call is still listed at its sender, stop it there and run `verdict call undo` again.',
  false,
)

const withdrawalNotReplicated = reason(
  reasonCodes.resourceRefused,
  'The wait for a synchronous standby was cancelled, so the withdrawal of the call may not be durable.',
  true,
)

const notReplicated = reason(
  reasonCodes.resourceRefused,
  'The wait for a synchronous standby was cancelled, so the received calls may not be durable. Their sender passes them on again.',
  true,
)

/**
 * Commits calls that another participant passes on, except those that were received before, and returns their keys
 * (rule R31).
 * @throws ResourceRefusal if a call was withdrawn or the commit may not be durable, or what the database throws
 */
export async function receiveCalls(
  connection: Connection,
  participant: ParticipantName,
  calls: readonly NewCall[],
  group: GroupId,
): Promise<readonly CallKey[]> {
  const values = valuesOfCalls(participant, calls, { group, trace: undefined })
  const { rows } = await connection
    .query<{ key: CallKey }>({ name: 'verdict_receive', text: insertReceived, values })
    .catch((error: unknown) => {
      throw sqlState(error) === sqlStates.numberOutOfRange ? new ResourceRefusal(withdrawn) : error
    })
  if (connection.unconfirmed) throw new ResourceRefusal(notReplicated)
  return rows.map(({ key }) => key)
}

/**
 * Makes `receiveCalls` refuse a key. Returns false if the key was received before (rule R34).
 * @throws ResourceRefusal if the commit may not be durable, or what the database throws
 */
export async function withdrawCall(
  connection: Connection,
  participant: ParticipantName,
  key: CallKey,
  group: GroupId,
): Promise<boolean> {
  const values = [participant, group, key]
  const { rows } = await connection.query<{ isWithdrawn: boolean }>({ text: insertWithdrawn, values })
  if (connection.unconfirmed) throw new ResourceRefusal(withdrawalNotReplicated)
  return rows[0]?.isWithdrawn === true
}

/** Whether the database remembers keys from `receiveCalls`. */
export async function hasReceivedCalls(connection: Connection, participant: ParticipantName): Promise<boolean> {
  const text = `select from verdict.call where participant = ${receivedBy} limit 1`
  return (await connection.query({ text, values: [participant] })).rowCount === 1
}
