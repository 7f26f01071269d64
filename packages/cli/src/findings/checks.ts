import type { Check } from './check.ts'
import { clockCheck, diskCheck, memberCheck, natsCheck, versionCheck } from './group-checks.ts'
import { databaseCheck, orphanCheck, waitingCheck } from './store-checks.ts'

/** All checks, in the order in which they are shown. */
export const checks: readonly Check[] = [
  natsCheck,
  memberCheck,
  versionCheck,
  clockCheck,
  diskCheck,
  databaseCheck,
  orphanCheck,
  waitingCheck,
]
