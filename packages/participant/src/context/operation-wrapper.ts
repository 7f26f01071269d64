import type { TransactionId } from '@verdict/protocol'
import { sharedValue } from '@verdict/protocol/internal'
import type { Resource } from '../contract/resource.ts'
import { identityOf } from './current-session.ts'

/** One call of an operation, with the input that its schema has returned. */
export interface OperationCall {
  readonly id: TransactionId
  readonly operation: string
  readonly input: unknown
}

/** Runs inside the branch instead of an operation. It calls `run` and returns its result. */
export type OperationWrapper = (call: OperationCall, run: () => unknown) => unknown

const wrappers = sharedValue('operation wrappers', () => new WeakMap<object, OperationWrapper>())

/**
 * Wraps every operation and HTTP request that runs on the resource, except the code of `tx.local`. A framework uses
 * this to give each call a scope.
 */
export function wrapOperations(resource: Resource<object>, wrapper: OperationWrapper): void {
  wrappers.set(identityOf(resource), wrapper)
}

/** Calls `run` through the wrapper of the resource, if it has one. */
export function runWrapped(resource: Resource<object>, call: OperationCall, run: () => unknown): unknown {
  const wrapper = wrappers.get(identityOf(resource))
  return wrapper === undefined ? run() : wrapper(call, run)
}
