import { EventEmitter } from 'node:events'
import { registerBranchClient } from '@verdict/sql'
import type pg from 'pg'
import { readCall } from './client-call.ts'

/** The session of a branch, as seen by its clients. */
export interface ClientSession {
  readonly connection: { readonly client: pg.Client }
  /** Runs a statement of a client. */
  runForClient(client: object, statement: unknown, values: readonly unknown[] | undefined): Promise<unknown>
  /** Returns a client to the pool. */
  release(client: object, error?: unknown): void
  statusFor(client: object): string
}

export type BranchClient = pg.PoolClient

/**
 * Makes a client of a branch. It inherits from the driver's client of the session, so it has the service's class, options and helpers such as
 * `escapeLiteral`. Only the methods that would reach the socket are replaced, and it has its own listeners.
 */
export function clientOf(session: ClientSession): BranchClient {
  const client: BranchClient = Object.create(session.connection.client)
  Reflect.apply(EventEmitter, client, [])
  registerBranchClient(client)
  return Object.assign(client, {
    query(...call: readonly unknown[]): unknown {
      const { statement, values, reply } = readCall<object>(call)
      const answer = session.runForClient(client, statement, values)
      if (!('submit' in Object(statement))) return reply(answer)
      answer.catch(() => undefined) // a cursor or a stream gets the refusal through its own interface
      return statement
    },
    /** It does not end a transaction: one that is still open refuses the branch. */
    release: (error?: unknown): void => session.release(client, error),
    end(...call: readonly unknown[]): unknown {
      session.release(client)
      return readCall([undefined, ...call]).reply(Promise.resolve())
    },
    getTransactionStatus: (): string => session.statusFor(client),
  })
}
