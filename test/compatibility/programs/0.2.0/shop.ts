import { defineParticipant, refuse } from 'verdict'
import { type MemoryResource, memoryResource, type SimulatedSession } from 'verdict/testing'
import { z } from 'zod'

/** An error of the service's own, which HTTP servers answer with 402. */
class CardDeclined extends Error {
  override readonly name = 'CardDeclined'
  readonly code = 'card-declined'
  readonly status = 402
}

/** Accounts of a shop, in a table of cents by names. */
export function definePayments(resource: MemoryResource = memoryResource({ anna: 100, ben: 0 })) {
  return defineParticipant({
    name: 'payments',
    resource,
    refusals: [CardDeclined],
    operations: {
      // A function alone: its input is what the caller sent.
      async add({ account, cents }: { account: string; cents: number }, { table }) {
        if (account === 'mallory') throw new CardDeclined('The card of mallory was declined.')
        const sum = Number((await table.getForUpdate(account)) ?? 0) + cents
        if (sum < 0) throw refuse('insufficient-funds', { account, missing: -sum }, { status: 402 })
        await table.put(account, sum)
        return sum
      },
      balance: {
        input: z.object({ account: z.string().default('anna') }),
        readOnly: true,
        run: async ({ account }, { table }: SimulatedSession) => Number((await table.get(account)) ?? 0),
      },
      fail: () => {
        throw new Error('a fault of the service')
      },
      busy: () => {
        throw refuse('busy', 'Come back later.', { retryable: true })
      },
    },
  })
}

/** What a warehouse has, in a table of numbers by names. */
export function defineInventory(resource: MemoryResource = memoryResource({ mug: 5 })) {
  return defineParticipant({
    name: 'inventory',
    resource,
    operations: {
      take: ({ sku, count }: { sku: string; count: number }, { table }) => table.add(sku, -count, { min: 0 }),
    },
  })
}

export type Payments = ReturnType<typeof definePayments>
export type Inventory = ReturnType<typeof defineInventory>

/** What code below here rejected with. */
export async function rejection(running: Promise<unknown>): Promise<unknown> {
  const { status, reason } = await Promise.allSettled([running]).then(([settled]) => ({
    reason: undefined,
    ...settled,
  }))
  if (status === 'fulfilled') throw new Error('It did not fail.')
  return reason
}
