import { EventEmitter } from 'node:events'
import { registerBranchClient } from '@verdict/sql'
import type { Connection, PoolConnection } from 'mysql2'
import promises, { type PoolConnection as PromiseConnection } from 'mysql2/promise'
import { BranchCommand } from './branch-command.ts'
import { type Answer, type ClientCall, type ClientMethod, readCall } from './client-call.ts'

/** The session of a branch, as seen by its clients. */
export interface ClientSession {
  readonly connection: { readonly client: Connection }
  runStatement(call: ClientCall, client: object): Promise<Answer>
  release(client: object): void
  /**
   * The client cannot send a command other than a statement.
   * @throws BranchMisuseError unless a listener of the pool has sent it
   */
  skipCommand(client: object): void
  /** A statement has failed that has neither a callback nor a listener. */
  noteUnhandled(error: unknown): void
}

export type BranchClient = PoolConnection

type Done = (error?: unknown) => void

const PromisePoolConnection = Reflect.get(promises, 'PromisePoolConnection') as new (
  client: BranchClient,
) => PromiseConnection

/**
 * Makes a client of a branch. It inherits from the driver's connection of the session, so it has the service's options and helpers such as `escape` and
 * `format`. Only the methods that would reach the socket are replaced, and it has its own listeners. Nothing that it does ends the branch or its connection.
 */
export function clientOf(session: ClientSession): BranchClient {
  const client: BranchClient = Object.create(session.connection.client)
  Reflect.apply(EventEmitter, client, [])
  registerBranchClient(client)
  const send = (method: ClientMethod, args: readonly unknown[]): Promise<Answer> => {
    const { callback: _, ...call } = readCall(method, args)
    return session.runStatement(call, client)
  }
  const command = (method: ClientMethod, args: readonly unknown[]): BranchCommand =>
    new BranchCommand(send(method, args), readCall(method, args).callback, (error) => session.noteUnhandled(error))
  /** It does not end a transaction: one that is still open refuses the branch. */
  const release = (): void => session.release(client)
  const succeed = (callback?: Done): void => callback?.()
  return Object.assign(client, {
    query: (...args: readonly unknown[]) => command('query', args),
    execute: (...args: readonly unknown[]) => command('execute', args),
    // The driver's own wrapper would hide whether the operation awaits a failure.
    promise: (): PromiseConnection =>
      Object.assign(new PromisePoolConnection(client), {
        query: (...args: readonly unknown[]) => send('query', args),
        execute: (...args: readonly unknown[]) => send('execute', args),
      }),
    ...{ release, destroy: release, close: release, [Symbol.dispose]: release },
    end(callback?: Done): void {
      release()
      callback?.()
    },
    ...{ connect: succeed, ping: succeed, pause: ignore, resume: ignore, unprepare: ignore },
    /** All other commands of the driver are sent through this method. */
    addCommand({ onResult }: { readonly onResult?: Done }): void {
      session.skipCommand(client)
      onResult?.()
    },
  })
}

function ignore(): void {}
