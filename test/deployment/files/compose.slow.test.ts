import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@verdict/client'
import { expect, test, vi } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { mayFound, readSecrets } from '../../../packages/server/src/server/access/secret.ts'
import { Engine } from './engine.ts'
import { deployed, replicas, shown } from './files.ts'

const page = readFileSync(join(import.meta.dirname, '../../../docs/operate/platforms.md'), 'utf8')
const options = { timeout: 300_000, skip: whyNoNatsServer() !== undefined } // each test starts some forty processes

const groupIn = (status: string): string | undefined => /^group (main_\w+), led by n\d/m.exec(status)?.[1]

/** Connects from the host, with the token that the manual gives to a service there, and returns the group. */
async function connectFromHost(engine: Engine): Promise<string | undefined> {
  const token = await engine.sh(`${shown(page, 'compose: token')}echo "$VERDICT_NATS_URL"`)
  const client = await connect({ owner: 'payments', servers: token.trim() })
  await client.close()
  return groupIn(await engine.sh('docker compose exec n3 verdict status'))
}

function expectManualBackup(engine: Engine): void {
  const saved = readdirSync(join(engine.home, 'backup')).find((name) => /^main-\d{4}-/.test(name)) ?? 'none'
  expect(readdirSync(join(engine.home, 'backup', saved))).toContain('manifest.json')
}

test("the manual's commands for Compose start servers, make a token, update, save and replace", options, async () => {
  await using cluster = await Cluster.create(replicas)
  await using engine = await Engine.start(cluster)
  const step = (name: string): Promise<string> => engine.sh(shown(page, `compose: ${name}`))

  const group = groupIn(await step('start'))
  expect(group).toBeDefined()
  expect(statSync(join(engine.home, '.env')).mode & 0o777).toBe(0o600)
  const scheduled = (): string[] => readdirSync(engine.volume('backup')).filter((name) => /-n\d-\w+Z$/.test(name))
  await vi.waitFor(() => expect(scheduled()).toHaveLength(3), { timeout: 30_000 })

  await engine.sh('docker tag verdict:next verdict')
  await step('update')
  expect(engine.updated).toEqual(replicas.map((name) => [name, 0]))

  await step('backup')
  expectManualBackup(engine)

  const { replica: former } = await cluster.member('n2').status()
  await step('replace')
  const { replica, voters } = await cluster.member('n2').status()
  expect(replica).not.toBe(former)
  expect(voters?.toSorted()).toEqual(['n1', replica, expect.stringMatching(/^n3-/)])
  expect(await connectFromHost(engine)).toBe(group)
})

test('the commands for replicas make a group, add users, update, save, replace and move it', options, async () => {
  await using cluster = await Cluster.create(replicas)
  await using engine = await Engine.start(cluster)
  const chosen = { COMPOSE_FILE: 'compose.replicas.yaml' }
  const sh = (commands: string): Promise<string> => engine.sh(commands, chosen)
  const step = (name: string): Promise<string> => sh(shown(deployed('replicas.md'), `compose: ${name}`))

  const group = groupIn(await step('start'))
  expect(group).toBeDefined()
  for (const file of ['.env', 'users.conf']) expect(statSync(join(engine.home, file)).mode & 0o777).toBe(0o600)
  await expect(sh('docker compose run --rm make-group')).rejects.toThrow('Create a group only once')
  await expect(engine.sh('docker compose up --detach')).rejects.toThrow('COMPOSE_FILE=compose.replicas.yaml')

  const before = engine.variables()
  const credentials = { user: 'checkout', pass: before['NATS_PASSWORD_CHECKOUT'] }
  const client = await connect({ owner: 'checkout', servers: `127.0.0.1:${engine.natsPort}`, credentials })
  await client.close()

  await sh('docker tag verdict:next verdict && docker compose up --detach')
  expect(engine.updated).toEqual([])
  await step('update')
  expect(engine.updated).toEqual(replicas.map((name) => [name, 0]))

  await step('backup')
  expectManualBackup(engine)

  await engine.lose('n2')
  await step('replace') // which makes the users anew, as the step for more of them does
  expect(engine.variables()).toEqual(before)
  const [, replaced] = /^(n2-\w{7}) +(?:follower|leader)/m.exec(await sh('docker compose exec n3 verdict status')) ?? []
  expect(replaced).toBeDefined()

  const ownNats = readFileSync(join(import.meta.dirname, '../../../docs/operate/own-nats.md'), 'utf8')
  await sh(shown(ownNats, 'compose: move'))
  expect(mayFound(readSecrets(engine.variables()['VERDICT_SECRET']), Date.now())).toBe(false)
  expect(await connectFromHost(engine)).toBe(group)
  expect((await cluster.member('n1').status()).voters?.toSorted()).toEqual(['n1', replaced, 'n3'])
})
