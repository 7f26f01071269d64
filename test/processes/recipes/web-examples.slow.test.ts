// The examples call-chain and express-and-nestjs.
import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, mkdtempDisposableSync, symlinkSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { afterAll, describe, expect, test } from 'vitest'
import { file } from './harness/manual.ts'
import { type Recipe, testRecipes } from './harness/recipes.ts'
import type { Reply, ServiceOptions, System } from './harness/system.ts'
import { checkSale, stockOneItem } from './mug-shop.ts'

const examples = join(import.meta.dirname, '../../../examples')

/** Compiles an example, because Node does not run decorators. Returns a function that makes a service of a file. */
function compile(example: string): (path: string) => ServiceOptions {
  const source = join(examples, example)
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-example-'))
  afterAll(() => folder.remove())
  cpSync(join(source, 'package.json'), join(folder.path, 'package.json'))
  symlinkSync(join(source, 'node_modules'), join(folder.path, 'node_modules'))
  const tsc = join(source, 'node_modules/typescript/bin/tsc')
  execFileSync(process.execPath, [tsc, '--noCheck', '--outDir', folder.path], { cwd: source })
  // A `server.js` reports its own start, because its import ends before its port is open.
  return (path) => ({
    code: `await import(${JSON.stringify(join(folder.path, path))}); console.log('listens')`,
    ...(path.endsWith('server.js') && { ready: /\w listens/ }),
  })
}

describe('call-chain', () => {
  const service = compile('call-chain')
  function order(system: System, tenant: string, sku: string, id = randomUUID()): Promise<Reply> {
    const headers = { 'x-tenant': tenant, authorization: `Bearer token-of-${tenant}` }
    return system.post('orders', '/orders', { id, sku, quantity: 1 }, headers)
  }

  const running = testRecipes(
    {
      databases: {
        orders: { schema: file('examples/call-chain/orders.sql') },
        stock: { schema: file('examples/call-chain/stock.sql') },
        ledger: { schema: file('examples/call-chain/ledger.sql') },
      },
      services: { ledger: service('ledger.js'), stock: service('stock.js'), orders: service('orders.js') },
    },
    [
      {
        promise: 'the last item is sold and charged once, and the responses are true',
        writes: ['orders', 'stock', 'ledger'],
        async prepare({ system, round }) {
          await system.database('stock').query(`insert into items values ('${round}', '${round}', 1, 1)`)
          await system.database('ledger').query(`insert into accounts values ('${round}', 9)`)
        },
        request: ({ system, round }) => order(system, `${round}`, `${round}`),
        async check(result) {
          const { system, round } = result
          const accounts = await system.database('ledger').query(`select cents from accounts where tenant = '${round}'`)
          expect(accounts).toEqual([{ cents: 9 - (await checkSale(result)) }])
        },
      },
    ],
  )

  test("the customer does not see the SQL of ledger's error", async () => {
    const id = randomUUID()
    await running().database('ledger').query(`insert into charges values ('${id}', 'acme', 1)`)
    const { status, body } = await order(running(), 'acme', 'mug', id)
    expect(status).toBe(500)
    expect(JSON.stringify(body)).not.toContain('charges')
  })
})

describe('express-and-nestjs', () => {
  const service = compile('express-and-nestjs')
  const databases = {
    orders: { schema: file('examples/express-and-nestjs/orders.sql') },
    stock: { schema: file('examples/express-and-nestjs/stock.sql') },
  }
  const sale: Recipe = {
    promise: 'the last item is sold once, and the responses are true',
    writes: ['orders', 'stock'],
    prepare: stockOneItem,
    request: ({ system, round }) =>
      system.post('orders', '/orders', { sku: `${round}`, quantity: 1, email: `${round}@example.com` }),
    async check(result) {
      await checkSale(result)
    },
  }

  describe('shop', () => {
    const mails: string[] = []
    async function startMailServer(end: AsyncDisposableStack): Promise<{ SMTP_URL: string }> {
      const { SMTPServer } = createRequire(join(examples, 'express-and-nestjs/package.json'))('smtp-server')
      async function onData(stream: Readable, _session: unknown, reply: () => void): Promise<void> {
        mails.push(await text(stream))
        reply()
      }
      const server = new SMTPServer({ authOptional: true, disabledCommands: ['STARTTLS'], onData })
      const socket = end.use(server.listen(0, '127.0.0.1'))
      await once(socket, 'listening')
      return { SMTP_URL: `smtp://127.0.0.1:${socket.address().port}` }
    }
    function countMessageIds(round: number): number {
      const received = mails.filter((mail) => mail.includes(`To: ${round}@`))
      return new Set(received.map((mail) => /Message-ID:\s+(\S+)/.exec(mail)?.[1])).size
    }

    const services = { stock: service('shop/stock/server.js'), orders: service('shop/orders/main.js') }
    testRecipes({ databases, services, setUp: startMailServer }, [
      {
        ...sale,
        promise: 'the last item is sold once, and its emails have one message id',
        async check(result) {
          const sold = await checkSale(result)
          await expect.poll(() => countMessageIds(result.round)).toBe(sold)
        },
      },
    ])
  })

  describe('swapped', () => {
    const services = { stock: service('swapped/stock/main.js'), orders: service('swapped/orders/server.js') }
    testRecipes({ databases, services }, [sale])
  })
})
