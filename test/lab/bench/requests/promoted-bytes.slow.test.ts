import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Process } from '../../../../infra/servers/process.ts'
import { ask, measure, newService, startServers } from './services.ts'

/** A response that outlives its request brings about 3,000 bytes along. */
const maxExtraBytes = 1_000

/** A response that outlives its transaction brings about 7,000 bytes along, and the transaction 20,000. */
const maxBytesOfTransaction = 6_000

/** With a young generation of a fixed size, what is promoted depends on the allocations and not on time. */
const node = [
  process.execPath,
  '--conditions=@verdict/source',
  '--min-semi-space-size=4',
  '--max-semi-space-size=4',
  '--no-opt',
  '--no-maglev',
]

const stack = new AsyncDisposableStack()
let services: readonly Process[] = []

beforeAll(async () => {
  const environment = await startServers(stack)
  services = ['', 'shop'].map((NAME) => stack.use(newService(node, { ...environment, NAME })))
  await Promise.all(services.map((service) => service.start()))
})

afterAll(() => stack.disposeAsync())

// Node's `fetch` is left out, because it promotes more than 10,000 bytes by itself.
test.each(['query', 'http'])('startService lets the finished requests of /%s die young', async (route) => {
  await measure(services, route, 200)
  await Promise.all(services.map((service) => ask(service, 'collect')))
  const [plain, verdict] = await measure(services, route, 1_000)
  expect(verdict?.promotedBytes).toBeLessThan((plain?.promotedBytes ?? 0) + maxExtraBytes)
})

test('a finished transaction in the own database dies young', async () => {
  await measure(services, 'write', 200)
  await Promise.all(services.map((service) => ask(service, 'collect')))
  // More running transactions would fill the young generation by themselves.
  const [plain, verdict] = await measure(services, 'write', 1_000, 3)
  expect(verdict?.promotedBytes).toBeLessThan((plain?.promotedBytes ?? 0) + maxBytesOfTransaction)
})
