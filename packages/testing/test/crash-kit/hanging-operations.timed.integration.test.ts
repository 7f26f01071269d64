import { systemClock } from '@verdict/runtime'
import { describe, expect, test } from 'vitest'
import { crashKits } from '../../../../test/crash-points/crash-kits.ts'
import { type Debiting, onAnotherConnection, rightly, tryBank } from './bank.ts'

/** The budget must end after the operation has begun to wait, and before a lock timeout ends the wait. */
const budgetMs = 200

const gallery: readonly { readonly title: string; readonly message: string; readonly make: () => Debiting }[] = [
  {
    title: 'waits for a lock that its own branch holds',
    message: "'debit' did not return within 200 ms, because it is waiting for something other than its statements.",
    make:
      () =>
      async ({ account, cents }, { table }, database) => {
        await table.add(account, -cents)
        await onAnotherConnection(database, account, 1)
      },
  },
  {
    title: 'takes a lock on another connection that its own branch then waits for',
    message: "'debit' did not return within 200 ms, because it is waiting for a statement (add anna).",
    make: () => async (input, context, database) => {
      const connection = await database.connect('another', systemClock)
      await connection.request((backend) => backend.begin(1_000))
      await connection.request((backend) => backend.add('anna', 1, 0))
      return rightly(input, context, database)
    },
  },
  {
    title: 'never returns',
    message: "'debit' did not return within 200 ms, because it is waiting for something other than its statements.",
    make: () => () => new Promise(() => undefined),
  },
]

describe.each(crashKits)('$name reports a service that', ({ kit }) => {
  test.each(gallery)('$title', async ({ make, message }) => {
    const report = await tryBank(kit, make, { budgetMs })
    expect(report.faults.map(({ sentence }) => sentence)).toEqual([message])
    expect(() => report.assert()).toThrow(message)
  })
})
