import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { root, startDev } from './program.ts'

const guide = (name: string): string => readFileSync(join(root, `docs/guides/${name}.md`), 'utf8')
const parts = guide('parts')
const [participantFactory] = /^## NestJS with a participant factory\n[\s\S]*?(?=^## )/m.exec(parts) ?? []
if (participantFactory === undefined) throw new Error('docs/guides/parts.md has no section about a participant factory')
const page = guide('nestjs') + participantFactory
const example = join(root, 'examples/nestjs/operations')

/**
 * Writes every program of the NestJS guide into a folder, under the file names in its first line. It adds the example
 * of typed operations, and the parts of the payment that the guide leaves to the reader.
 */
export function writePrograms(folder: string): void {
  for (const source of [example, join(root, 'test/examples/nestjs/payment')])
    cpSync(source, folder, { recursive: true })
  for (const [, code = ''] of page.matchAll(/^```ts\n([\s\S]*?)^```/gm)) {
    const [, files] = /^\/\/ (.*\.ts)\n/.exec(code) ?? []
    if (files === undefined) throw new Error(`A program of the NestJS guide has no file name:\n${code}`)
    for (const file of files.split(', ')) {
      mkdirSync(dirname(join(folder, file)), { recursive: true })
      writeFileSync(join(folder, file), code)
    }
  }
}

/** Starts `verdict dev`, and a PostgreSQL server with the tables of the example and one mug in stock. */
export async function startServers(folder: string) {
  await using stack = new AsyncDisposableStack()
  const server = stack.use(await startPostgres())
  const dev = stack.use(await startDev(folder))
  const database = (name: string): { url: string } => ({ url: server.url.replace(/postgres$/, name) })
  for (const name of ['orders', 'stock']) {
    await query(server, `create database ${name}`)
    await query(database(name), readFileSync(join(example, `${name}.sql`), 'utf8'))
  }
  const [nats = ''] = Object.values(dev.setting)
  const running = stack.move()
  return {
    environment: (name: string, port: number) => ({
      NATS_URL: nats,
      VERDICT_NATS_URL: nats,
      DATABASE_URL: database(name).url,
      PORT: `${port}`,
    }),
    orders: () => query(database('orders'), 'select sku from orders'),
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  }
}

/** Sends an order to the service `orders`, and returns the status and the body of the reply. */
export async function order(port: number, sku: string): Promise<readonly unknown[]> {
  const response = await fetch(`http://localhost:${port}/orders/${sku}`, { method: 'POST' })
  return [response.status, await response.json()]
}
