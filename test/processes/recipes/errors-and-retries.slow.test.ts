import { join } from 'node:path'
import { expect, test } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { Process } from '../../../infra/servers/process.ts'
import { condaForgeCommands, installedProgram } from '../../../infra/servers/programs.ts'
import { addByPnpm, newProject } from '../install/new-project.ts'
import { advice, block, file } from './harness/manual.ts'
import { type Recipe, testRecipes } from './harness/recipes.ts'
import type { Reply } from './harness/system.ts'

advice('docs/guides/errors-and-retries.md', 'begin another transaction, but only after `TransactionAborted`')
advice('docs/guides/errors-and-retries.md', 'Let the queue retry a failed job for longer than an outage lasts')
advice('docs/guides/errors-and-retries.md', 'call `instanceToPlain` or `toJSON` inside the callback')
advice('docs/guides/errors-and-retries.md', 'Send emails with [`tx.after`]')
advice('docs/guides/errors-and-retries.md', '`retry` never repeats a transaction that is in doubt')

const guide = file('docs/guides/errors-and-retries.md')
const key = /idempotencyKey: (.*),/.exec(guide)?.[1]
const [bullKey, bossKey, stepKey] = [...guide.matchAll(/\| `` (.*) `` \|/g)].map(([, code]) => code)

const head = `import express from 'express'
  import { Pool } from 'pg'
  import { startService, TransactionAborted } from 'verdict'
  const { DATABASE_URL, PORT, STOCK_URL, REDIS_PORT, BULLMQ } = process.env
  const pool = new Pool({ connectionString: DATABASE_URL }).on('error', console.error)
  const insert = (table, { round, customer }) =>
    pool.query('insert into ' + table + ' (round, customer) values ($1, $2) returning id', [round, customer])
  const app = express()`

const stock = `${head}
  app.post('/', express.json(), async (request, response) => response.json((await insert('placed', request.body)).rows))
  await startService({ name: 'stock', database: pool, http: app, routes: ['POST /'], callers: ['orders'] })
  app.listen(PORT, 'localhost', () => console.log('listens'))`

const orders = `${head}
  import { createRequire } from 'node:module'
  import { setTimeout as sleep } from 'node:timers/promises'
  import { Exclude, instanceToPlain } from 'class-transformer'
  import Fastify from 'fastify'
  import Koa from 'koa'
  import { PgBoss } from 'pg-boss'
  ${file('examples/error-handlers/fastify.ts')}
  ${file('examples/error-handlers/koa.ts')}

  const operations = { confirm: async (cart) => void (await insert('mailed', cart)) }
  const verdict = await startService({ name: 'orders', database: pool, calls: { stock: STOCK_URL }, callers: [], operations })
  class Order { token = 'secret' }
  Exclude()(Order.prototype, 'token')
  async function placeOrder(cart) {
    const { rows } = await insert('placed', cart)
    await fetch(STOCK_URL, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(cart) })
    await verdict.join((tx) => tx.after('orders').confirm(cart))
    return instanceToPlain(Object.assign(new Order(), rows[0]))
  }
  const once = (cart, idempotencyKey) => verdict.join(() => placeOrder(cart), { idempotencyKey, fingerprint: cart })

  app.use('/fastify', await (async (app) => {
    app.setErrorHandler(handleFastifyError)
    app.post('/retry', { schema: { body: { type: 'object', required: ['round'] } } }, async ({ body: cart }) => {
      ${block('docs/guides/errors-and-retries.md', "retry: 'contention'")}
      return {}
    })
    app.post('/broken', () => pool.query('select from secret_table'))
    app.post('/status', async ({ body }, reply) => {
      if (body.reply) reply.code(body.reply)
      throw Object.assign(new Error('Sold out.'), body)
    })
    await app.ready()
    return (request, response) => app.routing(request, response)
  })(Fastify()))

  app.use(express.json(), (request, response, next) => {
    response.locals.userId = request.body.customer
    next()
  })
  ${block('docs/guides/errors-and-retries.md', "app.post('/orders'")}

  app.use('/koa', ((app) => {
    app.use(handleKoaErrors)
    return app.use(async (context) => {
      const [key, userId] = [context.get('Idempotency-Key'), context.req.body.customer]
      context.body = await once(context.req.body, ${key})
    }).callback()
  })(new Koa()))

  app.post('/fallback', async ({ body }, response) => {
    response.json(await once(body).catch((error) => error instanceof TransactionAborted ? once(body) : Promise.reject(error)))
  })

  app.post('/steps', async ({ body }, response) => {
    const [workflowId, runId, stepId] = ['renewal-' + body.customer, body.round, 1]
    response.json(await once(body, ${stepKey}))
  })

  // Each customer has a queue. Every job fails once after its commit, so that it is delivered again.
  const seen = new Set()
  async function work(cart, key) {
    await once(cart, key)
    if (seen.size < seen.add(JSON.stringify(cart)).size) throw new Error('The worker fails after the commit.')
  }
  const { Queue, Worker } = createRequire(import.meta.url)(BULLMQ)
  const connection = { host: '127.0.0.1', port: Number(REDIS_PORT) }
  const boss = await new PgBoss({ connectionString: DATABASE_URL, superviseIntervalSeconds: 1, monitorIntervalSeconds: 1 }).on('error', console.error).start()
  const queues = {}
  for (const name of ['q1', 'q2']) {
    queues[name] = new Queue(name, { connection })
    new Worker(name, (job) => work(job.data, ${bullKey}), { connection })
    await boss.createQueue(name, { retryLimit: 100, expireInSeconds: 10 }) // after an outage, a job may stay active
    await boss.work(name, { pollingIntervalSeconds: 0.5 }, ([job]) => work(job.data, ${bossKey}))
  }
  app.post('/bullmq', async ({ body }, response) => {
    const queue = queues['q' + body.customer]
    await queue.obliterate() // its ids start at 1 again
    const job = await queue.add('order', body, { attempts: 100, backoff: 300 })
    while (!(await job.isCompleted())) await sleep(50)
    response.json({})
  })
  app.post('/boss', async ({ body }, response) => {
    const [name, id] = ['q' + body.customer, '00000000-0000-4000-8000-' + String(body.round).padStart(12, '0')]
    await boss.send(name, body, { id })
    while ((await boss.getJobById(name, id).catch(() => null))?.state !== 'completed') await sleep(100)
    response.json({})
  })

  ${block('docs/guides/errors-and-retries.md', 'const handleError')}
  app.listen(PORT, 'localhost', () => console.log('listens'))`

/** With a key, each customer gets exactly one order. Without one, the orders must match the replies. */
function recipe(promise: string, path: string, hasKey: boolean, without: Recipe['without'] = {}): Recipe {
  return {
    promise,
    writes: ['orders', 'stock'],
    isRepeated: hasKey,
    without,
    request: ({ system, round }, customer) =>
      system.post('orders', path, { round, customer }, { 'Idempotency-Key': `${round}` }),
    async check({ system, round, replies }) {
      const read = (name: string, table: string): Promise<readonly unknown[]> =>
        system.database(name).query(`select customer from ${table} where round = ${round} order by 1`)
      const placed = await read('orders', 'placed')
      expect(await read('stock', 'placed')).toEqual(placed)
      await expect.poll(() => read('orders', 'mailed'), { timeout: 30_000 }).toEqual(placed)
      expect(JSON.stringify(replies)).not.toMatch(/secret|127\.0\.0\.1|\[transaction/)
      const successes = replies.filter(({ status }) => status < 300)
      if (hasKey) {
        expect(placed).toEqual(
          [1, 2].filter((n) => replies.some(({ customer }) => customer === n)).map((customer) => ({ customer })),
        )
        expect(new Set(successes.map((reply) => JSON.stringify(reply))).size).toBe(placed.length)
      } else {
        const doubts = replies.filter(({ body }) => Object(body).code === 'in-doubt')
        expect([successes.length, successes.length + doubts.length]).toContain(placed.length)
      }
    },
  }
}

const schema =
  'create table placed (id serial, round int, customer int); create table mailed (id serial, round int, customer int)'

const running = testRecipes(
  {
    databases: { orders: { schema }, stock: { schema } },
    services: { stock: { code: stock }, orders: { code: orders } },
    async setUp(end) {
      const redis = installedProgram('redis-server') ?? join(condaForgeCommands('redis-server') ?? '', 'redis-server')
      const port = String(await freePort())
      await end
        .use(
          new Process({
            name: 'redis',
            command: [redis, '--bind', '127.0.0.1', '--port', port, '--save', ''],
            ready: /Ready to accept/,
          }),
        )
        .start()
      const project = end.use(newProject())
      await addByPnpm(project, '--ignore-scripts', 'bullmq', 'ioredis')
      return { REDIS_PORT: port, BULLMQ: project.path('node_modules/bullmq') }
    },
  },
  [
    recipe('a route with a key places one order, with one email and equal responses', '/orders', true),
    recipe('a BullMQ job takes effect once, although its id recurs', '/bullmq', true, {
      repeat: 'Every job is delivered twice.',
    }),
    recipe('a pg-boss job takes effect once, although another queue has its id', '/boss', true),
    recipe("a workflow's step takes effect once in each run", '/steps', true),
    recipe("retry orders at most once, and Fastify's responses are true", '/fastify/retry', false),
    recipe('another transaction after an abort orders at most once', '/fallback', false),
  ],
)

test.each(['/orders', '/koa'])('%s needs no header, replays a key, and refuses it for other data', async (path) => {
  const post = (round: number, headers = {}): Promise<Reply> =>
    running().post('orders', path, { round, customer: 1 }, headers)
  const [first, second] = [await post(-1), await post(-1)]
  expect(first.body).toEqual({ id: expect.any(Number) })
  expect(second.body).toEqual({ id: Object(first.body).id + 1 })
  const headers = { 'Idempotency-Key': path }
  expect(await post(-1, headers)).toEqual(await post(-1, headers))
  expect(await post(-2, headers)).toMatchObject({ status: 422, body: { code: 'idempotency-key-reused' } })
})

test("Fastify's handler hides an error without an answer, and keeps a failed validation", async () => {
  const body = { code: 'internal', message: 'Internal server error.' }
  expect(await running().post('orders', '/fastify/broken')).toEqual({ status: 500, body })
  expect(await running().post('orders', '/fastify/retry')).toMatchObject({ status: 400 })
})

test.each(['reply', 'status', 'statusCode'])("Fastify's handler keeps a status that is set on %s", async (place) => {
  const post = (status: number): Promise<Reply> => running().post('orders', '/fastify/status', { [place]: status })
  expect(await post(409)).toMatchObject({ status: 409, body: { message: 'Sold out.' } })
  expect(await post(503)).toMatchObject({ status: 503, body: { message: 'Internal server error.' } })
})
