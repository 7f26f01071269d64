import { describe, expect } from 'vitest'
import { block, file } from './harness/manual.ts'
import { type Recipe, testRecipes } from './harness/recipes.ts'
import { expectTrueReplies, webService, withOrderRoute } from './library-programs.ts'

const databases = {
  orders: { schema: file('examples/prisma/orders.sql') },
  tickets: { schema: file('examples/prisma/tickets.sql') },
}

/** Customers order the last seat of an event, whose id begins with the prefix and which has `sold` tickets. */
function lastSeat(promise: string, prefix = '', sold = 0): Recipe {
  return {
    promise,
    writes: ['orders', 'tickets'],
    prepare: ({ system, round }) =>
      system.database('tickets').query(`insert into "Event" values ('${prefix}${round}', ${sold + 1});
        insert into "Ticket" ("eventId") select '${prefix}${round}' from generate_series(1, ${sold})`),
    request: ({ system, round }) => system.post('orders', '/orders', { eventId: `${prefix}${round}` }),
    async check(result) {
      const where = `where "eventId" = '${prefix}${result.round}'`
      const { length } = await result.system.database('orders').query(`select id from "Order" ${where}`)
      expect(await result.system.database('tickets').query(`select id from "Ticket" ${where}`)).toHaveLength(
        sold + length,
      )
      expectTrueReplies(result, length, 1)
    },
  }
}

describe('the example', () => {
  const services = {
    tickets: { program: 'examples/prisma/tickets.ts' },
    orders: { program: 'examples/prisma/orders.ts' },
  }
  testRecipes({ databases, services }, [lastSeat('sells the last seat once')])
})

describe('the guide', () => {
  const imports = `import { PrismaPg } from '@prisma/adapter-pg'
    import { PrismaClient } from './client.ts'`
  const tickets = webService(`${imports}
    ${block('docs/guides/parts.md', 'new PrismaClient')}
    app.post('/events/:eventId/tickets', async ({ params: { eventId } }, response) => {
      if (eventId.startsWith('locked')) {
        ${block('docs/guides/prisma.md', 'for update')}
      } else {
        ${block('docs/guides/prisma.md', 'updateMany')}
        await prisma.ticket.create({ data: { eventId } })
      }
      response.sendStatus(201)
    })
    await startService({ name: 'tickets', database, http: app, routes: ['POST /events/:eventId/tickets'], callers: ['orders'] })`)
  const orders = webService(`${imports}
    ${withOrderRoute(block('docs/guides/prisma.md', 'new PrismaClient'))}`)
  const covered = 'The other recipe commits in the same way, in the same services.'
  testRecipes(
    {
      databases,
      files: { 'client.ts': file('examples/prisma/generated/client.ts') },
      services: { tickets: { code: tickets }, orders: { code: orders } },
    },
    [
      lastSeat('sells at most 100 tickets under a lock', 'locked', 99),
      { ...lastSeat('sells the last seat once with a conditional update'), without: { 'in doubt': covered } },
    ],
  )
})

describe('Prisma 8', () => {
  const code = webService(`
    import { defineContract, field, model, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder'
    const url = connectionString
    const contract = defineContract({ requiredCapabilities: [...postgres15, ...postgresDriver] }, ({ type }) => ({
      models: { Order: model('Order', { fields: { sku: field.column(type.String()).id() } }) },
    }))
    ${withOrderRoute(block('docs/guides/prisma.md', 'orm-postgres/runtime'))}
    app.post('/reads', async (request, response) => response.json(await db.orm.public.Order.first()))`)
  testRecipes(
    { databases: { orders: { schema: 'create table "Order" (sku text)' } }, services: { orders: { code } } },
    [
      {
        promise: 'stores the orders that it confirms, and none that it refuses',
        writes: ['orders'],
        prepare: ({ system }) => system.post('orders', '/reads'), // leaves an idle connection, which a restart breaks
        request: ({ system, round }) => system.post('orders', '/orders', { sku: `${round}` }),
        async check({ system, round, replies }) {
          const { length } = await system.database('orders').query(`select from "Order" where sku = '${round}'`)
          const confirmed = replies.filter(({ status }) => status === 201).length
          const unknown = replies.filter(({ body }) => Object(body).code === 'in-doubt').length
          expect([confirmed, confirmed + unknown]).toContain(length)
        },
      },
    ],
  )
})
