import type { Catcher } from '../../../../test/mutants/mutant.ts'

/** The log's histories, one of which fails without the rule. CI runs the first of them. */
export const histories: Extract<Catcher, { kind: 'histories' }> = {
  kind: 'histories',
  simulator: 'packages/raft/test/simulation/simulate.ts',
  from: 1,
  count: 800,
}
