// A hook for Sentry: startService({ …, operations, around })
import * as Sentry from '@sentry/node'
import { TransactionAborted } from 'verdict'
import { Refusal } from 'verdict/participant'

// The second case is the refusal of another service that the operation has called.
const isExpected = (error) => error instanceof Refusal || (error instanceof TransactionAborted && error.status < 500)

export function around({ operation }, run) {
  if (operation === '(http)') return run() // Sentry handles routes itself.
  return Sentry.withIsolationScope(async (scope) => {
    scope.setUser(null).setTag('operation', operation)
    try {
      return await run()
    } catch (error) {
      if (!isExpected(error)) Sentry.captureException(error)
      throw error
    }
  })
}
