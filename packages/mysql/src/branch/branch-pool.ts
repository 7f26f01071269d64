import { isBranchClient, CallerBranch as SqlCallerBranch } from '@verdict/sql'
import { createPool, type Pool } from 'mysql2'
import type { Pool as PromisePool } from 'mysql2/promise'
import { corePoolOf, type ServicePool } from '../connection/client-factory.ts'
import { type BranchClient, clientOf } from './branch-client.ts'
import { BranchCommand } from './branch-command.ts'
import { type Answer, type ClientMethod, readCall } from './client-call.ts'
import { BranchSession } from './session.ts'

/** A branch, which may still be opening. */
type OpeningSession = BranchSession | Promise<BranchSession>

type Method = (...given: readonly unknown[]) => unknown

/** The methods by which a pool lends connections, as they work in a branch. */
type BranchMethods = Readonly<
  Record<'getConnection' | ClientMethod, (session: OpeningSession, given: readonly unknown[]) => unknown>
>

/** Takes a client of the branch. */
export async function takeClient(session: OpeningSession): Promise<BranchClient> {
  const opened = await session
  const client = clientOf(opened)
  await opened.acquire(client)
  return client
}

function ask(session: OpeningSession, method: ClientMethod, given: readonly unknown[]): Promise<Answer> {
  const { callback: _, ...call } = readCall(method, given)
  // At once, or the operation would not await it.
  return session instanceof Promise ? session.then((opened) => opened.askOnce(call)) : session.askOnce(call)
}

const withCallbacks: BranchMethods = {
  getConnection(session, given) {
    const callback = given.at(-1) as (error: unknown, client?: BranchClient) => void
    void takeClient(session).then((client) => callback(null, client), callback)
  },
  query: (session, given) => new BranchCommand(ask(session, 'query', given), readCall('query', given).callback),
  execute: (session, given) => new BranchCommand(ask(session, 'execute', given), readCall('execute', given).callback),
}

const withPromises: BranchMethods = {
  getConnection: async (session) => (await takeClient(session)).promise(),
  query: (session, given) => ask(session, 'query', given),
  execute: (session, given) => ask(session, 'execute', given),
}

/** The pool for the option `db`. It never connects. */
export function poolOf(session: BranchSession): Pool {
  const pool = createPool({})
  Object.assign(pool.config, { connectionConfig: session.connection.client.config }) // for `escape` and `format`
  joinPool(pool, () => session)
  return pool
}

const joined = new WeakSet<object>()

/** Gives code that asks a pool of the service for a connection the branch that `find` returns, if there is one. */
export function joinPool(pool: ServicePool, find: () => OpeningSession | undefined): void {
  const core = corePoolOf(pool)
  if (!joined.has(core)) {
    const promise = Reflect.get(core, 'promise') as (...given: readonly unknown[]) => PromisePool
    const releaseConnection = Reflect.get(core, 'releaseConnection') as Method
    Object.assign(core, {
      promise: (...given: readonly unknown[]) =>
        replaceMethods(Reflect.apply(promise, core, given), withPromises, find),
      releaseConnection: (client: unknown) =>
        isBranchClient(client) ? client.release() : Reflect.apply(releaseConnection, core, [client]),
    })
  }
  replaceMethods(core, withCallbacks, find)
  if (core !== pool) replaceMethods(pool, withPromises, find)
}

function replaceMethods(pool: object, methods: BranchMethods, find: () => OpeningSession | undefined): object {
  if (joined.has(pool)) return pool
  joined.add(pool)
  for (const [name, inBranch] of Object.entries(methods)) {
    const own = Reflect.get(pool, name) as Method
    Reflect.set(pool, name, (...given: readonly unknown[]): unknown => {
      const session = find()
      return session ? inBranch(session, given) : Reflect.apply(own, pool, given)
    })
  }
  return pool
}

/** The branch of the code that asks a database object of the service for a connection. */
export class CallerBranch extends SqlCallerBranch<BranchSession, BranchClient> {
  constructor() {
    super({
      isSession: (sql): sql is BranchSession => sql instanceof BranchSession,
      takeClient,
    })
  }
}
