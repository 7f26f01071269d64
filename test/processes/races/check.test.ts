// Gives the oracle invented results.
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

function kindOf({ outcomes, rows }: Run, log: readonly string[], guard: Guard = 'update'): string {
  const byProgram = new Map(Object.entries(outcomes).map(([id, outcome]) => [Number(id), outcome]))
  return checkRace(1, raceWith(guard), { outcomes: byProgram, rows, log }).kind
}

const serial = runWith(amountOf(1, 0))

test('a serial result passes', () => {
  expect(kindOf(serial, [])).toBe('serial')
})

test('an old value is wrong in a transaction and in a deferred call, with or without a warning', () => {
  const warning = 'mysql: the wait of a transaction for earlier commits failed in second: Error: …'
  for (const run of [runWith(0), runWith(amountOf(1, 0), 0)])
    for (const log of [[], [warning]]) expect(kindOf(run, log)).toBe('wrong')
})

describe('in a run with the right reads', () => {
  const { outcomes, rows } = serial
  const kindWith = (changes: Partial<Run>): string => kindOf({ ...serial, ...changes }, [])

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

test('two programs that have both inserted the same key are wrong', () => {
  const { outcomes, rows } = serial
  const claim: Row = { service: 'postgres-a', table: 'claim', program: 0, amount: 1 }
  const ofBoth = [claim, ...rows.filter(({ table }) => table !== 'guard')]
  expect(kindOf({ outcomes, rows: ofBoth }, [], 'caught-duplicate')).toBe('wrong')
})

test('a run fails for every wrong or failed race', () => {
  const findings = (['wrong', 'serial', 'failed'] as const).map((kind) => ({ kind, text: kind }))
  expect(failuresOf(findings)).toEqual(['wrong', 'failed'])
})
