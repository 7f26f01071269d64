// The operations of a GraphQL batch share one header, and may share an alias. Two equal mutations then have one key and
// one fingerprint, so both would report the work that one of them has done. Their positions cannot tell them apart,
// because a repeat that comes in another batch would then run again.
import { type ExecutionContext, UnprocessableEntityException } from '@nestjs/common'
import type { IdempotencyOptions } from '@verdict/client'
import { requestOf } from './request-key.ts'

/** For each request, the `info` of the mutation that has got the result of each key. */
const receivers = new WeakMap<object, Map<unknown, object>>()

/**
 * Gives the result of a key to one mutation of a request. Call it after the transaction: operations arrive in any
 * order, so an earlier check could refuse the only one that would commit.
 * @throws UnprocessableEntityException if another mutation of this request has got that result
 */
export function claimResult({ idempotencyKey }: IdempotencyOptions, context: ExecutionContext): void {
  // An interceptor may run a mutation again, which then has the same `info`.
  const info: object = context.getArgByIndex(3)
  const ofRequest = receivers.getOrInsertComputed(requestOf(context), () => new Map())
  if (ofRequest.getOrInsert(idempotencyKey, info) === info) return
  throw new UnprocessableEntityException({
    statusCode: 422,
    code: 'idempotency-key-reused',
    message:
      'An equal mutation of this request has used the idempotency key, so this mutation was not run. Give each one its own alias.',
  })
}
