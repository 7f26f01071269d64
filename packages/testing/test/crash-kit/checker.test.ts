import { describe, expect, test } from 'vitest'
import { checkTrials } from '../../src/crash-kit/check-baseline.ts'
import { type Baseline, check } from '../../src/crash-kit/checker.ts'
import { type CrashPoint, pointsOf, trial } from '../../src/crash-kit/crash-point.ts'
import { causes, type Fault, type FaultKind } from '../../src/crash-kit/fault.ts'
import type { CallOutcome, Observation } from '../../src/crash-kit/observation.ts'
import { newRun } from '../../src/crash-kit/operation-run.ts'

const value = (left: number): CallOutcome => ({ kind: 'value', value: { left } })

const baseline: Baseline = {
  subject: { operation: 'debit', session: 'the `sql`' },
  budgetMs: 100,
  before: [100],
  after: [70],
  called: value(70),
  second: [40],
}

const points = pointsOf(['update', 'insert'], [])

function pointOf(title: string): CrashPoint {
  const point = points.find((known) => known.title === title)
  if (point === undefined) throw new Error(`there is no point ${title}`)
  return point
}

const voted = trial
const failing = pointOf('statement 1 fails (update)')
const atOnce = pointOf('two at the same time')

/** An observation of a correct service, with the given changes. */
function seen(overrides: Partial<Observation>): Observation {
  const right = {
    before: [100],
    runs: [],
    isReached: true,
    early: [[100]],
    outcome: 'committed',
    state: [70],
    called: value(70),
  } as const
  return { ...right, again: undefined, isLocked: false, ...overrides }
}

interface Case {
  readonly title: string
  readonly point: CrashPoint
  readonly overrides: Partial<Observation>
  readonly kind: FaultKind | undefined
}

const cases: readonly Case[] = [
  { title: 'committed, with the effect once', point: voted, overrides: {}, kind: undefined },
  { title: 'committed, with the effect twice', point: voted, overrides: { state: [40] }, kind: 'outside' },
  { title: 'committed, with no effect', point: voted, overrides: { state: [100] }, kind: 'outside' },
  {
    title: 'committed, and visible before the outcome',
    point: voted,
    overrides: { early: [[100], [70]] },
    kind: 'outside',
  },
  { title: 'committed, with a different result', point: voted, overrides: { called: value(71) }, kind: 'varies' },
  {
    title: 'committed after a run that crashed, with a different effect',
    point: voted,
    overrides: { state: [71], runs: [newRun([]), newRun([])] },
    kind: 'memory',
  },
  { title: 'committed, without a caller', point: voted, overrides: { called: undefined }, kind: undefined },
  { title: 'aborted, with no effect', point: voted, overrides: { outcome: 'aborted', state: [100] }, kind: undefined },
  { title: 'aborted, with the effect', point: voted, overrides: { outcome: 'aborted' }, kind: 'outside' },
  { title: 'not decided, with the effect', point: voted, overrides: { outcome: 'none' }, kind: 'outside' },
  {
    title: 'aborted, and visible before the outcome',
    point: voted,
    overrides: { outcome: 'aborted', state: [100], early: [[70]] },
    kind: 'outside',
  },
  {
    title: 'aborted, and the next run does the same',
    point: voted,
    overrides: { outcome: 'aborted', state: [100], again: { called: value(70), state: [70] } },
    kind: undefined,
  },
  {
    title: 'aborted, and the next run has a different effect',
    point: voted,
    overrides: { outcome: 'aborted', state: [100], again: { called: value(70), state: [71] } },
    kind: 'memory',
  },
  {
    title: 'aborted, and the next run has a different result',
    point: voted,
    overrides: { outcome: 'aborted', state: [100], again: { called: value(71), state: [70] } },
    kind: 'memory',
  },
  { title: 'a lock that is left', point: voted, overrides: { isLocked: true }, kind: 'locked' },
  {
    title: 'half of the work, after a statement failed',
    point: failing,
    overrides: { state: [99] },
    kind: 'swallowed',
  },
  { title: 'all of the work, though a statement failed', point: failing, overrides: {}, kind: undefined },
  {
    title: 'a different result, after a statement failed',
    point: failing,
    overrides: { called: value(71) },
    kind: 'swallowed',
  },
  { title: 'two concurrent runs of which one commits', point: atOnce, overrides: {}, kind: undefined },
  {
    title: 'two concurrent runs with the effect of sequential runs',
    point: atOnce,
    overrides: { state: [40], again: { called: value(40), state: [40] } },
    kind: undefined,
  },
  {
    title: 'two concurrent runs with the effect of one run',
    point: atOnce,
    overrides: { state: [70], again: { called: value(70), state: [70] } },
    kind: 'race',
  },
]

describe('the checker classifies an observation', () => {
  test.each(cases)('$title', ({ point, overrides, kind }) => {
    expect(check(point, seen(overrides), baseline)?.kind).toBe(kind)
  })

  test('data that `reset` does not restore', () => {
    const { subject, budgetMs } = baseline
    const trials = { subject, budgetMs, seen: seen({}), repeated: seen({ before: [99] }) }
    expect(checkTrials(trials)?.kind).toBe('unsteady')
  })
})

describe('the list of causes', () => {
  const found = (kind: FaultKind, sentence: string, rank = 0): Fault => ({ kind, sentence, remedy: '', rank })

  test('reports each cause once, with its most informative fault', () => {
    const reported = causes([
      found('outside', 'seen early', 1),
      found('outside', 'left', 3),
      found('outside', 'left too', 3),
    ])
    expect(reported.map(({ sentence }) => sentence)).toEqual(['left'])
  })

  test('omits symptoms that another cause explains', () => {
    const reported = causes([found('network', ''), found('race', ''), found('outside', ''), found('unplain', '')])
    expect(reported.map(({ kind }) => kind)).toEqual(['outside', 'unplain'])
  })
})
