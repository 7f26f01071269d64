// The part of the oracle that no exemption excuses. It needs no run on a pool, because it compares the rows and calls
// of a committed transaction with what was reported to the program's own code.

import type { Kind, Program, Step } from './programs.ts'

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

/** What a step adds to which cell, whatever the program has read. */
function additionOf({ kind, variant, cell, id }: Step): { readonly cell: number; readonly amount: number }[] {
  if (kind === 'guard' && (variant === 'update' || variant === 'upsert')) return [{ cell: 0, amount: 1 }]
  return kind === 'add' ? [{ cell, amount: id }] : []
}

/** The cells whose value is computed from a read. It is only certain that they have changed. */
function computedCells(steps: readonly Step[]): string[] {
  return [...new Set(steps.flatMap(({ kind, cell }) => (kind === 'lock' ? `cell ${cell}` : [])))]
}

function effectsOf(steps: readonly Step[]): string[] {
  const computed = computedCells(steps)
  const additions = Map.groupBy(steps.flatMap(additionOf), ({ cell }) => `cell ${cell}`)
  return [
    ...steps.flatMap(({ kind, id }) => (effectNames[kind] ?? []).map((name) => `${name} ${id}`)),
    ...computed,
    ...[...additions].flatMap(([cell, all]) =>
      computed.includes(cell) ? [] : `${cell} = ${all.reduce((sum, { amount }) => sum + amount, 1)}`,
    ),
  ]
}

/** Leaves out the ledger, the values of computed cells, and the invoice to which a line refers. */
function withoutComputedValues(steps: readonly Step[], effects: readonly string[]): string[] {
  const computed = computedCells(steps)
  return effects
    .filter((effect) => !effect.startsWith('ledger '))
    .map((effect) => computed.find((cell) => effect.startsWith(`${cell} = `)) ?? effect.replace(/ of invoice \d+$/, ''))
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
  const scope = { mustSucceed: true, isUndone: false }
  const steps = runs.flatMap((results) => committedSteps(program.strands.flat(), results, scope))
  const ofEachRun = [...(program.isTwoPhase ? ['call 0'] : []), ...(program.returnsQuery ? ['note 0'] : [])]
  const expected = [...runs.flatMap(() => ofEachRun), ...effectsOf(steps)]
  const found = withoutComputedValues(steps, effects)
  const missing = without(expected, found)
  const surplus = without(found, expected)
  if (missing.length + surplus.length === 0) return undefined
  return `missing: [${missing.join(', ')}], surplus: [${surplus.join(', ')}]`
}
