import { type ConnectionLimit, ScarceConnectionsError } from '@verdict/sql'
import { errorNumber, errorNumbers } from './server-error.ts'

/** What asks the server. */
interface Asking {
  query<Row extends object>(text: string): Promise<readonly Row[]>
}

/** The limit on the sessions of the whole server. */
export async function readLimit(connection: Asking): Promise<ConnectionLimit> {
  const [status] = await connection.query<{ Value: string }>(`show global status like 'Threads_connected'`)
  const [limit] = await connection.query<{ most: number }>('select @@max_connections as most')
  if (status === undefined || limit === undefined) throw new Error('broken invariant: a server tells its connections')
  return { what: 'max_connections', most: limit.most, taken: Number(status.Value) }
}

/**
 * Instances share a server's connections without knowing of each other. An instance that has opened a connection for a branch counts all sessions, and closes
 * it again unless a fifth of the limit stays free. So that fifth is always free for phase two (rule R14), which does not check.
 *
 * @returns the limit, if so many more sessions would exceed it
 */
export async function exceededLimit(connection: Asking, more: number): Promise<ConnectionLimit | undefined> {
  const limit = await readLimit(connection)
  return limit.taken + more > limit.most - Math.floor(limit.most / 5) ? limit : undefined
}

/** @throws ScarceConnectionsError if a new session uses a connection that phase two may need */
export async function checkReserve(connection: Asking): Promise<void> {
  const met = await exceededLimit(connection, 0)
  if (met) throw new ScarceConnectionsError('MySQL', met)
}

/** Whether a connection failed because others use all of them. */
export function isOutOfConnections(error: unknown): boolean {
  const number = errorNumber(error)
  return (
    error instanceof ScarceConnectionsError ||
    number === errorNumbers.tooManyConnections ||
    number === errorNumbers.tooManyOfUser
  )
}
