/**
 * A participant and a client that pass a call along a path of services. This file also runs on the sources of the last
 * release.
 */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type Contract, connect, isTransactionAborted } from '@verdict/client'
import { joinHttp } from '@verdict/http'
import {
  type CallContext,
  currentSession,
  type DeferringContext,
  defineParticipant,
  refuse,
} from '@verdict/participant'
import { memoryDatabase, memoryResource } from '../../../packages/testing/src/memory-resource.ts'

export type Name = 'old' | 'new'

/** A call that adds 1 to `key` in each service of `path`. Each service calls the next one. */
export interface Visit {
  readonly key: string
  readonly path: readonly Name[]
  readonly by: 'operation' | 'HTTP request' | 'deferred call'
  /** Whether the last service refuses after its write. */
  readonly isRefused: boolean
  /** Whether the last service sends a writing request to an origin that it has not declared. */
  readonly postsElsewhere?: boolean
}

/** A transaction that works in the service `first`, and then reads `key` in the other one without a lock. */
export interface Lookup {
  readonly key: string
  readonly first: Name
  readonly by: 'transaction' | 'ordered submit'
  readonly waitForCommits?: 'always'
}

type Visited = Contract<{
  visit(visit: Visit): Promise<void>
  count(key: string): Promise<unknown>
}>

/** What a test can ask of the service. */
export type VisitedService = {
  /** Returns `committed`, or the code of the abort. */
  transact(visit: Visit): Promise<string>
  /** Runs the lookups at once. Returns what each has read, or the code of its abort. */
  lookUp(lookups: readonly Lookup[]): Promise<unknown[]>
  /** While this is set, the database fails to finish prepared branches. */
  setStuck(isStuck: boolean): Promise<true>
  /** Returns the values of a key in both services. */
  snapshot(key: string): Promise<unknown[]>
  /** Returns the committed value of a key, and the number of locks and prepared branches. */
  read(key: string): Promise<{ readonly value: unknown; readonly held: number }>
}

/**
 * The base URLs of both services. They lead to a server of this process that only fails, because the requests must
 * travel over NATS.
 */
const urls = { old: '', new: '' }

/** The URL of a server of this process that is not declared, and that accepts every request. */
let elsewhere = ''

async function listen(server: Server, end: AsyncDisposableStack): Promise<string> {
  await once(end.use(server).listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

function codeOf(error: unknown): string {
  if (isTransactionAborted(error)) return error.reason.code
  throw error
}

/** Calls the next service of a path. A route has no `context`, and needs none for its requests. */
async function callNext(
  context: Pick<CallContext & DeferringContext, 'on' | 'after'> | undefined,
  { path: [next, ...path], ...rest }: Visit,
): Promise<void> {
  const visit = { ...rest, path }
  if (next === undefined) {
    if (visit.isRefused) throw refuse('sold-out')
    if (visit.postsElsewhere) await fetch(elsewhere, { method: 'POST' })
  } else if (visit.by === 'operation') await context?.on<Visited>(next).visit(visit)
  else if (visit.by === 'deferred call') context?.after<Visited>(next).visit(visit)
  else {
    const response = await fetch(`${urls[next]}/${encodeURIComponent(JSON.stringify(visit))}`, { method: 'POST' })
    await response.arrayBuffer()
    if (!response.ok) throw refuse('sold-out')
  }
}

/** Serves the participant `name`, and connects a client whose owner is `name-owner`. */
export async function startVisitedService(
  name: Name,
  servers: string,
  end: AsyncDisposableStack,
): Promise<VisitedService> {
  const database = memoryDatabase()
  const resource = memoryResource(database)
  const finish = resource.finish.bind(resource)
  const client = end.use(await connect({ servers, owner: `${name}-owner` }))
  const route = async (url: string): Promise<void> => {
    const visit = JSON.parse(decodeURIComponent(url.slice(`/${name}/`.length))) as Visit
    await currentSession(resource).table.add(visit.key, 1)
    await callNext(undefined, visit)
  }
  // A request on the network has no session, so its route fails.
  const network = createServer(({ url = '' }, response) => {
    route(url).then(
      () => response.end(),
      () => response.writeHead(409).end(),
    )
  })
  const participant = defineParticipant({
    name,
    resource,
    callers: ['old', 'new', 'old-owner', 'new-owner'],
    http: { server: network, routes: [`POST /${name}/:visit`] },
    operations: {
      async visit(visit: Visit, context) {
        await context.table.add(visit.key, 1)
        await callNext(context, visit)
      },
      count: (key: string, { table }) => table.peek(key),
    },
  })
  const origin = await listen(network, end)
  elsewhere = await listen(
    createServer((_, response) => response.end()),
    end,
  )
  end.use(await participant.serve({ servers }))
  for (const each of ['old', 'new'] as const) urls[each] = `${origin}/${each}`
  joinHttp(urls)
  const options = { budgetMs: 60_000 }
  const lookUp = async ({ key, first, by, waitForCommits }: Lookup): Promise<unknown> => {
    const second = first === 'old' ? 'new' : 'old'
    const visit: Visit = { key: randomUUID(), path: [], by: 'operation', isRefused: false }
    const withWait = { ...options, retry: 'never', ...(waitForCommits && { waitForCommits }) } as const
    if (by === 'ordered submit') {
      const calls = [client.call<Visited>(first).visit(visit), client.call<Visited>(second).count(key)]
      return (await client.submit(calls, { ...withWait, ordered: true })).values?.[1]
    }
    const { value } = await client.transaction(async (tx) => {
      await tx.on<Visited>(first).visit(visit)
      return await tx.on<Visited>(second).count(key)
    }, withWait)
    return value
  }
  return {
    transact: (visit) => client.transaction((tx) => callNext(tx, visit), options).then(() => 'committed', codeOf),
    lookUp: (lookups) => Promise.all(lookups.map((lookup) => lookUp(lookup).catch(codeOf))),
    async setStuck(isStuck) {
      resource.finish = isStuck ? () => Promise.reject(new Error('The database is stuck.')) : finish
      return true
    },
    async snapshot(key) {
      const names = Object.keys(urls)
      const { value } = await client.snapshot(
        names,
        (s) => Promise.all(names.map((each) => s.on<Visited>(each).count(key))),
        options,
      )
      return value
    },
    read: async (key) => ({ value: database.value(key), held: database.locks().length + database.prepared().length }),
  }
}
