import type { Reason } from '@verdict/protocol'

const storeErrors = new WeakSet<object>()

/** Whether the error came from the database, or from the connection to it. */
export function isStoreError(error: unknown): error is Error {
  return typeof error === 'object' && error !== null && storeErrors.has(error)
}

/** Notes that an error came from the database, and throws it. */
export function throwStoreError(error: unknown): never {
  if (typeof error === 'object' && error !== null) storeErrors.add(error)
  throw error
}

const origins = new WeakMap<object, string>()

/** Notes in which database a statement has failed, because a transaction callback may use several. */
export function noteOrigin(error: Error, database: string): void {
  origins.set(error, database)
}

/** Whether the error is known to come from another database than this one. */
export function isOfOtherDatabase(error: object, database: string | undefined): boolean {
  return database !== undefined && (origins.get(error) ?? database) !== database
}

/** The result of a request, or the error of the database. Any other error is thrown. */
export function attempt<T>(answer: Promise<T>): Promise<T | Error> {
  return answer.catch(returnStoreError)
}

function returnStoreError(error: unknown): Error {
  if (isStoreError(error)) return error
  throw error
}

/** What a database's errors mean. */
export interface ErrorMeanings {
  /** The reason that the client receives. It never contains values of rows. */
  reasonOf(error: Error): Reason
  /** Whether a retry may succeed: the store is unreachable, or short of a resource. Other errors need an operator. */
  isTransient(error: Error): boolean
}
