// A service that stops in the way that its argument names. It prints its port, and `cleaned up` after its clean-up.
import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { startService } from 'verdict'

const { DATABASE_URL = '', SERVICE: name = '' } = process.env
const pool = new pg.Pool({ connectionString: DATABASE_URL })

/** Sends an event stream. The stream `/finite` ends 7 s after the test's message, which accompanies the signal. */
function stream(request: IncomingMessage, response: ServerResponse): void {
  response.writeHead(200, { 'content-type': 'text/event-stream', connection: 'close' }).write('data: first\n\n')
  if (request.url === '/finite') process.once('message', () => setTimeout(() => response.end('data: last\n\n'), 7_000))
}

const report = (): void => console.log('cleaned up')

async function release(): Promise<void> {
  await pool.end()
  await delay(1_000)
  report()
}

let server: Server = createServer(stream)

async function cleanUp(): Promise<void> {
  await new Promise((resolve) => server.close(resolve))
  await release()
}

async function start(): Promise<() => Promise<unknown>> {
  const verdict = await startService({ name, database: pool })
  return () => verdict.transaction(() => pool.query('select txid_current()'))
}

async function startNest(imports: object[], forceCloseConnections: boolean): Promise<void> {
  const [{ Module }, { NestFactory }] = [await import('@nestjs/common'), await import('@nestjs/core')]
  class Root {
    onApplicationShutdown = release
  }
  Module({ imports: imports as never })(Root)
  const app = await NestFactory.create(Root, { logger: false, forceCloseConnections })
  await app.use(stream).enableShutdownHooks().init()
  server = app.getHttpServer()
}

const ways = {
  async 'no listener'() {
    await start()
    process.on('exit', report)
  },
  async 'listener that returns'() {
    await start()
    process.on('SIGTERM', () => void cleanUp())
  },
  async 'listener that exits'() {
    await start()
    process.on('SIGTERM', () => void cleanUp().then(() => process.exit(0)))
  },
  async 'listener that never ends'() {
    await start()
    setInterval(() => undefined, 1_000)
    process.on('SIGTERM', () => undefined).on('exit', report)
  },
  async 'close-with-grace'() {
    await start()
    const { default: closeWithGrace } = await import('close-with-grace')
    closeWithGrace(cleanUp)
  },
  async terminus() {
    await start()
    const { createTerminus } = await import('@godaddy/terminus')
    createTerminus(server, { timeout: 20_000, onSignal: release })
  },
  async 'NestJS with startService'() {
    await start()
    await startNest([], false)
  },
  // The module leaves the server to Nest, which waits for ever for a stream unless it may close connections.
  async 'NestJS with VerdictModule'() {
    await import('@nestjs/core')
    const { VerdictModule } = await import('verdict/nestjs')
    await startNest([VerdictModule.forRoot({ name, database: pool })], true)
  },
  async 'pg-boss worker'() {
    const transact = await start()
    const { PgBoss } = await import('pg-boss')
    const boss = await new PgBoss({ connectionString: DATABASE_URL, max: 2 }).start()
    const { promise: working, resolve } = Promise.withResolvers<void>()
    let hasCommitted = false
    await boss.createQueue('jobs')
    await boss.send('jobs', {})
    await boss.work('jobs', async () => {
      resolve()
      await once(process, 'SIGTERM')
      await delay(1_000)
      await transact()
      hasCommitted = true
    })
    process.on('SIGTERM', () => void boss.stop().then(() => (hasCommitted ? cleanUp() : process.exit(1))))
    await working
  },
  async 'loop until closed'() {
    const transact = await start()
    const loop = async (): Promise<void> => {
      for (;;) await transact().then(() => delay(500))
    }
    process.on('SIGTERM', () => server.close())
    loop().catch((error) => (error.code === 'closed' ? delay(3_000).then(cleanUp) : process.exit(1)))
  },
  async 'beforeExit that prints'() {
    await start()
    process.on('SIGTERM', () => server.close(() => void pool.end())).on('beforeExit', report)
  },
  async 'beforeExit that drains'() {
    await start()
    const batches = ['first', 'second']
    process.on('SIGTERM', () => server.close(() => void pool.end()))
    process.on('beforeExit', () => (batches.shift() === undefined ? report() : void delay(10)))
  },
  async 'beforeExit that commits'() {
    const transact = await start()
    process.on('SIGTERM', () => server.close()).once('beforeExit', () => void transact().then(report))
  },
}

export type Way = keyof typeof ways

await ways[process.argv[2] as Way]()
server.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port))
