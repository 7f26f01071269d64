// Reads that `rehearse` itself sends through the wrappers of a pool, outside of any transaction.
import { randomUUID } from 'node:crypto'
import { inspect } from 'node:util'
import { processClock, sleep, withTimeLimit } from '@verdict/runtime/internal'
import { interceptCheckouts, send } from './pool-methods.ts'

/** A read of a transaction that can be repeated without any effect. */
export interface Read {
  readonly method: string
  readonly call: readonly unknown[]
  readonly text: string
  readonly rows: string
}

/** Any other name before a parenthesis may be a function that writes or locks. */
const harmlessCalls =
  /(?<![\w.$])(select|from|join|on|using|where|and|or|not|in|any|exists|count|sum|min|max|avg|coalesce|lower)\s*\(/gi

/** A wrapper that has not answered a probe in this time is not examined further. */
const probeMs = 5_000

/** The highest concurrency limit that is measured. */
const maxLimit = 32

/** How long a wrapper may take to pass on the statements for which it has room. */
const passingMs = 50

/** Describes a call and its answer, unless the statement may do more than read. */
export function readOf(method: string, call: readonly unknown[], answer: unknown): Read | undefined {
  const [statement] = call
  const text: unknown = typeof statement === 'string' ? statement : (Object(statement).text ?? Object(statement).sql)
  if (typeof text !== 'string' || !/^\s*select\b/i.test(text)) return undefined
  if (/[\w"`/]\s*\(|\b(for|into|lock)\b|;\s*\S|:=/i.test(text.replace(harmlessCalls, ','))) return undefined
  const rows = rowsOf(answer)
  return rows === undefined ? undefined : { method, call, text, rows }
}

/** Whether the pool still answers a read with the rows that a transaction saw, although the database has others. */
export async function isStillServed(pool: object, { method, call, text, rows }: Read): Promise<boolean> {
  const [original] = call
  const read = async (statement: unknown): Promise<string | undefined> =>
    rowsOf(await inTime(send(pool, method, call.with(0, statement))))
  const readUncached = (): Promise<string | undefined> => {
    const unique = uncached(text)
    if (typeof original === 'string') return read(unique)
    const { values }: { readonly values?: unknown } = Object(original) // it may be a getter
    return read({ ...Object(original), values, name: undefined, text: unique, sql: unique })
  }
  const stored = await readUncached()
  if (stored === undefined || stored === rows) return false
  // The last read rules out rows that change by themselves, such as the time.
  return (await read(original)) === rows && (await readUncached()) === stored
}

/** Returns how many statements the wrappers let run at once, or 0 if no limit shows. */
export async function measureLimit(pool: object, method: string): Promise<number> {
  const held: (() => unknown)[] = []
  const holding = interceptCheckouts(pool, (call, proceed) =>
    typeof call.at(-1) === 'function' ? void held.push(proceed) : proceed(),
  )
  const answers = Array.from({ length: maxLimit + 1 }, () => send(pool, method, [uncached('select 1')]))
  await sleep(processClock, passingMs)
  holding?.[Symbol.dispose]()
  for (const proceed of held) proceed()
  await inTime(Promise.all(answers))
  return held.length > maxLimit ? 0 : held.length
}

function uncached(text: string): string {
  return `${text.replace(/;\s*$/, '')}\n/* rehearse ${randomUUID()} */`
}

/** The rows of an answer of `pg` or `mysql2` as a text, whatever their order. */
function rowsOf(answer: unknown): string | undefined {
  const rows: unknown = Array.isArray(answer) ? answer[0] : Object(answer).rows
  if (!Array.isArray(rows)) return undefined
  return rows
    .map((row) => inspect(row, { depth: null }))
    .toSorted()
    .join('\n')
}

function inTime(answer: Promise<unknown>): Promise<unknown> {
  return withTimeLimit(processClock, probeMs, () => answer)
}
