import type { Mutant } from '../../../../test/mutants/mutant.ts'
import { coreMutants } from './core-mutants.ts'
import { membershipMutants } from './membership-mutants.ts'
import { missingEntriesMutants } from './missing-entries-mutants.ts'
import { paxosMutants } from './paxos-mutants.ts'
import { quiescenceMutants } from './quiescence-mutants.ts'
import { stateImageMutants } from './state-image-mutants.ts'
import { storeMutants } from './store-mutants.ts'

/** Rules of the consensus log, each taken out. */
export const raftMutants: readonly Mutant[] = [
  ...coreMutants,
  ...missingEntriesMutants,
  ...membershipMutants,
  ...stateImageMutants,
  ...quiescenceMutants,
  ...storeMutants,
  ...paxosMutants,
]
