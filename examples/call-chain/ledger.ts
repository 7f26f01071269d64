// The third service: Fastify and Knex. It charges the account of a tenant.
import Fastify from 'fastify'
import createKnex from 'knex'
import { startService } from 'verdict'
import { currentTenant, tenantMiddleware } from './tenant.ts'

const { DATABASE_URL = '', PORT } = process.env

const knex = createKnex({ client: 'pg', connection: DATABASE_URL })
const app = Fastify().addHook('preHandler', tenantMiddleware)

app.post<{ Body: { id: string; cents: number } }>('/charges', async ({ body: { id, cents } }, reply) => {
  const tenant = currentTenant()
  await knex.transaction(async (trx) => {
    await trx('charges').insert({ id, tenant, cents })
    const paid = await trx('accounts').where({ tenant }).where('cents', '>=', cents).decrement('cents', cents)
    if (paid === 0) throw Object.assign(new Error(`${tenant} cannot pay ${cents} cents.`), { statusCode: 402 })
  })
  return reply.code(201).send({ id })
})

const access = { routes: ['POST /charges'], callers: ['orders', 'stock'] } // Verdict
await startService({ name: 'ledger', database: knex, http: app, ...access }) // Verdict

await app.listen({ port: Number(PORT), host: '127.0.0.1' })
