// Gives the harness invented systems, which need no server.
import { describe, expect, test } from 'vitest'
import type { Row } from '../../../../infra/servers/fixture.ts'
import { expectTrueReplies } from '../library-programs.ts'
import { checkSale } from '../mug-shop.ts'
import { findAcceptedFalsifications } from './falsify.ts'
import type { Fault, FaultKind } from './faults.ts'
import { expectRowsAsReported, type Recipe, type Result, runRecipe } from './recipes.ts'
import type { Reply, System } from './system.ts'

const created = { status: 201 }
const aborted = { status: 503, body: { code: 'transaction-aborted' } }
const inDoubt = { status: 500, body: { code: 'in-doubt' } }
const unexpected = { status: 500, body: {} }

/** A shop that had one item. Every query of a database returns the same rows. */
function shop(orders: number, taken: number, isRunning = true): System {
  const database = (rows: Row[]) => ({ query: async () => rows })
  const databases = new Map([
    ['orders', database(Array.from({ length: orders }, () => ({ sku: '1' })))],
    ['stock', database([{ free: 1 - taken }])],
  ])
  const services = new Map([['orders', { name: 'orders', isRunning }]])
  return { databases, services, database: (name: string) => databases.get(name), async settle() {} } as never
}

function resultOf(fault: FaultKind, reply: Reply, orders: number, taken = orders): Result {
  return { system: shop(orders, taken), round: 1, fault, replies: [{ ...reply, customer: 1 }] }
}

const rowsOf = ({ system }: Result, name: string): Promise<Row[]> => system.database(name).query('')

describe('the shared checks of recipes', () => {
  const faults = ['none', 'concurrency', 'abort', 'late commit', 'in doubt', 'repeat', 'restart'] as const

  test('accept a commit, an abort, and either outcome of a doubt', async () => {
    expect(await checkSale(resultOf('none', created, 1))).toBe(1)
    expect(await checkSale(resultOf('abort', aborted, 0))).toBe(0)
    for (const orders of [0, 1]) expect(await checkSale(resultOf('in doubt', inDoubt, orders))).toBe(orders)
  })

  test.for(faults)('reject half a commit with any reply, under the fault "%s"', async (fault) => {
    for (const reply of [created, aborted, inDoubt]) {
      await expect(checkSale(resultOf(fault, reply, 1, 0))).rejects.toThrow()
      await expect(checkSale(resultOf(fault, reply, 0, 1))).rejects.toThrow()
    }
  })

  test.for(faults)('reject an unexpected error beside the right rows, under the fault "%s"', async (fault) => {
    const result = fault === 'abort' ? resultOf(fault, aborted, 0) : resultOf(fault, created, 1)
    const replies = [...result.replies, { ...unexpected, customer: 2 }]
    await expect(checkSale({ ...result, replies })).rejects.toThrow()
  })

  describe.for(faults)('under the fault "%s"', (fault) => {
    test.for([
      ['a write that took effect twice', created, 2],
      ['a write in doubt that took effect twice', inDoubt, 2],
      ['a trace after an abort', aborted, 1],
      ['a commit that left nothing', created, 0],
      ['a trace after an unexpected error', unexpected, 1],
    ] as const)('reject %s', async ([, reply, orders]) => {
      const result = resultOf(fault, reply, orders)
      await expect(checkSale(result)).rejects.toThrow()
      expect(() => expectTrueReplies(result, orders)).toThrow()
      expect(() => expectRowsAsReported(result, orders)).toThrow()
    })
  })
})

describe('falsifying a round', () => {
  const sale = resultOf('none', created, 1)

  test('finds nothing that a complete check accepts, and restores the observations', async () => {
    expect(await findAcceptedFalsifications({ check: (result) => checkSale(result).then() }, sale)).toEqual([])
    expect(await checkSale(sale)).toBe(1)
  })

  test('finds a check that asserts nothing', async () => {
    const accepted = await findAcceptedFalsifications({ check: async () => undefined }, sale)
    expect(accepted).toEqual(['a commit that left nothing', 'a trace after an abort'])
  })

  test('finds what a weak check ignores, without waiting for its polls', async () => {
    const check: Recipe['check'] = async (result) => {
      await rowsOf(result, 'stock')
      await expect.poll(() => rowsOf(result, 'orders'), { timeout: 600_000 }).not.toEqual([])
    }
    expect(await findAcceptedFalsifications({ check }, sale)).toEqual([
      'half a commit, without the rows of stock',
      'writes that took effect twice in stock',
      'writes that took effect twice in orders',
      'a trace after an abort',
    ])
  })

  test('fails if the check also rejects the true observations', async () => {
    await expect(findAcceptedFalsifications({ check: () => Promise.reject(new Error('no')) }, sale)).rejects.toThrow(
      'no',
    )
  })
})

describe('a run of a recipe whose check asserts nothing', () => {
  const sendOnce = (kind: FaultKind): Fault => ({ kind, title: kind, run: (_, send) => send(1) })

  /** The first request only shows that the recipe works, so the second one gets the reply. */
  function replying(reply: () => Promise<Reply>): Recipe {
    let requests = 0
    const request = async (): Promise<Reply> => (++requests === 2 ? reply() : created)
    return { promise: 'none', writes: ['orders'], request, check: async () => undefined }
  }

  test('fails for an error without a fault', async () => {
    const recipe = replying(async () => unexpected)
    await expect(runRecipe(shop(0, 0), recipe, sendOnce('none'))).rejects.toThrow('without a fault')
  })

  test('fails for a request that gets no reply', async () => {
    const recipe = replying(() => Promise.reject(new Error('timeout')))
    await expect(runRecipe(shop(0, 0), recipe, sendOnce('in doubt'))).rejects.toThrow('timeout')
  })

  test('fails for a service that has exited', async () => {
    const recipe = replying(async () => created)
    await expect(runRecipe(shop(1, 1, false), recipe, sendOnce('restart'))).rejects.toThrow('have exited')
  })
})
