import { refuse } from '@verdict/participant'
import { systemClock } from '@verdict/runtime'
import { describe, expect, test } from 'vitest'
import { crashKits } from '../../../../test/crash-points/crash-kits.ts'
import { type Debiting, onAnotherConnection, rightly, tryBank } from './bank.ts'

/** A service with one fault, and the only message that the kit has to give. */
interface Wrong {
  readonly title: string
  readonly message: string
  readonly make: () => Debiting
}

let outlivesDefinitions = 0

const gallery: readonly Wrong[] = [
  {
    title: 'writes outside the transaction, and nothing in it',
    message:
      "After a crash before the vote, the effect of 'debit' was not rolled back, because it writes outside the branch's transaction.",
    make: () => async (_, __, database) => onAnotherConnection(database, 'anna', -30),
  },
  {
    title: 'writes in the transaction, and a part on a second connection',
    message:
      "After a crash before the vote, the effect of 'debit' was not rolled back, because it writes outside the branch's transaction.",
    make: () => async (input, context, database) => {
      const result = await rightly(input, context, database)
      await onAnotherConnection(database, 'others', 1)
      return result
    },
  },
  {
    title: 'counts in a variable of its process, into the database',
    message:
      "After a run that was rolled back, 'debit' behaves differently on the same data. It keeps state that outlives the run, such as a variable in memory.",
    make: () => {
      let count = 0
      return async (_, { table }) => {
        count += 1
        await table.put('count', count)
      }
    },
  },
  {
    title: 'remembers in its process which accounts it has debited',
    message:
      "After a run that was rolled back, 'debit' behaves differently on the same data. It keeps state that outlives the run, such as a variable in memory.",
    make: () => {
      const debited = new Set<string>()
      return async (input, context, database) => {
        if (debited.has(input.account)) throw refuse('debited-already')
        debited.add(input.account)
        return rightly(input, context, database)
      }
    },
  },
  {
    title: 'counts in a variable of its module, into its result',
    message:
      "'debit' behaves differently in two runs on the same data. It depends on something else, such as a variable in memory, the clock or random numbers.",
    make: () => async (input, context, database) => {
      await rightly(input, context, database)
      outlivesDefinitions += 1
      return outlivesDefinitions
    },
  },
  {
    title: 'writes a random value',
    message:
      "'debit' behaves differently in two runs on the same data. It depends on something else, such as a variable in memory, the clock or random numbers.",
    make:
      () =>
      (_, { table }) =>
        table.put('chance', Math.random()),
  },
  {
    title: 'does not await its last statement',
    message:
      "'debit' returns without awaiting a statement (put debit anna). The statement could fail unnoticed, or miss the commit.",
    make:
      () =>
      async ({ account, cents }, { table }) => {
        await table.add(account, -cents)
        void table.put(`debit ${account}`, cents)
      },
  },
  {
    title: 'does not await its first statement, and the second one is awaited behind it',
    message:
      "'debit' returns without awaiting a statement (add anna). The statement could fail unnoticed, or miss the commit.",
    make:
      () =>
      async ({ account, cents }, { table }) => {
        void table.add(account, -cents)
        await table.put(`debit ${account}`, cents)
      },
  },
  {
    title: 'leaves its last statement to a callback',
    message:
      "'debit' returns without awaiting a statement (put debit anna). The statement could fail unnoticed, or miss the commit.",
    make:
      () =>
      async ({ account, cents }, { table }) => {
        await table.add(account, -cents)
        table.put(`debit ${account}`, cents).then(
          () => undefined,
          () => undefined,
        )
      },
  },
  {
    title: 'uses the session after it has returned',
    message:
      "'debit' returns without awaiting a statement (put debit anna). The statement could fail unnoticed, or miss the commit.",
    make:
      () =>
      async ({ account, cents }, { table }) => {
        await table.add(account, -cents)
        setImmediate(() => void table.put(`debit ${account}`, cents))
      },
  },
  {
    title: 'swallows the error of a statement',
    message:
      "When statement 2 fails (put debit anna), 'debit' ignores the error and continues, so only part of its work would be committed.",
    make:
      () =>
      async ({ account, cents }, { table }) => {
        await table.add(account, -cents)
        await table.put(`debit ${account}`, cents).catch(() => undefined)
      },
  },
  {
    title: 'reads what it writes on another connection',
    message:
      "When two calls run at the same time, 'debit' loses an update, because it reads the data that it changes without a lock, or on another connection.",
    make:
      () =>
      async ({ account, cents }, { table }, database) => {
        const left = Number(database.value(account)) - cents
        await table.put(account, left)
      },
  },
  {
    title: 'leaves a transaction open on another connection',
    message:
      "With no crash at all, a lock that 'debit' needs was still held at the end, because it leaves work open outside its branch.",
    make: () => async (input, context, database) => {
      const connection = await database.connect('forgotten', systemClock)
      await connection.request((backend) => backend.begin(100))
      await connection.request((backend) => backend.add('others', 1, 0))
      return rightly(input, context, database)
    },
  },
  {
    title: 'returns a function',
    message:
      "The result of 'debit' is not plain data. It cannot be serialized, or the caller would receive a different value.",
    make: () => async (input, context, database) => {
      await rightly(input, context, database)
      return { undo: () => undefined }
    },
  },
  {
    title: 'returns a map whose keys are not strings',
    message:
      "The result of 'debit' is not plain data. It cannot be serialized, or the caller would receive a different value.",
    make: () => async (input, context, database) => {
      await rightly(input, context, database)
      return new Map([[1, 'left']])
    },
  },
  {
    title: 'refuses the example call',
    message:
      "The example call of 'debit' was refused, so no crash could be tested: insufficient-funds, insufficient-funds",
    make: () => () => {
      throw refuse('insufficient-funds')
    },
  },
  {
    title: 'changes nothing',
    message: "The example call of 'debit' changed nothing that `state` shows, so nothing could be checked.",
    make:
      () =>
      ({ account }, { table }) =>
        table.get(account),
  },
]

describe.each(crashKits)('$name reports a service that', ({ kit }) => {
  test.each(gallery)('$title', async ({ make, message }) => {
    const report = await tryBank(kit, make, { budgetMs: 30_000 })
    expect(report.faults.map(({ sentence }) => sentence)).toEqual([message])
    expect(() => report.assert()).toThrow(message)
  })
})
