// Programs whose retries leave out statements or calls, for every driver.
import { randomUUID } from 'node:crypto'
import { outside, refuse } from 'verdict'
import { expect } from 'vitest'
import { type Driver, firstOf } from './drivers.ts'
import { createLoader, refusedForCache, withdraw } from './loader-programs.ts'
import { type Account, once, type Program, type Tools, take30 } from './program.ts'

const takeAll = "update account set cents = 0 where id = 'anna'"
const changeSetting = 'update setting set n = 2'

type Seats = readonly { readonly id: number }[]

async function readAnna(db: Driver): Promise<Account & { readonly owner: string }> {
  return firstOf(await db.query<Account & { owner: string }>('select * from account where id = $1', 'anna'))
}

async function readSetting(db: Driver): Promise<number> {
  return firstOf(await db.query<{ n: number }>('select n from setting')).n
}

export function addEntry(db: Driver, id: number): Promise<unknown> {
  return db.query('insert into entry values ($1)', id)
}

/** Debits Anna's account after a check of its owner, which no winner changes. */
function debitAsOwner(
  { db, transaction }: Tools<Driver>,
  read: () => Promise<{ readonly owner: string }>,
  lose: () => Promise<unknown>,
): Promise<unknown> {
  return transaction(async () => {
    if ((await read()).owner !== 'Anna') throw refuse('other-owner')
    await lose()
    await db.query(take30)
  })
}

const repetitions: readonly Program<Driver>[] = [
  {
    title: 'a retry that sends its parallel reads in another order commits',
    winner: [take30],
    outcome: { commits: { cents: 40 } },
    run(tools) {
      const readOthers = (): Promise<unknown> => Promise.all([readSetting(tools.db), tools.callStock('GET', '/seats')])
      let attempts = 0
      return withdraw(tools, async () => {
        if (++attempts === 1) return (await Promise.all([readAnna(tools.db), readOthers()]))[0]
        return (await Promise.all([readOthers(), readAnna(tools.db)]))[1]
      })
    },
  },
  {
    title: 'a retry with other random ids and times in its parameters commits',
    outcome: { commits: { notes: [expect.any(String)] } },
    run: ({ db, transaction, callStock, reserve }) =>
      transaction(async () => {
        const id = randomUUID()
        await db.addNote(id)
        await db.query('select * from note where words in ($1, $2)', id, new Date().toISOString())
        await callStock('GET', `/seats?at=${Date.now()}`)
        await reserve()
      }),
  },
  {
    title: 'a retry with other random values in the text of its statements commits',
    outcome: { commits: { notes: [expect.any(String)] } },
    run: ({ db, transaction, reserve }) =>
      transaction(async () => {
        const id = randomUUID()
        await db.query(`insert into note (words) values ('${id}')`)
        await db.query(`select * from note where words = '${id}'`)
        await reserve()
      }),
  },
  {
    title: 'a retry that writes the number of its attempt commits',
    outcome: { commits: { entries: [2] } },
    run({ db, transaction, reserve }) {
      let attempts = 0
      return transaction(async () => {
        await addEntry(db, ++attempts)
        await reserve()
      })
    },
  },
]

const otherPaths: readonly Program<Driver>[] = [
  {
    title: 'a retry that leaves out a write because a read in outside has another result commits',
    winner: [changeSetting],
    outcome: { commits: { cents: 70, entries: [] } },
    run: ({ db, transaction, reserve }) =>
      transaction(async () => {
        if ((await outside(() => readSetting(db))) === 1) await addEntry(db, 1)
        await db.query(take30)
        await reserve()
      }),
  },
  {
    title: 'a retry that leaves out a write because a query without a table has another result commits',
    outcome: { commits: { cents: 70, entries: [] } },
    run({ db, transaction, reserve }) {
      let first: number | undefined
      return transaction(async () => {
        const number = await db.nextNumber()
        first ??= number
        if (number === first) await addEntry(db, 1)
        await db.query(take30)
        await reserve()
      })
    },
  },
  {
    title: 'a retry that finds the order paid, and so leaves out the payment, commits',
    winner: [take30, 'insert into entry values (1)'],
    outcome: { commits: { cents: 70, entries: [1] } },
    run: ({ db, transaction, letWinnerCommit }) =>
      transaction(async () => {
        if ((await db.query('select * from entry where id = 1')).length > 0) return
        const { cents } = await readAnna(db)
        await letWinnerCommit()
        await db.setCents(cents - 30)
        await addEntry(db, 1)
      }),
  },
  {
    title: 'a retry that leaves out a read because a setting has changed, and ends in the same write, commits',
    winner: [changeSetting, "update account set cents = 500 where id = 'ben'", take30],
    outcome: { commits: { cents: 40 } },
    run: ({ db, transaction, letWinnerCommit }) =>
      transaction(async () => {
        if ((await readSetting(db)) === 1) await db.find(['ben'])
        await letWinnerCommit()
        await db.query(take30)
      }),
  },
  {
    title: 'a retry that returns early because its guarded update changes no row commits',
    winner: ['update setting set n = 0'],
    blocksWinner: true,
    outcome: { commits: { cents: 100 } },
    run: ({ db, transaction, reserve }) =>
      transaction(async () => {
        if ((await db.change('update setting set n = n - 1 where n > 0')) === 0) return
        await readAnna(db)
        await db.query(take30)
        await reserve()
      }),
  },
]

/** Verdict cannot tell these from the stale caches, unless they are filled in `outside`. */
const harmlessCaches: readonly Program<Driver>[] = [
  {
    title: 'a retry that remembers a payment, and so leaves out the read before it, is refused',
    outcome: refusedForCache,
    run({ db, transaction, reserve }) {
      const pay = once(async () => {
        await readSetting(db)
        return await outside(() => Promise.resolve('payment'))
      })
      return transaction(async () => {
        await pay()
        await db.query(take30)
        await reserve()
      })
    },
  },
  {
    title: 'a retry that remembers a number of a sequence, and the time, commits',
    outcome: { commits: { entries: [expect.any(Number)] } },
    run({ db, transaction, reserve }) {
      const readTime = once(() => db.query('select now()'))
      const readNumber = once(() => db.nextNumber())
      return transaction(async () => {
        await readTime()
        await addEntry(db, await readNumber())
        await reserve()
      })
    },
  },
  {
    title: 'a retry that remembers a GET is refused, even if its response has not changed',
    outcome: refusedForCache,
    run({ db, transaction, callStock, reserve }) {
      const readSeats = once(() => callStock('GET', '/seats'))
      return transaction(async () => {
        await readSeats()
        await db.query(take30)
        await reserve()
      })
    },
  },
  {
    title: 'a retry that has cached a row which only its own write changes is refused',
    outcome: refusedForCache,
    run(tools) {
      const readCached = once(() => readAnna(tools.db))
      return debitAsOwner(tools, readCached, tools.reserve)
    },
  },
  {
    title: 'a retry that has cached a changed row is refused, even if it uses only a column that has not changed',
    winner: [takeAll],
    outcome: refusedForCache,
    run(tools) {
      const readCached = once(() => readAnna(tools.db))
      return debitAsOwner(tools, readCached, tools.letWinnerCommit)
    },
  },
  {
    title: 'a retry that has cached a changed row in outside commits',
    winner: [takeAll],
    outcome: { commits: { cents: -30 } },
    run(tools) {
      const readCached = once(() => outside(() => readAnna(tools.db)))
      return debitAsOwner(tools, readCached, tools.reserve)
    },
  },
  {
    title: 'a retry that has cached a changed row is refused, also if the transaction is not serializable',
    winner: [takeAll],
    options: {},
    outcome: refusedForCache,
    run(tools) {
      const readCached = once(() => readAnna(tools.db))
      return debitAsOwner(tools, readCached, tools.reserve)
    },
  },
]

const staleCaches: readonly Program<Driver>[] = [
  {
    title: 'a retry with a stale balance is refused after a fresh read that has not changed',
    winner: [take30],
    outcome: refusedForCache,
    run(tools) {
      const loader = createLoader(tools.db)
      return withdraw(tools, () => readSetting(tools.db).then(() => loader.load('anna')))
    },
  },
  {
    title: 'a retry with a stale balance is refused although a parallel read has changed too',
    winner: [take30, changeSetting],
    outcome: refusedForCache,
    run(tools) {
      const readCached = once(() => readAnna(tools.db))
      const readBoth = async (): Promise<Account> => (await Promise.all([readSetting(tools.db), readCached()]))[1]
      return withdraw(tools, () => tools.db.inBranch?.(readBoth) ?? readBoth())
    },
  },
  {
    title: 'a retry with a stale balance is refused after an insert that returns another id',
    winner: [take30],
    outcome: refusedForCache,
    run(tools) {
      const loader = createLoader(tools.db)
      return withdraw(tools, () => tools.db.addNote('order').then(() => loader.load('anna')))
    },
  },
  {
    title: 'a retry with a stale balance is refused after three lost attempts',
    winner: [take30],
    conflicts: 3,
    outcome: refusedForCache,
    run(tools) {
      const loader = createLoader(tools.db)
      return withdraw({ ...tools, letWinnerCommit: tools.reserve }, () => loader.load('anna'))
    },
  },
  {
    title: 'a retry with a stale balance from a locking read is refused, also with an idempotency key',
    winner: [take30],
    blocksWinner: true,
    options: { isolationLevel: 'serializable', idempotencyKey: 'withdrawal' },
    outcome: refusedForCache,
    run(tools) {
      const lockAnna = once(() => tools.db.query<Account>("select * from account where id = 'anna' for update"))
      return withdraw({ ...tools, letWinnerCommit: tools.reserve }, () => lockAnna().then(firstOf))
    },
  },
  {
    title: 'a retry that checks a stale balance, and writes only in another service, is refused',
    winner: [takeAll],
    outcome: refusedForCache,
    run({ db, transaction, reserve }) {
      const loader = createLoader(db)
      return transaction(async () => {
        if ((await loader.load('anna')).cents < 30) throw refuse('insufficient-funds')
        await reserve()
      })
    },
  },
  {
    title: 'a retry that checks a stale balance before an atomic debit is refused',
    winner: [takeAll],
    outcome: refusedForCache,
    run({ db, transaction, letWinnerCommit }) {
      const loader = createLoader(db)
      return transaction(async () => {
        if ((await loader.load('anna')).cents < 30) throw refuse('insufficient-funds')
        await letWinnerCommit()
        await db.query(take30)
      })
    },
  },
  {
    title: 'a retry that throws because a stale balance does not fit a fresh one ends with the conflict, not its error',
    winner: [take30, "update account set cents = cents + 30 where id = 'ben'"],
    outcome: refusedForCache,
    run({ db, transaction, reserve }) {
      const loader = createLoader(db)
      return transaction(async () => {
        const ben = await loader.load('ben')
        await reserve()
        if (ben.cents + (await readAnna(db)).cents < 150) throw refuse('insufficient-funds')
      })
    },
  },
  {
    title: 'a retry that would sell a seat twice, because it remembers a GET, is refused',
    winnerInStock: 'update seat set is_sold = true where id = 1',
    outcome: refusedForCache,
    run({ db, transaction, callStock, letWinnerCommit }) {
      const readSeats = once(() => callStock<Seats>('GET', '/seats'))
      return transaction(async () => {
        const { id } = firstOf(await readSeats())
        await letWinnerCommit()
        await callStock('POST', `/seats/${id}`)
        await addEntry(db, id)
      })
    },
  },
  {
    title: 'a third attempt that remembers a changed GET is refused, although the first has written in that service',
    winnerInStock: 'update seat set is_sold = true where id = 1',
    blocksWinner: true,
    conflicts: 2,
    outcome: refusedForCache,
    run({ transaction, callStock, reserve }) {
      const readSeats = once(() => callStock<Seats>('GET', '/seats'))
      return transaction(async () => {
        await callStock('POST', `/seats/${firstOf(await readSeats()).id}`)
        await reserve()
      })
    },
  },
]

const skippedWrites: readonly Program<Driver>[] = [
  {
    title: 'a retry that leaves out an optional write is refused',
    outcome: { refusedWith: /not sent «update setting/ },
    run({ db, transaction, reserve }) {
      let attempts = 0
      return transaction(async () => {
        if (++attempts === 1) await db.query(changeSetting)
        await db.query(take30)
        await reserve()
      })
    },
  },
  {
    title: 'a retry that remembers the id of a row which was rolled back is refused',
    outcome: refusedForCache,
    run({ db, transaction, reserve }) {
      const findOrAddTag = once(async () => {
        const [tag] = await db.query<{ id: number }>("select id from note where words = 'tag'")
        return tag?.id ?? (await db.addNote('tag'))
      })
      return transaction(async () => {
        await addEntry(db, await findOrAddTag())
        await reserve()
      })
    },
  },
  {
    title: 'a retry whose iterator the lost attempt has used up is refused',
    outcome: { refusedWith: /not sent «insert into entry.* iterator inside the callback/ },
    run({ db, transaction, reserve }) {
      const ids = [1, 2, 3].values()
      return transaction(async () => {
        await db.query('delete from entry')
        for (const id of ids) await addEntry(db, id)
        await reserve()
      })
    },
  },
]

export const sqlPrograms: readonly Program<Driver>[] = [
  ...repetitions,
  ...otherPaths,
  ...harmlessCaches,
  ...staleCaches,
  ...skippedWrites,
]
