import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { request } from 'undici'
import { startNats } from '../../../../infra/servers/nats.ts'
import { type Command, type Environment, logMessage, Process } from '../../../../infra/servers/process.ts'
import { startMeasured } from '../common/coordinators.ts'
import { shopStore } from '../http/shop-store.ts'

/** What a service has used for each request. */
export interface Cost {
  readonly cpuUs: number
  /** The bytes that collections of the young generation have moved to the old space. */
  readonly promotedBytes: number
}

/** Starts the servers that the services need, and returns the variables that lead there. The stack stops them. */
export async function startServers(stack: AsyncDisposableStack): Promise<Environment> {
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-requests-')))
  const nats = stack.use(await startNats())
  const database = stack.adopt(await shopStore.start(), (server) => server.stop())
  const { cluster } = await startMeasured(nats, folder, { replicas: 1 })
  stack.use(cluster)
  const other = stack.use(createServer((_, response) => response.end('ok')).listen(0, '127.0.0.1'))
  await once(other, 'listening')
  const { port } = other.address() as AddressInfo
  return { VERDICT_NATS_URL: nats.url, DATABASE_URL: database.url, OTHER_URL: `http://127.0.0.1:${port}` }
}

/** Returns a service that has not started yet. `node` is the program with its options. */
export function newService(node: Command, environment: Environment): Process {
  return new Process({
    command: [...node, '--expose-gc', join(import.meta.dirname, 'service.ts')],
    environment: { ...environment, NODE_ENV: 'production' },
    ready: logMessage('listening'),
  })
}

export async function ask({ port }: Pick<Process, 'port'>, route: string): Promise<string> {
  const { statusCode, body } = await request(`http://127.0.0.1:${port}/${route}`)
  const text = await body.text()
  if (statusCode !== 200) throw new Error(`GET /${route} responded with status ${statusCode}: ${text}`)
  return text
}

/** Sends `count` requests to each service. The services keep in step, so the machine's noise affects them alike. */
export async function measure(
  services: readonly Process[],
  route: string,
  count: number,
  inFlight = 10,
): Promise<readonly Cost[]> {
  const ports = services.map(({ port }) => ({ port }))
  await Promise.all(ports.map((one) => ask(one, 'begin')))
  let left = count
  const send = async (): Promise<void> => {
    while (left > 0) {
      left -= 1
      await Promise.all((left % 2 === 0 ? ports : ports.toReversed()).map((one) => ask(one, route)))
    }
  }
  await Promise.all(Array.from({ length: inFlight }, send))
  const totals = await Promise.all(ports.map(async (one): Promise<Cost> => JSON.parse(await ask(one, 'end'))))
  return totals.map(({ cpuUs, promotedBytes }) => ({ cpuUs: cpuUs / count, promotedBytes: promotedBytes / count }))
}
