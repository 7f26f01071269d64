// The model: what the programs of a race read and leave behind, if they run one after another.
import { type Action, claimGuards, flatten, type Program, type ServiceName, valueToWrite } from './programs.ts'

/** A row that a program or its deferred call has written. The shared rows `guard` and `claim` have the program 0. */
export interface Row {
  readonly service: ServiceName
  readonly table: 'entry' | 'cell' | 'report' | 'counter' | 'guard' | 'claim'
  readonly program: number
  readonly amount: number
}

export interface Result {
  /** What each committed program has read. */
  readonly reads: ReadonlyMap<number, readonly number[]>
  readonly rows: readonly Row[]
}

/** Equal results have equal lines. */
export function formatResult({ reads, rows }: Result): string[] {
  return [
    ...[...reads].map(([program, values]) => `program ${program} read ${values.join(', ')}`),
    ...rows.map(({ service, table, program, amount }) => `program ${program} wrote ${amount} to ${service}.${table}`),
  ].sort()
}

/** Whether some order of the programs has this result. */
export function matchesSerialOrder(programs: readonly Program[], result: Result): boolean {
  const actual = formatResult(result).join('\n')
  const orders = permutations(programs.filter(({ throws }) => !throws))
  return orders.some((order) => formatResult(runInOrder(order)).join('\n') === actual)
}

function permutations<T>(items: readonly T[]): T[][] {
  if (items.length === 0) return [[]]
  return items.flatMap((item, index) => permutations(items.toSpliced(index, 1)).map((rest) => [item, ...rest]))
}

function runInOrder(programs: readonly Program[]): Result {
  const rows = new Set<Row>()
  const reads = new Map(programs.map((program, index) => [program.id, runProgram(program, rows, index === 0)]))
  return { reads, rows: [...rows] }
}

const incrementsGuard: readonly Action[] = ['update', 'upsert', 'function', 'trigger', 'check-version']

const sum = (rows: readonly Row[]): number => rows.reduce((total, { amount }) => total + amount, 0)

/** Changes `rows`, and returns what the program reads. */
function runProgram({ id: program, owner, steps, job }: Program, rows: Set<Row>, isFirst: boolean): number[] {
  const select = (service: ServiceName, table: Row['table']): Row[] =>
    [...rows].filter((row) => row.service === service && row.table === table)
  const increment = (service: ServiceName, table: Row['table'], program: number): void => {
    const old = select(service, table).filter((row) => row.program === program)
    for (const row of old) rows.delete(row)
    rows.add({ service, table, program, amount: sum(old) + 1 })
  }
  const reads: number[] = []
  const read = (found: readonly Row[]): number => reads.push(sum(found))
  let mayWrite = true
  for (const [service, action] of flatten(owner, steps)) {
    const written = { service, program, amount: valueToWrite({ program, reads, mayWrite }) }
    if (claimGuards.some((guard) => guard === action)) {
      mayWrite = isFirst
      if (mayWrite) increment(service, 'claim', 0)
    } else if (incrementsGuard.includes(action)) increment(service, 'guard', 0)
    else if (action === 'unrelated-update') increment(service, 'counter', program)
    else if (action === 'sum-entries') read(select(service, 'entry'))
    else if (action === 'read-cell') read(select(service, 'cell'))
    else if (action === 'add-entry' && mayWrite) rows.add({ ...written, table: 'entry' })
    else if (action === 'write-cell' && mayWrite) {
      for (const old of select(service, 'cell')) rows.delete(old)
      rows.add({ ...written, table: 'cell' })
    }
  }
  if (job !== undefined) {
    const amount = sum(select(job.reads, 'entry').filter((row) => row.program === program))
    rows.add({ service: job.service, table: 'report', program, amount })
  }
  return reads
}
