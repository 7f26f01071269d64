/**
 * A participant and a client that pass a call along a path of services. This file also runs on the sources of the last
 * release.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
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
}

type Visited = Contract<{
  visit(visit: Visit): Promise<void>
  count(key: string): Promise<unknown>
}>

/** What a test can ask of the service. */
export type VisitedService = {
  /** Returns `committed`, or the code of the abort. */
  transact(visit: Visit): Promise<string>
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

/** Calls the next service of a path. A route has no `context`, and needs none for its requests. */
async function callNext(
  context: Pick<CallContext & DeferringContext, 'on' | 'after'> | undefined,
  { path: [next, ...path], ...rest }: Visit,
): Promise<void> {
  const visit = { ...rest, path }
  if (next === undefined) {
    if (visit.isRefused) throw refuse('sold-out')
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
  await once(end.use(network).listen(0, '127.0.0.1'), 'listening')
  end.use(await participant.serve({ servers }))
  for (const each of ['old', 'new'] as const)
    urls[each] = `http://127.0.0.1:${(network.address() as AddressInfo).port}/${each}`
  joinHttp(urls)
  const options = { budgetMs: 60_000 }
  return {
    async transact(visit) {
      try {
        await client.transaction((tx) => callNext(tx, visit), options)
        return 'committed'
      } catch (error) {
        if (isTransactionAborted(error)) return error.reason.code
        throw error
      }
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
