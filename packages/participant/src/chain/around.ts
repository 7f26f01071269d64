import { kindOf } from '@verdict/protocol'
import type { AnyOperation } from '../contract/operation.ts'
import { ParticipantError } from '../core/errors.ts'
import { localOperation } from '../operations.ts'

/** A call as the `around` hook sees it. */
export interface AroundCall<Context> {
  /** The name of the operation, or `(http)` for a request to one of the service's routes. */
  readonly operation: string
  /** The input, after its schema has accepted it. For `(http)`, the `method` and the `path` of the request. */
  readonly input: unknown
  /** The context that the operation receives. */
  readonly context: Context
}

/** Runs an operation inside the `around` hook of its participant, and returns the operation's own result. */
export type Around = (call: AroundCall<object>, operation: () => unknown) => Promise<unknown>

/**
 * Checks the `around` option. The hook can refuse a call by throwing, but cannot change its result. So a hook that
 * forgets to return or await `run`, or catches its error, never makes a failed operation commit.
 * @throws ParticipantError `bad-definition`
 */
export function readAround(participant: string, option: unknown, refusals: unknown): Around | undefined {
  if (option === undefined) return undefined
  if (typeof option !== 'function') {
    throw new ParticipantError(
      'bad-definition',
      `around of ${participant} is ${kindOf(option)}: expected a function, such as (call, run) => run().`,
    )
  }
  // Its errors refuse like those of operations.
  const hook = localOperation(participant, refusals, option as AnyOperation['run'])
  return async (call, operation) => {
    let result: Promise<unknown> | undefined
    let hasHookEnded = false
    try {
      await hook.run(call, (): Promise<unknown> => {
        // If the hook has ended without `run`, the call has failed, and the operation must not start.
        if (hasHookEnded) return result ?? Promise.resolve()
        result ??= (async () => await operation())()
        result.catch(() => undefined) // it is thrown below
        return result
      })
    } finally {
      hasHookEnded = true
    }
    if (result !== undefined) return await result
    throw new Error('around returned without calling run. Return run() from it, or throw refuse(…) to deny the call.')
  }
}
