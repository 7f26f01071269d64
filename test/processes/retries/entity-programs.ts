// Programs that change the objects of an ORM. Most load the user before the transaction, as a middleware does.
import { randomUUID } from 'node:crypto'
import { outside } from 'verdict'
import { firstOf } from './drivers.ts'
import type { Entity, Orm, ReloadingOrm } from './libraries.ts'
import { type Outcome, once, type Program, type Tools, take30 } from './program.ts'

const refusedForEntity: Outcome = { refusedWith: /load .*inside the (transaction )?callback/i }

function withUser<L extends Orm>(callback: (user: Entity, tools: Tools<L>) => Promise<unknown>): Program<L>['run'] {
  return async (tools) => {
    const user = await tools.db.load()
    return await tools.transaction(() => callback(user, tools))
  }
}

export const entityPrograms: readonly Program<Orm>[] = [
  {
    title: 'a retry that loads and debits an object of its own commits',
    outcome: { commits: { cents: 70 } },
    run: ({ db, transaction, reserve }) =>
      transaction(async () => {
        const user = await db.load()
        user.cents -= 30
        await reserve()
        await db.save(user)
      }),
  },
  {
    title: "a retry that gives the request's user a constant amount and a random text commits",
    outcome: { commits: { cents: 5 } },
    run: withUser(async (user, { db, reserve }) => {
      user.cents = 5
      user.owner = `Anna ${randomUUID()}`
      await reserve()
      await db.save(user)
    }),
  },
  {
    title: "a retry that debits the request's user again is refused if the lost attempt has saved it",
    outcome: refusedForEntity,
    run: withUser(async (user, { db, reserve }) => {
      user.cents -= 30
      await db.save(user)
      await reserve()
    }),
  },
]

const debitAndSaveLater = withUser(async (user, { db, reserve }) => {
  user.cents -= 30
  await reserve()
  await db.save(user)
})

/** For the ORMs that track their objects. The objects of TypeORM are plain, so a change shows only when it is saved. */
export const trackedEntityPrograms: readonly Program<ReloadingOrm>[] = [
  {
    title: "a retry that reloads the request's user before the debit commits",
    winner: [take30],
    outcome: { commits: { cents: 40 } },
    run: withUser(async (user, { db, reserve }) => {
      await db.reload(user)
      user.cents -= 30
      await reserve()
      await db.save(user)
    }),
  },
  {
    title: "a retry saves a payment that only the lost attempt has stored in the request's user",
    outcome: { commits: { owner: 'paid' } },
    async run({ db, transaction, reserve }) {
      const user = await db.load()
      const pay = once(async () => {
        user.owner = await outside(() => Promise.resolve('paid'))
      })
      return await transaction(async () => {
        await pay()
        await reserve()
        await db.save(user)
      })
    },
  },
  {
    title: "a retry that debits the request's user again is refused although the lost attempt has not saved it",
    outcome: refusedForEntity,
    run: debitAndSaveLater,
  },
  {
    title: "a retry that debits the request's user again is refused, also if it is not serializable",
    options: {},
    outcome: refusedForEntity,
    run: debitAndSaveLater,
  },
]

export const sequelizePrograms: readonly Program<Orm>[] = [
  {
    title: "a retry that gives the request's user another amount is refused, even if it has computed it anew",
    winner: ["update account set cents = 2 where id = 'ben'"],
    outcome: refusedForEntity,
    run: withUser(async (user, { db, reserve }) => {
      user.cents = firstOf(await db.find(['ben'])).cents
      await reserve()
      await db.save(user)
    }),
  },
]

export const mikroOrmPrograms: readonly Program<Orm>[] = [
  {
    title: "a retry that gets the request's user from the identity map, and debits it again, is refused",
    outcome: refusedForEntity,
    run: withUser(async (_user, { db, reserve }) => {
      const same = await db.load()
      same.cents -= 30
      await reserve()
      await db.save(same)
    }),
  },
]
