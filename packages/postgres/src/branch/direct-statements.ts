import { methodForWrapper } from '@verdict/sql'
import type pg from 'pg'

/** A query in the queue of a client of `pg`. */
interface QueuedQuery extends pg.QueryConfig {
  readonly _rowMode?: string
  readonly callback?: (error: unknown, result?: unknown) => void
}

/**
 * Takes the query that a wrapper has just queued on the connection of a branch, and gives it to the branch's client
 * instead.
 * @returns false if the driver has other internals than expected
 */
export function divertQueuedQuery(connection: pg.Client): boolean {
  const queue: unknown = Reflect.get(connection, '_queryQueue') ?? Reflect.get(connection, 'queryQueue')
  const send = methodForWrapper(connection, 'query')
  if (!Array.isArray(queue) || send === undefined) return false
  const query = queue.pop() as QueuedQuery | undefined
  if (query === undefined) return false
  const { text, values, name, types, _rowMode: rowMode, callback } = query
  // A cursor or a custom query has its own interface.
  if (callback === undefined || 'read' in query) send(query)
  else send({ text, values, name, types, rowMode }, callback)
  return true
}
