import { readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect, defineParticipant, type ServeOptions } from 'verdict'
import type { RunningDev } from 'verdict/cli'
import { memoryResource } from 'verdict/testing'
import { afterEach, expect, test, vi } from 'vitest'
import {
  makeCertificates,
  makeNkey,
  makeOperator,
  startConfiguredNats,
  startNats,
  startProgram,
  startVerdict,
  temporaryFolder,
  verdict,
} from '../surroundings.ts'
import { definePayments, type Payments, rejection } from './shop.ts'

afterEach(() => void vi.unstubAllEnvs())

/** Serves something for a moment: with these options, and with what the environment says. */
async function serve(options: ServeOptions, environment: Readonly<Record<string, string>> = {}): Promise<string> {
  vi.unstubAllEnvs()
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value)
  try {
    await using serving = await defineParticipant({ name: 'idle', resource: memoryResource() }).serve(options)
    return serving.instance === '' ? '' : 'served'
  } catch (error) {
    return String(Object(error).code)
  }
}

/** Asks for a group where none is, and returns the exit code. */
async function ask(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<number | null> {
  return (await verdict(['status', ...args, '--timeout', '0.2'], environment)).code
}

test('a user logs in by a password or an nkey, said by the program, an address, or variables', async () => {
  using folder = temporaryFolder()
  const nkey = makeNkey()
  const users = `{ user: shop, password: "s3 cret" }, { nkey: ${nkey.name} }`
  await using nats = await startConfiguredNats(`authorization { users: [${users}] }`)
  const servers = `nats://127.0.0.1:${nats.port}`
  const seed = join(folder.path, 'seed')
  writeFileSync(seed, `${nkey.seed}\n`)
  const VERDICT_NATS_URL = servers
  expect(
    await Promise.all([
      serve({ servers: [servers], credentials: { user: 'shop', pass: 's3 cret' } }),
      serve({ servers: servers.replace('//', '//shop:s3%20cret@') }),
      serve({ servers, credentials: { nkey: nkey.seed } }),
    ]),
  ).toEqual(['served', 'served', 'served'])
  expect(await serve({}, { VERDICT_NATS_URL, VERDICT_NATS_USER: 'shop', VERDICT_NATS_PASSWORD: 's3 cret\n' })).toBe(
    'served',
  )
  expect(await serve({}, { VERDICT_NATS_URL, VERDICT_NATS_NKEY: seed })).toBe('served')
  expect(await serve({ servers, credentials: { user: 'shop', pass: 'guess' } })).toBe('no-nats')
  expect(await ask(['--servers', servers, '--user', 'shop'], { VERDICT_NATS_PASSWORD: 's3 cret' })).toBe(4)
  expect(await ask(['--servers', servers, '--nkey', seed])).toBe(4)
})

test('a user logs in by a token over TLS, with a certificate', async () => {
  using folder = temporaryFolder()
  const { ca, server, client } = makeCertificates(folder.path, 'IP:127.0.0.1')
  const tls = `tls { cert_file: "${server.cert}", key_file: "${server.key}", ca_file: "${ca}", verify: true }`
  await using nats = await startConfiguredNats(`authorization { token: "t0ken" }\n${tls}`)
  const servers = `tls://127.0.0.1:${nats.port}`
  const files = { caFile: ca, certFile: client.cert, keyFile: client.key }
  expect(await serve({ servers, credentials: { token: 't0ken' }, tls: files })).toBe('served')
  const shown = { VERDICT_NATS_TLS_CERT: client.cert, VERDICT_NATS_TLS_KEY: readFileSync(client.key, 'utf8') }
  const place = { VERDICT_NATS_URL: servers, VERDICT_NATS_TOKEN: 't0ken', VERDICT_NATS_TLS_CA: ca }
  expect(await serve({}, { ...place, ...shown })).toBe('served')
  const flags = ['--tls-ca', ca, '--tls-cert', client.cert, '--tls-key', client.key]
  expect(await ask(['--servers', servers, ...flags], { VERDICT_NATS_TOKEN: 't0ken' })).toBe(4)
})

test('a user logs in by a credentials file, or its text', async () => {
  using folder = temporaryFolder()
  const { configuration, creds } = makeOperator()
  await using nats = await startConfiguredNats(configuration)
  const servers = `nats://127.0.0.1:${nats.port}`
  const file = join(folder.path, 'shop.creds')
  writeFileSync(file, creds)
  expect(await serve({ servers, credentials: { creds } })).toBe('served')
  expect(await serve({}, { VERDICT_NATS_URL: servers, VERDICT_NATS_CREDS: file })).toBe('served')
  expect(await ask(['--servers', servers, '--creds', file])).toBe(4)
})

test('a place that is not named is asked for', async () => {
  vi.stubEnv('VERDICT_NATS_URL', '')
  expect(await rejection(connect({ owner: 'shop' }))).toMatchObject({ code: 'bad-option' })
  await using nats = await startNats()
  const nobody = connect({ owner: 'shop', servers: nats.url, signal: AbortSignal.timeout(300) })
  expect(await rejection(nobody)).toMatchObject({ name: 'TimeoutError' })
  await nats.stop()
  expect(await serve({ servers: nats.url })).toBe('no-nats')
})

test('a service ends in order at its signal, and its place stands in its environment', async () => {
  using folder = temporaryFolder()
  const place = ['--group', 'toy', '--namespace', 'play', '--folder', folder.path, '--broker', 'own']
  const dev = await startVerdict(['dev', '--json', ...place], {}, /^\{.*\}$/)
  const { url: VERDICT_NATS_URL } = JSON.parse(dev.line) as RunningDev
  const environment = { VERDICT_NATS_URL, VERDICT_NAMESPACE: 'play', VERDICT_GROUP: 'toy' }
  const service = await startProgram(join(import.meta.dirname, 'service.ts'), environment, /^listening on .*$/)
  const asking = request({ host: '127.0.0.1', port: Number(service.line.split(' ').at(-1)), method: 'POST' })
  const answered = new Promise<string>((resolve) => asking.once('response', (response) => resolve(text(response))))
  asking.write('half of a request')
  await expect.poll(() => service.lines, { timeout: 10_000 }).toContain('asked')
  const stopped = service.stop('SIGTERM')
  asking.end('the rest')
  expect([await answered, await stopped]).toEqual(['101', 0])

  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value)
  const [before, after] = [definePayments(memoryResource({ anna: 1 })), definePayments(memoryResource({ anna: 2 }))]
  await before.serve()
  await using _serving = await after.serve({ takeOver: true }) // as after hot reloading
  await using client = await connect<{ payments: Payments }>({ owner: 'shop' })
  expect(await client.transaction((tx) => tx.on('payments').balance({}))).toMatchObject({ value: 2 })
  await client.close()
  expect(await dev.stop('SIGTERM')).toBe(0)
})
