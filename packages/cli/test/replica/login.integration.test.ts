import { spawn } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { memoryResource } from '@verdict/testing'
import { afterAll, afterEach, beforeEach, expect, test, vi } from 'vitest'
import { type ConfiguredNats, startConfiguredNats } from '../../../../infra/servers/configured-nats.ts'
import { makeCertificates, makeNkey } from '../../../../infra/servers/nats-keys.ts'
import { freePort } from '../../../../infra/servers/port.ts'
import { logMessage, startOptions } from '../../../../infra/servers/process.ts'
import { replicaProcess } from '../../../../infra/servers/verdict.ts'
import { runReplica, verdict, verdictUnder } from './replica.ts'

const secret = 'hunter2'
const login = { VERDICT_NATS_USER: 'shop', VERDICT_NATS_PASSWORD: secret }
const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-login-'))
const group = join(folder.path, 'group')
const settings = {
  VERDICT_REPLICA: 'n1',
  VERDICT_GROUP_FILE: join(group, 'manifest.json'),
  VERDICT_DATA_FOLDER: join(group, 'n1'),
}

let nats: ConfiguredNats | undefined
let address: string

beforeEach(async () => {
  if (nats !== undefined) return
  nats = await startConfiguredNats(`authorization { user: shop, password: ${secret} }`)
  address = `127.0.0.1:${nats.port}`
  await verdict('group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', group)
})

afterEach(() => {
  vi.unstubAllEnvs()
})

afterAll(async () => {
  await nats?.[Symbol.asyncDispose]()
  folder.remove()
})

test('every role and the command line log in by the same variables, or by the address', async () => {
  const replica = replicaProcess({ ...settings, ...login, VERDICT_NATS_URL: `nats://${address}` })
  try {
    await replica.start()
    const variables = { ...login, VERDICT_NATS_URL: `nats://${address}` }
    expect(await verdictUnder(variables, 'status')).toMatchObject({ code: 0, err: '' })
    const password = { VERDICT_NATS_PASSWORD: secret }
    expect(await verdictUnder(password, 'status', '--servers', address, '--user', 'shop')).toMatchObject({ code: 0 })
    expect(await verdict('status', '--servers', `nats://shop:${secret}@${address}`)).toMatchObject({ code: 0, err: '' })
    const file = join(folder.path, 'n1.json')
    writeFileSync(file, JSON.stringify({ natsUser: 'shop', natsPassword: secret, natsUrl: 'nats://127.0.0.1:1' }))
    const beside = { VERDICT_CONFIG: file, VERDICT_NATS_URL: `nats://${address}` } // as in the container of a replica
    expect(await verdictUnder(beside, 'status')).toMatchObject({ code: 0, err: '' })
    const refused = await verdict('status', '--servers', `nats://shop:wrong@${address}`)
    expect(refused).toMatchObject({ code: 4, err: expect.stringContaining('the server rejected the user shop') })
    expect(refused.err).not.toContain('wrong@')

    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
    const stock = defineParticipant({ name: 'stock', resource: memoryResource(), operations: {} })
    await using _serving = await stock.serve({ settings: { drainMs: 10 } })
    await using client = await connect({ owner: 'test' })
    expect(client.newId()).toContain('main')
  } finally {
    await replica.kill()
  }
})

test('a replica that NATS rejects logs the reason once, and keeps retrying', async () => {
  const port = String(await freePort())
  const servers = `nats://shop:not-${secret}@${address}`
  const replica = replicaProcess({ ...settings, VERDICT_NATS_URL: servers, VERDICT_HTTP_PORT: port })
  try {
    await replica.spawn().line(logMessage('NATS reported an error'))
    const ready = await fetch(`http://127.0.0.1:${port}/readyz`)
    expect(await ready.text()).toMatch(/^failed process: starting: .* rejected the user shop/)
    const output = JSON.stringify(replica.records)
    expect(output).toMatch(/the server rejected the user shop.*VERDICT_NATS_USER/)
    expect(output).not.toContain(secret)
    expect(await replica.stop()).toBe(0)
  } finally {
    await replica.kill()
  }
})

test('a replica exits if its login is invalid, as for any other invalid setting', async () => {
  const { code, err } = await runReplica({
    ...settings,
    VERDICT_HTTP_PORT: '0',
    VERDICT_NATS_CREDS: 'never-made.creds',
  })
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining('VERDICT_NATS_CREDS') })
})

test.runIf(process.platform === 'linux')('the command line hides its login from the process list', async () => {
  const program = join(import.meta.dirname, '../../../../packages/cli/src/main.ts')
  const args = ['status', '--group', 'unknown', '--timeout', '60', '--servers', `nats://shop:${secret}@${address}`]
  const child = spawn(process.execPath, [...startOptions, program, ...args], { stdio: 'ignore' })
  try {
    const shown = (): string => readFileSync(`/proc/${child.pid}/cmdline`, 'utf8')
    await vi.waitFor(() => expect(shown().replaceAll('\0', '')).toBe('verdict'), { interval: 20 })
  } finally {
    child.kill('SIGKILL')
  }
})

test('the command line takes files for login and TLS', async () => {
  const nkey = makeNkey()
  const secret = join(folder.path, 'user.nk')
  writeFileSync(secret, nkey.seed)
  const { ca, server, client } = makeCertificates(folder.path, 'IP:127.0.0.1')
  const tls = `tls { cert_file: "${server.cert}", key_file: "${server.key}", ca_file: "${ca}", verify: true }`
  await using strict = await startConfiguredNats(`${tls}\nauthorization { users: [{ nkey: ${nkey.name} }] }`)
  const args = ['status', '--timeout', '0.1', '--servers', `tls://127.0.0.1:${strict.port}`, '--nkey', secret]
  const { err } = await verdict(...args, '--tls-ca', ca, '--tls-cert', client.cert, '--tls-key', client.key)
  // The request is sent only after NATS has accepted the login.
  expect(err).toContain('No leader of the group main replied')
})
