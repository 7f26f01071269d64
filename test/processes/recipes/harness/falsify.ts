// Shows that the check of a recipe can fail, by running it again on falsified observations of a round that has passed.
import { expect, vi } from 'vitest'
import type { Row } from '../../../../infra/servers/fixture.ts'
import type { FaultKind } from './faults.ts'
import type { Reply, System } from './system.ts'

/** The parts of a round's result that are falsified. */
interface Observed {
  readonly system: System
  readonly fault: FaultKind
  readonly replies: readonly (Reply & { readonly customer: number })[]
}

interface Checked<Result> {
  readonly check: (result: Result) => Promise<void>
  readonly isRepeated?: boolean
}

/** Changes the rows that a query of the check returns. */
type RowChange = (rows: Row[], database: string) => Row[]

interface Falsification<Result> {
  readonly title: string
  readonly result: Result
  readonly change: RowChange
}

const aborted = { status: 503, body: { code: 'transaction-aborted' } }

/**
 * Returns the titles of the falsifications that the check accepts.
 * @param result a round without a fault, whose check has passed
 */
export async function findAcceptedFalsifications<Result extends Observed>(
  recipe: Checked<Result>,
  result: Result,
): Promise<string[]> {
  // This run must pass, because otherwise the failures below would prove nothing.
  const databases = new Set<string>()
  await checkWith(recipe, result, (rows, database) => {
    if (rows.length > 0) databases.add(database)
    return rows
  })
  const falsifications: Falsification<Result>[] = [{ title: 'a commit that left nothing', result, change: () => [] }]
  for (const name of databases)
    falsifications.push(
      { title: `half a commit, without the rows of ${name}`, result, change: only(name, () => []) },
      { title: `writes that took effect twice in ${name}`, result, change: only(name, (rows) => [...rows, ...rows]) },
    )
  // A customer who repeats a failed request has rows in spite of an abort.
  if (!recipe.isRepeated) {
    const replies = result.replies.map(({ customer }) => ({ ...aborted, customer }))
    const title = 'a trace after an abort'
    falsifications.push({ title, result: { ...result, fault: 'abort', replies }, change: (rows) => rows })
  }
  const accepted: string[] = []
  for (const { title, result, change } of falsifications)
    await checkWith(recipe, result, change).then(
      () => accepted.push(title),
      () => undefined,
    )
  return accepted
}

function only(name: string, change: (rows: Row[]) => Row[]): RowChange {
  return (rows, database) => (database === name ? change(rows) : rows)
}

/** The round has ended, so `expect.poll` reads only once. Otherwise each failure would take its whole timeout. */
async function checkWith<Result extends Observed>(
  { check }: Checked<Result>,
  result: Result,
  change: RowChange,
): Promise<void> {
  using spies = new DisposableStack()
  const readOnce = (read: () => unknown): unknown => expect(Promise.resolve().then(read)).resolves
  spies.use(vi.spyOn(expect, 'poll').mockImplementation(readOnce as typeof expect.poll))
  for (const [name, database] of result.system.databases) {
    const query = database.query.bind(database)
    spies.use(vi.spyOn(database, 'query').mockImplementation(async (text) => change(await query(text), name)))
  }
  await check(result)
}
