// Requests to an `https:` origin of `joinHttp` never cross a network in the clear.
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { connect } from '@verdict/client'
import { makeManifest } from '@verdict/coordinator'
import { joinHttp } from '@verdict/http'
import { defineParticipant } from '@verdict/participant'
import { systemRandom } from '@verdict/runtime'
import { memoryResource } from '@verdict/testing'
import { startService } from 'verdict'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { makeCertificates } from '../../../infra/servers/nats-keys.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { initGroup } from '../../../packages/cli/src/commands/group-init.ts'

const end = new AsyncDisposableStack()
const ports = { plain: 0, encrypted: 0 }

/** A spelling of the loopback address that Verdict takes for another machine. */
const remote = (port: number): string => `nats://127.1:${port}`

/** Requests in a transaction travel over NATS, so no HTTP server listens here. */
const originWith = (scheme: string): string => `${scheme}://127.0.0.1:${ports.plain}`

beforeAll(async () => {
  const folder = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-https-origin-'))).path
  const { ca, server } = makeCertificates(folder, 'IP:127.0.0.1,DNS:127.1')
  end.adopt(getCACertificates(), setDefaultCACertificates)
  setDefaultCACertificates([readFileSync(ca, 'utf8')])
  for (const kind of ['plain', 'encrypted'] as const) {
    const tls = kind === 'encrypted' ? `tls { cert_file: "${server.cert}", key_file: "${server.key}" }` : ''
    ports[kind] = end.use(await startConfiguredNats(tls)).port
    await initGroup(makeManifest('main', ['n1'], systemRandom), join(folder, kind))
    const environment = { VERDICT_NATS_URL: `nats://127.0.0.1:${ports[kind]}`, NODE_EXTRA_CA_CERTS: ca }
    end.use(replicaInGroup(join(folder, kind), 'n1', environment).spawn())
  }
})
afterAll(() => end.disposeAsync())

test('connect, serve and startService refuse a remote NATS without TLS after joinHttp with an https: origin', async () => {
  joinHttp({ payments: originWith('https') })
  const servers = remote(ports.plain)
  await expect(connect({ owner: 'orders', servers })).rejects.toThrow('does not offer TLS')
  const orders = defineParticipant({ name: 'orders', resource: memoryResource() })
  await expect(orders.serve({ servers })).rejects.toThrow('does not offer TLS')
  const options = { name: 'orders', servers, calls: { stock: `${originWith('http')}/stock` }, signals: [] }
  await expect(startService(options)).rejects.toThrow('does not offer TLS')
})

test('an https: origin that was declared after connect is refused only on a remote NATS without TLS', async () => {
  using _ = collectWarnings()
  async function abortOf(servers: string, origin = originWith('https')): Promise<unknown> {
    joinHttp({ payments: originWith('http') })
    await using client = await connect({ owner: 'orders', servers })
    joinHttp({ payments: origin })
    return await client.transaction(() => fetch(origin), { budgetMs: 1_000 }).catch((error: unknown) => error)
  }
  const wasSent = { reason: { message: expect.stringContaining('No instance of payments') } }
  expect(await abortOf(remote(ports.plain))).toMatchObject({ stack: expect.stringContaining('a NATS without TLS') })
  expect(await abortOf(remote(ports.plain), originWith('http'))).toMatchObject(wasSent)
  expect(await abortOf(remote(ports.encrypted))).toMatchObject(wasSent)
  expect(await abortOf(`nats://127.0.0.1:${ports.plain}`)).toMatchObject(wasSent)
})
