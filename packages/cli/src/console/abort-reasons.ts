import { STATUS_CODES } from 'node:http'
import { ownerOf } from '@verdict/protocol'
import type { ListedTransaction } from '@verdict/protocol/internal'

/** Turns the codes of an abort into a sentence about its cause, and one about the most likely remedy. */
export function explainAbort(transaction: ListedTransaction): readonly [cause: string, remedy?: string] {
  const { id, code = '', hint, participant, operation, errorName = 'an error' } = transaction
  const service = participant ?? ownerOf(id)
  // The names of reserved operations, such as `(http)`, mean nothing to a user.
  const called = operation === undefined || operation.startsWith('(') ? service : `${service}.${operation}`
  const readLog = `Look for the error in the log of ${service}.`
  const retry = "Keep transactions short, and run them with `retry: 'contention'`."
  const status = /^http-(\d+)$/.exec(code)?.[1]
  if (status !== undefined) return [`${service} responded with ${status} ${STATUS_CODES[status] ?? '(an error)'}.`]
  const explanations = new Map(
    Object.entries<readonly [string, string?]>({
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
      overloaded: [
        `A limit was reached${participant ? ` in ${participant}` : ''}.`,
        'Run fewer transactions at a time.',
      ],
      'lease-lost': ['The lock or leadership that it required was lost.'],
      'setting-changed': ['A setting that it had read was changed.', retry],
    }),
  )
  const other = participant ? `${called} refused it with the code ${code}.` : `It ended with the code ${code}.`
  return explanations.get(hint ?? code) ?? explanations.get(code) ?? [other]
}
