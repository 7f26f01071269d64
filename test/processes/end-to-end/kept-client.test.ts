import { execFile, spawn } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { makeManifest } from '@verdict/coordinator'
import { connectNats, natsVariables, placeVariables, systemClock, systemRandom } from '@verdict/runtime'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { ended, lineOf, startOptions } from '../../../infra/servers/process.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'
import { payments } from './kept-client/payments.ts'

const resources = new AsyncDisposableStack()
let env: NodeJS.ProcessEnv

beforeAll(async () => {
  const nats = resources.use(await startNats())
  // The programs read their whole configuration from the environment.
  const settings = {
    [natsVariables.servers]: nats.url,
    [placeVariables.namespace]: 'clients',
    [placeVariables.group]: 'shop',
  }
  for (const [name, value] of Object.entries(settings)) vi.stubEnv(name, value)
  env = { ...process.env }
  const bus = await connectNats({ name: 'n1' })
  resources.defer(() => bus.close())
  const manifest = makeManifest('shop', ['n1'], systemRandom)
  const coordinator = await startMemoryReplica(
    { clock: systemClock, random: systemRandom, bus },
    { manifest, namespace: 'clients' },
  )
  resources.defer(() => coordinator.stop())
  resources.use(await payments.serve())
})
afterAll(async () => {
  vi.unstubAllEnvs()
  await resources.disposeAsync()
})

const program = (name: string): string[] => [...startOptions, join(import.meta.dirname, 'kept-client', name)]

/** Runs a program that has to end by itself. */
async function run(name: string): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, program(name), { env, timeout: 30_000 })
  return stdout.trim()
}

test('a web server that keeps a client for its whole life ends once it takes no more requests', async () => {
  const server = spawn(process.execPath, program('server.ts'), { env, stdio: ['ignore', 'pipe', 'inherit'] })
  try {
    const [port] = await lineOf(server.stdout, /^\d+$/, 'the server')
    for (const left of ['9', '8']) expect(await (await fetch(`http://127.0.0.1:${port}`)).text()).toBe(left)
    server.kill('SIGTERM')
    await ended(server)
    expect(server.exitCode).toBe(0)
  } finally {
    server.kill('SIGKILL')
  }
})

test('a script ends after its last transaction, or after none, though its client is open', async () => {
  expect(await run('script.ts')).toMatch(/^\d$/)
  expect(await run('idle.ts')).toBe('idle')
})

test('a script does not end before it has changed a setting that others change, too', async () => {
  expect(await run('counter.ts')).toBe('10')
})

test('a client that was disposed of with its module reports that when it is used later', async () => {
  expect(await run('disposed.ts')).toContain('`await using` has ended')
})
