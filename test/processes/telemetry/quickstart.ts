import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createDatabases } from '../../../infra/examples/example.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { nodeCommand, Process } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { cliProgram } from '../../../infra/servers/verdict.ts'

/** Starts `verdict dev` and the quickstart's services with tracing. Returns a function that orders a mug. */
export async function startQuickstart(
  running: AsyncDisposableStack,
  telemetry: Readonly<Record<string, string>>,
): Promise<() => Promise<void>> {
  const databases = await createDatabases('quickstart', running.use(await startPostgres()))
  await query({ url: databases['STOCK_DATABASE_URL'] ?? '' }, 'update items set free = 1000')
  const { path } = running.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-quickstart-')))
  const ports = { broker: await freePort(), stock: await freePort(), orders: await freePort() }
  const dev = [...nodeCommand(cliProgram), 'dev', '--broker', 'own', '--port', `${ports.broker}`, '--folder', path]
  await running.use(new Process({ command: dev, environment: telemetry, ready: /is running/ })).start()
  for (const name of ['stock', 'orders'] as const) {
    const command = nodeCommand(`examples/quickstart/${name}.ts`, join(import.meta.dirname, 'quickstart-sdk.ts'))
    const environment = {
      ...telemetry,
      OTEL_SERVICE_NAME: name,
      VERDICT_NATS_URL: `nats://127.0.0.1:${ports.broker}`,
      DATABASE_URL: databases[`${name.toUpperCase()}_DATABASE_URL`],
      PORT: `${ports[name]}`,
      STOCK_URL: `http://localhost:${ports.stock}`,
    }
    await running.use(new Process({ command, environment, ready: /listens/ })).start()
  }
  return async () => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"sku":"mug"}' }
    const response = await fetch(`http://localhost:${ports.orders}/orders`, request)
    const body = await response.text()
    if (!response.ok) throw new Error(`The order failed: ${body}`)
  }
}
