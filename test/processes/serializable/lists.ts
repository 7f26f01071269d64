import type { Database } from '../races/database.ts'

/** The statements around a step that runs in an inner transaction, as libraries send them. */
export const innerTransactions = {
  commit: { before: ['begin'], after: ['commit'], keepsWrites: true },
  rollback: { before: ['begin'], after: ['rollback'], keepsWrites: false },
  release: { before: ['begin', 'savepoint part'], after: ['release savepoint part', 'commit'], keepsWrites: true },
  'rollback to': {
    before: ['begin', 'savepoint part'],
    after: ['rollback to savepoint part', 'commit'],
    keepsWrites: false,
  },
} as const

export type Inner = keyof typeof innerTransactions

/** Reads a list, and then appends `item` if there is one. */
export interface Request {
  readonly id: number
  readonly item?: number
  /** How the inner transaction ends, if the step runs in one. What it has read counts even after a rollback. */
  readonly inner?: Inner
  /** Whether the inner transaction is repeated once after any error, as by an application's own loop. */
  readonly repeats?: boolean
}

export const listCount = 400

export const schema: readonly string[] = [
  'create table list (id int primary key, items text)',
  `insert into list values ${Array.from({ length: listCount }, (_, id) => `(${id}, '')`).join()}`,
]

/** Returns the list as it was before the step. No statement takes a lock that the database would not take by itself. */
export async function runStep(query: Database['query'], { id, item }: Request): Promise<string> {
  if (item !== undefined) await query(`update list set items = concat(items, ' ${item}') where id = ${id}`)
  const list = String((await query(`select items from list where id = ${id}`))[0]?.['items'])
  return item === undefined ? list : list.slice(0, list.lastIndexOf(' '))
}

/** Runs a step on the pool, or in its inner transaction. */
export async function runRequest(database: Database, request: Request): Promise<string> {
  if (request.inner === undefined) return await runStep(database.query, request)
  const { before, after } = innerTransactions[request.inner]
  using connection = await database.checkOut()
  const run = async (): Promise<string> => {
    try {
      for (const text of before) await connection.query(text)
      const list = await runStep(connection.query, request)
      for (const text of after) await connection.query(text)
      return list
    } catch (error) {
      await connection.query('rollback')
      throw error
    }
  }
  return await (request.repeats ? run().catch(run) : run())
}

/** Reads a list for a cache. The statement differs from that of a step, so no step of a retry can stand in for it. */
export async function loadList({ query }: Database, id: number): Promise<string> {
  return String((await query(`select id, items from list where id in (${id})`))[0]?.['items'])
}

export function parseList(list: string): number[] {
  return list.split(' ').filter(Boolean).map(Number)
}
