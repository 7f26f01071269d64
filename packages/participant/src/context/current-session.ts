import { currentContext } from '@verdict/context'
import { sharedSymbol } from '@verdict/protocol/internal'
import type { Resource } from '../contract/resource.ts'
import { NoSessionError, OperationRun } from './operation-run.ts'

/** The type of the session that a resource passes to operations, for example `SessionOf<typeof database>`. */
export type SessionOf<R> = R extends Resource<infer Session> ? Session : never

/**
 * Returns the session of the running operation, so that nested code does not need it as an argument.
 *
 * ```ts
 * const { sql } = currentSession(database) // database = postgres({ … }), the resource of the participant
 * ```
 *
 * The session is found through the asynchronous context. A queue that several operations share may run all its
 * callbacks in the context of one operation, so wrap each callback in `AsyncResource.bind(callback)`.
 * @throws NoSessionError outside an operation, after the operation has returned, or in an operation of another resource
 */
export function currentSession<Session extends object>(resource: Resource<Session>): Session {
  const run = currentContext().operation
  if (!(run instanceof OperationRun)) {
    throw new NoSessionError(
      'currentSession was called outside of any operation. Call it only in code that an operation awaits. In other code, use a regular database connection.',
    )
  }
  const what = `${run.participant}.${run.operation}`
  if (run.hasReturned) {
    throw new NoSessionError(
      `currentSession was called after ${what} had returned. Await everything that the operation starts before it returns.`,
    )
  }
  if (run.target === undefined || identityOf(run.target.resource) !== identityOf(resource)) {
    throw new NoSessionError(
      `currentSession was called with a resource that ${what} does not use. Pass the resource of the participant ${run.participant}.`,
    )
  }
  return run.target.session as Session
}

/**
 * The operation whose code is running now. Undefined outside of operations, and in work that an operation left behind
 * when it returned. The work of an operation that threw still counts, although its phase is `closed`, because it is
 * part of what is rolled back.
 */
export function runningOperation(): OperationRun | undefined {
  const { kind, operation } = currentContext()
  if (kind === 'none' || kind === 'callback') return undefined
  return operation instanceof OperationRun && !operation.hasReturned ? operation : undefined
}

const mark = sharedSymbol('resource')

/** Returns the same object for a resource and for its wrappers, such as the crash kit's. */
export function identityOf(resource: object): object {
  Reflect.defineProperty(resource, mark, { value: resource }) // has an effect only the first time
  return Reflect.get(resource, mark) ?? resource
}
