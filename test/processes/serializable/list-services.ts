// The services that keep lists in an SQL database, and the instances that begin the transactions of a history.
import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { OperationContract } from '@verdict/protocol'
import express, { type ErrorRequestHandler } from 'express'
import { type RunningService, type ServiceOptions, startService } from 'verdict'
import { type Database, openDatabase } from '../races/database.ts'
import { loadList, type Request, runRequest } from './lists.ts'

export interface Peer {
  readonly name: string
  readonly operations: { step: OperationContract<Request, string> }
}

/** An instance in the test's process. */
export interface Caller {
  readonly name: string
  readonly verdict: RunningService
  readonly database?: Database
  /** The URLs of the other services that have routes. */
  readonly calls: Readonly<Record<string, string>>
}

export const sharedOptions = {
  callers: ['client', 'postgres-a', 'postgres-b', 'mysql', 'mariadb'],
  onEvent: (): void => undefined,
  settings: { lockTimeoutMs: 1_000 },
}

/** Opens the database and the HTTP server of one instance, and returns its options. */
export async function openListService(name: string, address: string) {
  const database = openDatabase(address)
  const sendError: ErrorRequestHandler = (error, _request, response, _next) => response.status(500).send(`${error}`)
  const http: Server = express()
    .get('/lists/:id', async ({ params }, response) => response.send(await loadList(database, Number(params.id))))
    .use(sendError)
    .listen(0, '127.0.0.1')
  await once(http, 'listening')
  const operations = { step: (request: Request) => runRequest(database, request) }
  const options = { ...sharedOptions, name, database: database.pool, operations, http, routes: ['GET /lists/:id'] }
  return { database, options, url: `http://127.0.0.1:${(http.address() as AddressInfo).port}` }
}

/** Starts a client without a database, and one more instance of each service with an SQL database. */
export async function startCallers(
  end: AsyncDisposableStack,
  services: readonly { readonly name: string; readonly address: string }[],
  accessOf: (name: string) => Promise<Pick<ServiceOptions, 'servers' | 'signals'>>,
): Promise<[Caller, ...Caller[]]> {
  const withSql = services.filter(({ name }) => name !== 'lmdb')
  const opened = await Promise.all(withSql.map(({ name, address }) => openListService(name, address)))
  const start = async (options: ServiceOptions): Promise<Caller> => {
    const { name } = options
    const others = opened.filter((other) => other.options.name !== name)
    const calls = Object.fromEntries(others.map((other) => [other.options.name, other.url]))
    const verdict = end.use(await startService({ ...options, ...(await accessOf(name)), calls }))
    return { name, verdict, calls }
  }
  const callers: [Caller, ...Caller[]] = [await start({ name: 'client' })]
  for (const { database, options } of opened) {
    end.use(database)
    end.use(options.http)
    callers.push({ ...(await start({ ...options, connectAtStart: true })), database })
  }
  return callers
}
