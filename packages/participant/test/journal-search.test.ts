import type { Digest, Token, TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import type { Row } from '../src/core/row.ts'
import type { InstanceContext } from '../src/instance/instance-context.ts'
import { JournalSearch } from '../src/instance/journal-search.ts'

const branch = { digest: 'a'.repeat(26) as Digest, token: 'a'.repeat(20) as Token }

/**
 * Searches one id for each row, all at once. Returns the positions of the reported ones, and the number of logged
 * errors.
 */
async function searchAll(rows: readonly (Row | Error)[]): Promise<{ reported: number[]; errors: number }> {
  const ids = rows.map((_, n) => `main_rmll4vthxlgny_aaaaaab_shop${n}_oaeaqcaibaeaqcaibaeaq` as TransactionId)
  const result = { reported: [] as number[], errors: 0 }
  const look = async (id: TransactionId): Promise<Row> => {
    const row = rows[ids.indexOf(id)] ?? expect.unreachable()
    if (row instanceof Error) throw row
    return row
  }
  const search = new JournalSearch({
    resource: { look },
    publisher: { commitFound: (_: unknown, id: TransactionId) => result.reported.push(ids.indexOf(id)) },
    emit: () => {
      result.errors += 1
    },
    isDraining: () => false,
  } as unknown as InstanceContext)
  for (const id of ids) search.search(id)
  await new Promise((resolve) => setImmediate(resolve))
  return result
}

test('R9: an instance reports no row but that of a one-phase commit', async () => {
  const result = await searchAll([
    { state: 'nothing' },
    { state: 'underway' },
    { state: 'aborted' },
    { state: 'prepared', history: 'same', ...branch },
    { state: 'committed', mode: 'logged', ...branch },
    new Error('The database is down.'),
    { state: 'committed', mode: 'lone', ...branch },
  ])
  expect(result).toEqual({ reported: [6], errors: 1 })
})
