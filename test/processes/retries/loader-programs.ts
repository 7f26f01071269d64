// Programs with a DataLoader, for every library.
import DataLoader from 'dataloader'
import { firstOf } from './drivers.ts'
import type { Prisma } from './libraries.ts'
import { type Account, type Library, type Outcome, once, type Program, type Tools, take30 } from './program.ts'

export const refusedForCache: Outcome = { refusedWith: /cache.* inside the callback/ }

export function createLoader(db: Library): DataLoader<string, Account> {
  return new DataLoader(async (ids) => {
    const accounts = await db.find([...ids])
    return ids.map((id) => firstOf(accounts.filter((account) => account.id === id)))
  })
}

/** Takes 30 cents from the account that `read` returns. Its update loses against a winner that has written the row. */
export function withdraw(
  { db, transaction, letWinnerCommit }: Tools<Library>,
  read: () => Promise<Account>,
): Promise<unknown> {
  return transaction(async () => {
    const { cents } = await read()
    await letWinnerCommit()
    await db.setCents(cents - 30)
  })
}

function withdrawInInnerTransaction(
  { db, transaction, letWinnerCommit }: Tools<Library>,
  loader: () => DataLoader<string, Account>,
): Promise<unknown> {
  return transaction(async () => {
    await loader().load('ben')
    const { cents } = firstOf(await db.find(['anna']))
    await letWinnerCommit()
    await db.setCentsInTransaction(cents - 30)
  })
}

export const loaderPrograms: readonly Program[] = [
  {
    title: 'a retry with a loader for each attempt commits, although only the first attempt has set-up queries',
    winner: [take30],
    outcome: { commits: { cents: 40 } },
    run: (tools) => withdraw(tools, () => createLoader(tools.db).load('anna')),
  },
  {
    title: "a retry that takes a changed balance from the request's loader is refused",
    winner: [take30],
    outcome: refusedForCache,
    run(tools) {
      const loader = createLoader(tools.db)
      return withdraw(tools, () => loader.load('anna'))
    },
  },
  {
    title: 'a retry that writes in an inner transaction commits',
    winner: [take30],
    outcome: { commits: { cents: 40 } },
    run: (tools) => withdrawInInnerTransaction(tools, () => createLoader(tools.db)),
  },
  {
    title: "a retry that takes a row from the request's loader is refused, even if the row has not changed",
    winner: [take30],
    outcome: refusedForCache,
    run(tools) {
      const loader = createLoader(tools.db)
      return withdrawInInnerTransaction(tools, () => loader)
    },
  },
]

async function findUnique({ database }: Prisma, id: string): Promise<Account | null> {
  return await database.account.findUnique({ where: { id } })
}

/** Prisma has a loader of its own, which joins the calls of `findUnique` from one tick into one statement. */
export const batchPrograms: readonly Program<Prisma>[] = [
  {
    title: 'a retry with the same batch of reads commits',
    winner: [take30],
    outcome: { commits: { cents: 40 } },
    run: (tools) =>
      withdraw(tools, async () => firstOf(await Promise.all(['anna', 'ben'].map((id) => findUnique(tools.db, id))))),
  },
  {
    title: 'a retry is refused if a cache has taken a row out of its batch',
    winner: [take30],
    outcome: refusedForCache,
    run(tools) {
      const findBen = once(() => findUnique(tools.db, 'ben'))
      return withdraw(tools, async () => firstOf(await Promise.all([findUnique(tools.db, 'anna'), findBen()])))
    },
  },
]
