import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startDatabases } from '../../../infra/servers/fixture.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { nodeCommand, Process } from '../../../infra/servers/process.ts'
import { verdictProgram } from './console-process.ts'

/** Starts `verdict dev`, which ends with `stack`, and returns the addresses of NATS and of the console. */
export async function startDev(stack: AsyncDisposableStack, replicas = 1): Promise<{ url: string; console: string }> {
  const folder = join(stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-console-'))).path, 'group')
  const options = ['--json', `--port=${await freePort()}`, `--replicas=${replicas}`, `--folder=${folder}`]
  const dev = new Process({ command: [...nodeCommand(verdictProgram), 'dev', ...options] }).spawn()
  stack.defer(async () => void (await dev.terminate()))
  return JSON.parse(await dev.line(/^\{.*"console".*\}$/)) as { url: string; console: string }
}

/** Starts the services of `readme-service.ts`, orders each item, and returns the link to the console. */
export async function orderInReadmeShop(stack: AsyncDisposableStack, items: readonly string[]): Promise<string> {
  const names = ['stock', 'orders'] as const
  const databases = await startDatabases(stack, names)
  const dev = await startDev(stack)
  const ports = { stock: await freePort(), orders: await freePort() }
  const shared = {
    VERDICT_NATS_URL: dev.url,
    STOCK_URL: `http://127.0.0.1:${ports.stock}`,
    PAYMENTS_URL: await startPlainServer(stack),
    MAILER_URL: await startPlainServer(stack),
  }
  const command = nodeCommand(join(import.meta.dirname, 'readme-service.ts'))
  for (const name of names) {
    const own = { NAME: name, PORT: String(ports[name]), DATABASE_URL: databases[name].url }
    await stack.use(new Process({ command, environment: { ...shared, ...own }, ready: /^listening/ })).start()
  }
  for (const sku of items) {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ sku }) }
    await fetch(`http://127.0.0.1:${ports.orders}/carts/alice/order`, request)
  }
  return dev.console
}

/** Returns the origin of a server that does not use Verdict. */
async function startPlainServer(stack: AsyncDisposableStack): Promise<string> {
  const server = stack.use(createServer((_, response) => response.end()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}
