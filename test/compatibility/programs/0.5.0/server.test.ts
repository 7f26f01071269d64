import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect, defineParticipant } from 'verdict'
import { lmdb } from 'verdict/lmdb'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import {
  type Environment,
  freePorts,
  startVerdictServer,
  temporaryFolder,
  verdict,
  whyNoNatsServer,
} from '../surroundings.ts'

/** Runs a command that has to succeed, and returns what it prints. */
async function command(args: readonly string[], environment: Environment = {}): Promise<string> {
  const done = await verdict(args, environment)
  expect(done, args.join(' ')).toMatchObject({ code: 0 })
  return done.out.trim()
}

test('a secret can be renewed and rotated, and a token needs only a secret and the peers', async () => {
  const VERDICT_SECRET = await command(['secret'])
  const renewed = await command(['secret', '--renew'], { VERDICT_SECRET })
  const next = await command(['secret', '--rotate'], { VERDICT_SECRET })
  expect(next).not.toBe(VERDICT_SECRET)
  const token = ['token', 'orders', '--peers', 'a,b,c']
  for (const secrets of [renewed, `${VERDICT_SECRET},${next}`])
    expect(await command(token, { VERDICT_SECRET: secrets })).toMatch(/^verdict:\/\/\S+$/)
  for (const role of ['service', 'participant', 'client', 'tool', 'operator'])
    await command([...token, '--role', role], { VERDICT_SECRET })
  expect(await verdict(token)).toMatchObject({ code: 2 })
})

test('group permissions prints one login for all servers', async () => {
  expect(await command(['group', 'permissions', '--server-login'])).toContain('verdict.v1.server.')
})

describe.skipIf(whyNoNatsServer() !== undefined)('one server', () => {
  const running = new AsyncDisposableStack()
  const confirmed = ['--by', 'alice', '--because', 'the disk was replaced', '--yes']
  let folder: string
  let environment: Environment

  const token = (...args: readonly string[]) => command(['token', ...args], environment)
  const defineStock = (store: string) =>
    defineParticipant({
      name: 'stock',
      resource: lmdb({ path: join(folder, store), durability: 'weak' }),
      operations: { where: () => store },
    })

  beforeAll(async () => {
    folder = running.use(temporaryFolder()).path
    const natsPort = await freePorts()
    environment = { VERDICT_SECRET: await command(['secret']), VERDICT_PEERS: `a=127.0.0.1:${natsPort}` }
    const [revoked, port] = [join(folder, 'revoked'), String(natsPort + 2)]
    writeFileSync(revoked, `mailer ${new Date(Date.now() + 86_400_000).toISOString()}\n`)
    const flags = [
      ...['--name', 'a', '--data', join(folder, 'data'), '--listen', '127.0.0.1', '--revoked', revoked],
      ...['--backups', join(folder, 'backups'), '--backup-every', '60', '--backups-kept', '2'],
      ...['--http-host', '127.0.0.1', '--http-port', port, '--log-level', 'info', '--max-store-size', '64MiB'],
    ]
    const server = await startVerdictServer(flags, environment)
    running.defer(async () => expect(await server.stop('SIGTERM')).toBe(0))
    await vi.waitFor(async () => expect((await fetch(`http://127.0.0.1:${port}/readyz`)).status).toBe(200))
  })
  afterAll(() => running.disposeAsync())

  test('serves the holders of tokens, refuses a store that was left, and accepts it after store back', async () => {
    const servers = await token('stock')
    const operator = { VERDICT_NATS_URL: await token('alice', '--role', 'operator') }
    await using client = await connect<{ stock: ReturnType<typeof defineStock> }>({
      owner: 'shop',
      servers: await token('shop', '--role', 'client', '--calls', 'stock'),
    })
    async function callOn(store: string): Promise<string> {
      await using _stock = await defineStock(store).serve({ servers, onEvent: () => undefined })
      return (await client.transaction((tx) => tx.on('stock').where())).value
    }

    expect(await callOn('first')).toBe('first')
    await command(['store', 'moved', 'stock', ...confirmed], operator)
    await expect(callOn('first')).rejects.toMatchObject({ code: 'other-store' })
    expect(await verdict(['store', 'back', 'stock', ...confirmed.slice(0, -1)], operator)).toMatchObject({ code: 5 })
    const back = await command(['store', 'back', 'stock', ...confirmed, '--json'], operator)
    expect(JSON.parse(back)).toMatchObject({ participant: 'stock' })
    expect(await callOn('first')).toBe('first')
  })

  test('refuses a revoked token', async () => {
    const refused = await verdict(['status'], { VERDICT_NATS_URL: await token('mailer', '--role', 'tool') })
    expect(refused).toMatchObject({ code: 4 })
    await command(['status'], { VERDICT_NATS_URL: await token('monitor', '--role', 'tool') })
  })
})
