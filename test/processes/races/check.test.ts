// Gives the oracle invented results, with and without the log lines that excuse a race.
import { describe, expect, test } from 'vitest'
import { checkRace, failuresOf } from './check.ts'
import { type Guard, type Program, plainProgram, type Race, valueToWrite } from './programs.ts'
import type { Row } from './serial-orders.ts'
import type { Outcome } from './service.ts'

/** Takes the guard in `postgres-a`, and then reads and writes in `mysql`. */
function program(id: number, guard: Guard): Program {
  const call = { service: 'mysql', via: 'route', steps: ['sum-entries', 'add-entry', 'write-cell'] } as const
  return plainProgram(id, 'postgres-a', ['unrelated-update', guard, 'add-entry', call])
}

function raceWith(guard: Guard): Race {
  const job = { service: 'mariadb', reads: 'mysql' } as const
  const programs = [program(1, guard), { ...program(2, guard), job }, { ...program(3, guard), throws: true }]
  return { programs, delaysMs: {} }
}

const amountOf = (program: number, ...reads: number[]): number => valueToWrite({ program, reads, mayWrite: true })

const counterOf = (program: number): Row => ({ service: 'postgres-a', table: 'counter', program, amount: 1 })

function rowsOf(program: number, read: number): Row[] {
  return [
    counterOf(program),
    { service: 'postgres-a', table: 'entry', program, amount: amountOf(program) },
    { service: 'mysql', table: 'entry', program, amount: amountOf(program, read) },
  ]
}

interface Run {
  readonly outcomes: Readonly<Record<number, Outcome>>
  readonly rows: readonly Row[]
}

/** Program 2 runs after program 1, and reads `read`. */
function runWith(read: number, reported = amountOf(2, read)): Run {
  return {
    outcomes: {
      1: { kind: 'committed', id: 'first', reads: [0] },
      2: { kind: 'committed', id: 'second', reads: [read] },
      3: { kind: 'threw' },
    },
    rows: [
      ...rowsOf(1, 0),
      ...rowsOf(2, read),
      { service: 'postgres-a', table: 'guard', program: 0, amount: 2 },
      { service: 'mysql', table: 'cell', program: 2, amount: amountOf(2, read) },
      { service: 'mariadb', table: 'report', program: 2, amount: reported },
    ],
  }
}

const stopped = (id: string, waiter = 'transaction'): string =>
  `mysql: the wait of a ${waiter} for earlier commits failed in ${id}: Error: …`

function kindOf({ outcomes, rows }: Run, log: readonly string[], guard: Guard = 'update'): string {
  const byProgram = new Map(Object.entries(outcomes).map(([id, outcome]) => [Number(id), outcome]))
  return checkRace(1, raceWith(guard), { outcomes: byProgram, rows, log }).kind
}

const serial = runWith(amountOf(1, 0))

test('a serial result passes', () => {
  expect(kindOf(serial, [])).toBe('serial')
})

test('an old value is excused only in the program that has stopped waiting', () => {
  for (const [run, waiter] of [
    [runWith(0), 'transaction'],
    [runWith(amountOf(1, 0), 0), 'deferred call'],
  ] as const) {
    expect(kindOf(run, [stopped('second', waiter)])).toBe('excused')
    expect(kindOf(run, [stopped('another', waiter)])).toBe('wrong')
    expect(kindOf(run, [])).toBe('wrong')
  }
  expect(kindOf(runWith(0, 0), [stopped('first')])).toBe('wrong')
})

describe.for([
  ['without an excuse', serial, []],
  ['if a transaction has stopped waiting', runWith(0), [stopped('second')]],
  ['if a deferred call has stopped waiting', serial, [stopped('second', 'deferred call')]],
  ['if all have stopped waiting', runWith(0), [stopped('first'), stopped('second')]],
] as const)('%s', ([, run, log]) => {
  const { outcomes, rows } = run
  const kindWith = (changes: Partial<Run>): string => kindOf({ ...run, ...changes }, log)

  test('half a commit is wrong, whichever row is missing', () => {
    for (const index of rows.keys()) expect(kindWith({ rows: rows.toSpliced(index, 1) })).toBe('wrong')
  })

  test('a write that took effect twice is wrong', () => {
    for (const row of rows) expect(kindWith({ rows: [...rows, row] })).toBe('wrong')
    for (const table of ['counter', 'guard']) {
      const twice = rows.map((row) => (row.table === table ? { ...row, amount: row.amount + 1 } : row))
      expect(kindWith({ rows: twice })).toBe('wrong')
    }
  })

  test('a trace after an abort is wrong', () => {
    for (const row of rowsOf(3, 0)) expect(kindWith({ rows: [...rows, row] })).toBe('wrong')
    expect(kindWith({ outcomes: { ...outcomes, 1: { kind: 'threw' } } })).toBe('wrong')
  })

  test('a commit that left nothing is wrong', () => {
    expect(kindWith({ rows: rows.filter(({ program }) => program !== 2) })).toBe('wrong')
    expect(kindWith({ rows: [] })).toBe('wrong')
    expect(kindWith({ outcomes: { ...outcomes, 3: { kind: 'committed', id: 'third', reads: [0] } } })).toBe('wrong')
  })

  test.for([1, 2, 3])('a hang or an unexpected error of program %i fails', (id) => {
    const { [id]: _outcome, ...others } = outcomes
    expect(kindWith({ outcomes: others })).toBe('failed')
    expect(kindWith({ outcomes: { ...others, [id]: { kind: 'failed', message: 'TypeError' } } })).toBe('failed')
  })
})

test('nothing excuses two programs that have both inserted the same key', () => {
  const log = [stopped('first'), stopped('second')]
  const { outcomes, rows } = runWith(0)
  const claim: Row = { service: 'postgres-a', table: 'claim', program: 0, amount: 1 }
  const ofBoth = [claim, ...rows.filter(({ table }) => table !== 'guard')]
  const ofSecond = [counterOf(1), ...ofBoth.filter(({ program }) => program !== 1)]
  expect(kindOf({ outcomes, rows: ofSecond }, log, 'caught-duplicate')).toBe('excused')
  expect(kindOf({ outcomes, rows: ofBoth }, log, 'caught-duplicate')).toBe('wrong')
})

test('a run fails for every wrong or failed race, and if more than a fifth of its races are excused', () => {
  const failures = (...kinds: ReturnType<typeof checkRace>['kind'][]): string[] =>
    failuresOf([...kinds, ...Array.from({ length: 8 }, () => 'serial' as const)].map((kind) => ({ kind, text: kind })))
  expect(failures('wrong', 'failed', 'excused')).toEqual(['wrong', 'failed'])
  expect(failures('excused', 'excused')).toEqual([])
  expect(failures('excused', 'excused', 'excused')).toHaveLength(3)
})
