import { AsyncLocalStorage } from 'node:async_hooks'
import { defineParticipant, refuse } from '@verdict/participant'
import { describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { memoryResource, startInProcess } from '../../src/index.ts'
import {
  type Context,
  call,
  open,
  reasonOf,
  type Service,
  type ServiceOptions,
  start,
  step,
  write,
} from './services.ts'

type Hook = NonNullable<ServiceOptions['around']>

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

describe('around', () => {
  test('gives each operation of a chain the tenant of its own transaction', async () => {
    const [request, tenant] = [new AsyncLocalStorage<string>(), new AsyncLocalStorage<unknown>()]
    const around: Hook = ({ context }, run) => tenant.run(context.metadata['tenant'], run)
    const { client } = await start(
      { orders: open, stock: { ...open, around } },
      { metadata: () => ({ tenant: request.getStore() }) },
    )
    const read = async (): Promise<unknown> => {
      await nextTurn()
      return tenant.getStore()
    }
    const place = () => client.transaction((tx) => call(tx, 'orders', (orders) => call(orders, 'stock', read)))
    const results = await Promise.all(['acme', 'initech'].map((name) => request.run(name, place)))
    expect(results.map(({ value }) => value)).toEqual(['acme', 'initech'])
  })

  test('gets the name, the validated input and the session of the operation', async () => {
    const seen: unknown[] = []
    const resource = memoryResource({})
    const stock = defineParticipant({
      name: 'stock',
      resource,
      operations: { reserve: { input: z.number().default(3), run: (_, { table }) => table.get('audit') } },
      async around({ operation, input, context }, run) {
        await context.table.put('audit', context.caller)
        seen.push(operation, input, await run())
        return 'ignored'
      },
    })
    await using verdict = await startInProcess({ participants: { stock } })
    expect((await verdict.client.transaction((tx) => tx.on('stock').reserve())).value).toBe('test')
    expect(seen).toEqual(['reserve', 3, 'test'])
    expect(resource.value('audit')).toBe('test')
  })

  test('refuses a call with refuse, or with one of the refusals of the participant', async () => {
    class Forbidden extends Error {
      readonly status = 403
    }
    const around = vi.fn<Hook>().mockRejectedValueOnce(refuse('no-tenant')).mockRejectedValueOnce(new Forbidden('No.'))
    const { client } = await start({ stock: { around, refusals: { forbidden: Forbidden } } })
    const work = vi.fn<() => void>()
    const reason = () => reasonOf(client.transaction((tx) => call(tx, 'stock', work)))
    expect(await reason()).toMatchObject({ code: 'no-tenant' })
    expect(await reason()).toMatchObject({ code: 'forbidden', message: 'No.', status: 403 })
    expect(work).not.toHaveBeenCalled()
  })

  test('rolls the operation back if it throws afterwards', async () => {
    const around: Hook = (_, run) => run().then(() => Promise.reject(refuse('too-much')))
    const { client, rows } = await start({ stock: { around } })
    expect(await reasonOf(client.transaction((tx) => call(tx, 'stock', write)))).toMatchObject({ code: 'too-much' })
    expect(await rows()).toEqual({ stock: 0 })
  })

  const careless: readonly (readonly [string, Hook])[] = [
    ['does not await run', (_, run) => void run()],
    ['catches the error of run', (_, run) => run().catch(() => 'fine')],
    ['calls run again after an error', (_, run) => run().catch(run)],
  ]

  test.each(careless)('that %s does not change the result of the operation', async (_, around) => {
    const { client, rows } = await start({ stock: { around } })
    const add = async (context: Context): Promise<unknown> => {
      await nextTurn()
      const sum = await write(context)
      if (sum === 2) throw refuse('sold-out')
      return sum
    }
    expect((await client.transaction((tx) => call(tx, 'stock', add))).value).toBe(1)
    expect(await reasonOf(client.transaction((tx) => call(tx, 'stock', add)))).toMatchObject({ code: 'sold-out' })
    expect(await rows()).toEqual({ stock: 1 })
  })

  test('that returns without calling run fails the call', async () => {
    const { client } = await start({ stock: { around: () => undefined } })
    expect(await reasonOf(client.transaction((tx) => call(tx, 'stock', write)))).toMatchObject({
      code: 'operation-failed',
      message: expect.stringContaining('around returned without calling run'),
    })
  })

  test('cannot start the operation after it has returned or thrown', async () => {
    const late: (() => Promise<unknown>)[] = []
    const around: Hook = (_, run) => {
      if (late.push(run) === 1) throw refuse('denied')
    }
    const { client } = await start({ stock: { around } })
    const work = vi.fn<() => void>()
    for (const code of ['denied', 'operation-failed'])
      expect(await reasonOf(client.transaction((tx) => call(tx, 'stock', work)))).toMatchObject({ code })
    await Promise.all(late.map((run) => run()))
    expect(work).not.toHaveBeenCalled()
  })

  test('runs for one-shots and deferred calls, but not for tx.local', async () => {
    const attempts: unknown[] = []
    const around: Hook = ({ context }, run) => {
      attempts.push(context.attempt)
      return run()
    }
    const { client, services, rows } = await start({ stock: { around } })
    await client.submit([client.call<Service>('stock').run(step(write))])
    await client.transaction(async (tx) => {
      await tx.local(services.stock, ({ table }) => table.add('n', 1))
      tx.after<Service>('stock').run(step(write))
    })
    expect(await rows()).toEqual({ stock: 3 })
    expect(attempts).toEqual([undefined, 1])
  })

  test('starts the compensation if it refuses a deferred call', async () => {
    const { client, rows } = await start({ stock: { around: () => Promise.reject(refuse('denied')) }, ledger: {} })
    const otherwise = client.call<Service>('ledger').run(step(write))
    await client.transaction((tx) => tx.after<Service>('stock', { otherwise }).run(step(write)))
    expect(await rows()).toEqual({ stock: 0, ledger: 1 })
  })

  test('must be a function', () => {
    expect(() => defineParticipant({ name: 'stock', resource: memoryResource(), around: [] as never })).toThrow(
      'around of stock is a list: expected a function',
    )
  })
})
