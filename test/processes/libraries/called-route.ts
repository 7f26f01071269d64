import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type RunningService, type ServiceOptions, startService } from 'verdict'

/** A service whose route runs any code, and a caller of that route. */
export interface CalledRoute {
  readonly service: RunningService
  /** Runs the code in a request without a transaction, and returns its value. */
  readonly plainly: (code: () => PromiseLike<unknown>) => Promise<unknown>
  /** The same in a transaction, which has been applied when the promise resolves. */
  readonly inTransaction: (code: () => PromiseLike<unknown>) => Promise<unknown>
}

/** Starts both services. `startInProcess` must be running. */
export async function startCalledRoute(
  running: AsyncDisposableStack,
  options: Pick<ServiceOptions, 'database' | 'around'>,
): Promise<CalledRoute> {
  let route = (): PromiseLike<unknown> => Promise.resolve()
  const respond = async (response: ServerResponse): Promise<void> => {
    try {
      response.end(JSON.stringify((await route()) ?? null))
    } catch (error) {
      response.writeHead(500).end(JSON.stringify(String(error)))
    }
  }
  const http = createServer((_, response) => void respond(response))
  await once(running.use(http).listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`
  const quiet = { signals: [], onEvent() {} }
  const definition = { ...quiet, ...options, name: 'stock', http, routes: ['POST /'], callers: ['orders'] }
  const service: RunningService = running.use(await startService(definition as ServiceOptions))
  const caller = running.use(await startService({ ...quiet, name: 'orders', calls: { stock: url } }))
  const plainly: CalledRoute['plainly'] = async (code) => {
    route = code
    return await (await fetch(url, { method: 'POST' })).json()
  }
  const limits = { wait: 'applied', budgetMs: 30_000 } as const
  return {
    service,
    plainly,
    inTransaction: async (code) => (await caller.transaction(() => plainly(code), limits)).value,
  }
}
