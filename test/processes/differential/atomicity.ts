// The part of the oracle that no exemption excuses. It needs no run on a pool, because it compares the rows and calls
// of a committed transaction with what was reported to the program's own code.

import { everyStep, type Kind, type Program, type Step } from './programs.ts'

/** What the steps of one run have returned, by their ids. A step that failed or was not reached has no entry. */
export type Results = Readonly<Record<number, unknown>>

/** The position of a step. */
interface Scope {
  /** Whether the step must have succeeded, because its failure would have ended the transaction. */
  readonly mustSucceed: boolean
  /** Whether its inner transaction or savepoint was reported as rolled back. */
  readonly isUndone: boolean
}

/** The first word of the effect that each kind of step leaves. */
const effectNames: Partial<Record<Kind, readonly string[]>> = {
  note: ['note'],
  book: ['note'],
  procedure: ['note'],
  callback: ['note'],
  receipt: ['invoice'],
  invoice: ['invoice', 'line'],
  audit: ['audit'],
  call: ['call'],
  notify: ['notify'],
}

const transactions: readonly Kind[] = ['transaction', 'manual', 'own', 'savepoint']
/** These use the pool, so an inner transaction around them does not undo their writes. */
const guests: readonly Kind[] = ['pool', 'spawn', 'late']

/** The steps whose work must have committed, given that the transaction has. */
function committedSteps(steps: readonly Step[], results: Results, scope: Scope, parent?: Step): Step[] {
  return steps.flatMap((step) => {
    const hasSucceeded = scope.mustSucceed || step.id in results
    const isKept = hasSucceeded && (!scope.isUndone || step.kind === 'call' || step.kind === 'audit')
    const inner = innerScope(step, results, { ...scope, mustSucceed: hasSucceeded }, parent)
    return [...(isKept ? [step] : []), ...committedSteps(step.steps, results, inner, step)]
  })
}

function innerScope(step: Step, results: Results, scope: Scope, parent?: Step): Scope {
  if (transactions.includes(step.kind)) {
    const hasCommitted = parent?.kind === 'alternate' ? !step.throws : results[step.id] === 'committed'
    return { mustSucceed: scope.mustSucceed && hasCommitted, isUndone: scope.isUndone || !hasCommitted }
  }
  return {
    mustSucceed: scope.mustSucceed && step.kind !== 'caught' && step.kind !== 'late',
    isUndone: scope.isUndone && !guests.includes(step.kind),
  }
}

/** The cells whose final value may depend on what the program has read. */
function computedCells({ strands }: Program): number[] {
  return everyStep(strands.flat()).flatMap(({ kind, cell }) => (kind === 'lock' ? cell : kind === 'guard' ? 0 : []))
}

/** The effects that these committed runs of a program must leave, without those that have computed values. */
function expectedEffects(program: Program, runs: readonly Results[]): string[] {
  const scope = { mustSucceed: true, isUndone: false }
  const steps = runs.flatMap((results) => committedSteps(program.strands.flat(), results, scope))
  const ofFrame = [...(program.isTwoPhase ? ['call 0'] : []), ...(program.returnsQuery ? ['note 0'] : [])]
  const additions = steps.filter(({ kind, cell }) => kind === 'add' && !computedCells(program).includes(cell))
  return [
    ...runs.flatMap(() => ofFrame),
    ...steps.flatMap(({ kind, id }) => (effectNames[kind] ?? []).map((name) => `${name} ${id}`)),
    ...[...Map.groupBy(additions, ({ cell }) => cell)].map(
      ([cell, all]) => `cell ${cell} = ${all.reduce((sum, { id }) => sum + id, 1)}`,
    ),
  ]
}

/** Leaves out the ledger and the cells that have computed values, and the invoice to which a line refers. */
function withoutComputedValues(program: Program, effects: readonly string[]): string[] {
  const computed = ['ledger ', ...computedCells(program).map((cell) => `cell ${cell} `)]
  return effects
    .filter((effect) => !computed.some((start) => effect.startsWith(start)))
    .map((effect) => effect.replace(/ of invoice \d+$/, ''))
}

/** The items of `all` that remain when each item of `others` has cancelled one. */
function without(all: readonly string[], others: readonly string[]): string[] {
  const left = [...all]
  for (const other of others) if (left.includes(other)) left.splice(left.indexOf(other), 1)
  return left
}

/**
 * Checks that each insert, addition, call and `afterCommit` callback has taken effect exactly once if it was reported
 * as committed, and otherwise not at all. Returns the difference, or undefined if there is none.
 *
 * @param runs the results of each transaction that has committed
 */
export function findBrokenAtomicity(
  program: Program,
  runs: readonly Results[],
  effects: readonly string[],
): string | undefined {
  const [expected, found] = [expectedEffects(program, runs), withoutComputedValues(program, effects)]
  const [missing, surplus] = [without(expected, found), without(found, expected)]
  if (missing.length + surplus.length === 0) return undefined
  return `missing: [${missing.join(', ')}], surplus: [${surplus.join(', ')}]`
}
