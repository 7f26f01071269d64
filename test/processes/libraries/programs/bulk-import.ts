// Imports long statements in one transaction, and prints by how many megabytes the heap has grown before the commit.
import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { startService } from 'verdict'
import { startInProcess } from 'verdict/testing'

const [url = ''] = process.argv.slice(2)
const database = url.startsWith('mysql') ? createPool(url) : new pg.Pool({ connectionString: url })
const query = (text: string): Promise<unknown> => (database as pg.Pool).query(text)
await query('create table imported_lines (n int, length_of_the_line int)')
await startInProcess({ participants: {} })
const verdict = await startService({ name: 'stock', database, signals: [] })

async function usedMb(): Promise<number> {
  globalThis.gc?.()
  await new Promise(setImmediate) // buffers are released after the collection
  globalThis.gc?.()
  const { heapUsed, external } = process.memoryUsage()
  return (heapUsed + external) / 2 ** 20
}

// Each form has a part that Verdict remembers: its beginning, or the name of a function or a setting.
const forms = [
  (n: number, text: string) => `insert into imported_lines values (${n}, character_length('${text}'))`,
  (n: number, text: string) =>
    `select ${n} as number_${n}_of_the_line, character_length('${text}') /* name_${n}_in_a_comment() */`,
]
const { value } = await verdict.transaction(
  async () => {
    await query('select 1')
    const before = await usedMb()
    for (let n = 0; n < 30; n += 1) for (const form of forms) await query(form(n, `${n} `.repeat(300_000)))
    return (await usedMb()) - before
  },
  { budgetMs: 120_000 },
)
process.stdout.write(`${Math.round(value)}`, () => process.exit())
