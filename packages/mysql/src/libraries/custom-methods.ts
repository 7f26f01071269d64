// A queue in a custom method could start a query in the transaction of another caller (see `CustomCalls`):
//   pool.query = (...args) => limit(() => originalQuery(...args))

import type { CustomCalls } from '@verdict/sql'
import { firstOwnerOf, isUnchanged, type Method } from '../branch/driver-methods.ts'
import { isPlainRead } from '../branch/statement.ts'

const marked = new WeakSet<object>()

/** Applies `CustomCalls.marking` to each method of the pool that the service has wrapped or overridden. */
export function markCustomMethods(pool: object, hasPromises: boolean, calls: CustomCalls): void {
  if (marked.has(pool)) return
  marked.add(pool)
  const isRepeatable = ([statement]: readonly unknown[], answer: unknown, hasCallback: boolean): boolean => {
    const text: unknown = typeof statement === 'string' ? statement : Object(statement).sql
    const rows: unknown = hasPromises ? Array.isArray(answer) && answer[0] : hasCallback && answer
    return typeof text === 'string' && isPlainRead(text) && Array.isArray(rows)
  }
  for (const name of ['getConnection', 'query', 'execute'].filter((one) => !isUnchanged(pool, one))) {
    const ofDriver: Method = Reflect.get(firstOwnerOf(pool, name), name)
    const statement = name === 'getConnection' ? undefined : { ofDriver, isRepeatable }
    Reflect.set(pool, name, calls.marking(Reflect.get(pool, name), statement))
  }
}
