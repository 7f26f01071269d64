import { fork } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { natsVariables } from '@verdict/runtime'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type NatsServer, startNats } from '../../../infra/servers/nats.ts'
import { cleanEnvironment, ended, lineOf, startOptions } from '../../../infra/servers/process.ts'
import { Collector } from '../../../packages/telemetry/test/collector.ts'

let nats: NatsServer
beforeAll(async () => {
  nats = await startNats()
})
afterAll(() => nats.stop())

/** Less than the 10 s that an export takes before it gives up. */
const promptMs = 9_000

async function run(kind: string, collector: string): Promise<number | null> {
  const child = fork(join(import.meta.dirname, 'short-lived-process.ts'), [kind], {
    env: cleanEnvironment({ [natsVariables.servers]: nats.url, OTEL_EXPORTER_OTLP_ENDPOINT: collector }),
    execArgv: [...startOptions],
    silent: true,
  })
  if (child.stdout !== null) await lineOf(child.stdout, /last line/, kind)
  const fromMs = performance.now()
  await ended(child)
  expect(performance.now() - fromMs).toBeLessThan(promptMs)
  return child.exitCode
}

describe.each(['a service', 'a script'])('%s that ends', (kind) => {
  test('has exported its last span, metric and log line', async () => {
    await using collector = await Collector.start()
    expect(await run(kind, collector.url)).toBe(0)
    expect(collector.spans.map(({ name }) => name)).toContain('last span')
    expect(collector.metrics).toContain('last.count')
    expect(collector.logs.map(({ body }) => body)).toContain('last line')
  })

  test('is delayed by two seconds if the collector does not answer', async () => {
    await using silent = createServer((socket) => socket.on('error', () => undefined).resume()).listen(0, '127.0.0.1')
    await once(silent, 'listening')
    expect(await run(kind, `http://127.0.0.1:${(silent.address() as AddressInfo).port}`)).toBe(0)
  })
})
