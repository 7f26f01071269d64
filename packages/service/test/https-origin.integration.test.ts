import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { makeCertificates } from '../../../infra/servers/nats-keys.ts'
import { startService } from '../src/index.ts'

/** A spelling of the loopback address that Verdict takes for another machine. */
const remote = '127.1'

/** Starts and stops a service, and returns what it has reported. */
async function start(servers: string, payments: string | readonly (string | URL)[]): Promise<readonly unknown[]> {
  const events: unknown[] = []
  const options = { name: 'orders', servers, calls: { payments }, signals: [], connectAtStart: false }
  await (await startService({ ...options, onEvent: (event) => void events.push(event) })).stop()
  return events
}

test('a service with an https: origin refuses a NATS without TLS, unless that is local', async () => {
  await using nats = await startConfiguredNats('')
  for (const origin of ['https://payments.invalid', ['http://payments.invalid', new URL('https://pay.invalid')]])
    await expect(start(`nats://${remote}:${nats.port}`, origin)).rejects.toThrow('an https: origin in calls needs TLS')
  expect(await start(`nats://127.0.0.1:${nats.port}`, 'https://payments.invalid')).toEqual([])
  expect(await start(`nats://${remote}:${nats.port}`, 'http://payments.invalid')).toEqual([])
})

test('a service with an https: origin accepts TLS at a nats:// address, and starts while that NATS is down', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-https-origin-'))
  const { ca, server } = makeCertificates(folder.path, `IP:127.0.0.1,DNS:${remote}`)
  const trusted = getCACertificates()
  setDefaultCACertificates([readFileSync(ca, 'utf8')])
  onTestFinished(() => setDefaultCACertificates(trusted))
  await using stack = new AsyncDisposableStack()
  const { port } = stack.use(
    await startConfiguredNats(`tls { cert_file: "${server.cert}", key_file: "${server.key}" }`),
  )
  expect(await start(`nats://${remote}:${port}`, 'https://payments.invalid')).toEqual([])
  await stack.disposeAsync()
  expect(await start(`nats://${remote}:${port}`, 'https://payments.invalid')).toMatchObject([{ kind: 'failed' }])
})
