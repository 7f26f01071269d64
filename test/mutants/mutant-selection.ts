import type { Catcher, Mutant } from './mutant.ts'

/**
 * Chooses among the catchers, and leaves out the mutants that keep none.
 * @param mode `all` keeps every catcher, `only` the histories, and `none` the others. `needed` keeps histories only if
 *   a mutant has no other catcher.
 * @throws Error for another mode
 */
export function selectCatchers(mutants: readonly Mutant[], mode: string): readonly Mutant[] {
  return mutants.flatMap((mutant) => {
    const all = mutant.caughtBy
    const only = all.filter(({ kind }) => kind === 'histories')
    const none = all.filter(({ kind }) => kind !== 'histories')
    const modes: Record<string, readonly Catcher[]> = { all, only, none, needed: none.length > 0 ? none : only }
    const caughtBy = modes[mode]
    if (caughtBy === undefined) throw new Error(`--histories must be all, only, none or needed, but is "${mode}".`)
    return caughtBy.length === 0 ? [] : [{ ...mutant, caughtBy }]
  })
}

/**
 * Groups mutants by their first test file, with the largest group first. A mutant without a test forms a separate
 * group.
 */
export function groupByFile(mutants: readonly Mutant[]): Mutant[][] {
  const fileOf = ({ caughtBy, fault }: Mutant): string => caughtBy.find((one) => one.kind === 'test')?.file ?? fault
  return [...Map.groupBy(mutants, fileOf).values()].toSorted((one, other) => other.length - one.length)
}

/** Divides mutants into shares of similar size, and keeps those of one test file together. */
export function divide(mutants: readonly Mutant[], count: number): readonly (readonly Mutant[])[] {
  const shares = Array.from({ length: count }, (): Mutant[] => [])
  for (const group of groupByFile(mutants))
    shares.reduce((smallest, share) => (share.length < smallest.length ? share : smallest)).push(...group)
  return shares
}
