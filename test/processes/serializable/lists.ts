import type { Database } from '../races/database.ts'

/** Reads a list, and then appends `item` if there is one. */
export interface Request {
  readonly id: number
  readonly item?: number
  /** How the inner transaction ends, if the step runs in one. What it has read counts even after a rollback. */
  readonly inner?: 'commit' | 'rollback'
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

export function parseList(list: string): number[] {
  return list.split(' ').filter(Boolean).map(Number)
}
