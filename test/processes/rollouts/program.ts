// One instance of `orders` or `stock`. It sends `starting` to its parent from a start-up hook, which lasts until the
// message `proceed`.
import { once } from 'node:events'
import type { Server } from 'node:http'
import { createRequire } from 'node:module'
import pg from 'pg'
import { type RunningService, startService } from 'verdict'

const { NAME: name = '', FRAMEWORK, RELEASE, PORT, STOCK_URL, DATABASE_URL, PAUSED } = process.env
const pool = new pg.Pool({ connectionString: DATABASE_URL }).on('error', () => undefined)
const options = { name, database: pool, routes: ['POST /entries'], callers: ['orders'], paused: PAUSED === 'true' }
const [port, host] = [Number(PORT), '127.0.0.1']
let isWarm = false

async function warmUp(): Promise<void> {
  process.send?.('starting')
  await once(process, 'message')
  isWarm = true
}

async function addEntry(): Promise<string> {
  if (!isWarm) throw new Error('The instance is not ready for requests.')
  await pool.query('insert into entry values ($1)', [RELEASE])
  return 'added'
}

async function order(): Promise<void> {
  await addEntry()
  const response = await fetch(`${STOCK_URL}/entries`, { method: 'POST' })
  if (!response.ok) throw new Error(`stock answered ${response.status}.`)
}

async function startExpress(): Promise<RunningService> {
  const { default: express } = await import('express')
  const app = express()
  const service = await startService({ ...options, http: app, ...(STOCK_URL && { calls: { stock: STOCK_URL } }) })
  app.get('/other', (_, response) => void response.send('answered'))
  app.post('/entries', (_, response, next) => void addEntry().then((text) => response.send(text), next))
  app.post('/orders', (_, response) => {
    service.transaction(order).then(
      () => response.send('committed'),
      (error: Error) => response.send(error.stack),
    )
  })
  await warmUp()
  await once(app.listen(port, host), 'listening')
  return service
}

interface Fastify {
  readonly server: Server
  get(path: string, handler: () => Promise<string>): void
  post(path: string, handler: () => Promise<string>): void
  addHook(name: 'onReady', hook: () => Promise<void>): void
  listen(address: { readonly port: number; readonly host: string }): Promise<unknown>
}

async function startFastify(): Promise<RunningService> {
  // The workspace has Fastify as a dependency of Nest's adapter.
  const adapter = createRequire(new URL('../../../packages/nestjs/', import.meta.url)).resolve(
    '@nestjs/platform-fastify',
  )
  // The test decides when the warm-up ends, which can take longer than Fastify's default limit for a hook.
  const app = (createRequire(adapter)('fastify') as (options: object) => Fastify)({ pluginTimeout: 0 })
  app.get('/other', async () => 'answered')
  app.post('/entries', addEntry)
  app.addHook('onReady', warmUp)
  const service = await startService({ ...options, http: app })
  await app.listen({ port, host })
  return service
}

async function startNest(): Promise<RunningService> {
  const { Controller, Get, Module, Post } = await import('@nestjs/common')
  const { NestFactory } = await import('@nestjs/core')
  const { getVerdictToken, VerdictModule } = await import('verdict/nestjs')
  class Entries {
    other(): string {
      return 'answered'
    }
    add(): Promise<string> {
      return addEntry()
    }
    onApplicationBootstrap(): Promise<void> {
      return warmUp()
    }
  }
  const { prototype } = Entries
  Get('other')(prototype, 'other', { value: Reflect.get(prototype, 'other') })
  Post('entries')(prototype, 'add', { value: Reflect.get(prototype, 'add') })
  Controller()(Entries)
  class App {}
  Module({ imports: [VerdictModule.forRoot(options)], controllers: [Entries] })(App)
  const app = await NestFactory.create(App, { logger: ['error'] })
  await app.enableShutdownHooks().listen(port, host)
  return app.get(getVerdictToken())
}

const start = FRAMEWORK === 'Express' ? startExpress : FRAMEWORK === 'Fastify' ? startFastify : startNest
const service = await start()
process.on('message', () => service.resume())
process.send?.('listening')
