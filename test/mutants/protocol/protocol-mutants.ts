import { authorityMutants } from './authority-mutants.ts'
import { batchMutants } from './batch-mutants.ts'
import { branchMutants } from './branch-mutants.ts'
import { callerMutants } from './caller-mutants.ts'
import { coordinationMutants } from './coordination-mutants.ts'
import { decisionMutants } from './decision-mutants.ts'
import { deferredCallMutants } from './deferred-call-mutants.ts'
import { delegationMutants } from './delegation-mutants.ts'
import { forgettingMutants } from './forgetting-mutants.ts'
import { heldJobMutants } from './held-job-mutants.ts'
import { jobQueueMutants } from './job-queue-mutants.ts'
import { loneMutants } from './lone-mutants.ts'
import { oneWriterMutants } from './one-writer-mutants.ts'
import { outcomeMutants } from './outcome-mutants.ts'
import { passedCallMutants } from './passed-call-mutants.ts'
import { requestMutants } from './request-mutants.ts'
import { resourceMutants } from './resource-mutants.ts'
import { restoringMutants } from './restoring-mutants.ts'
import type { ProtocolMutant } from './rule.ts'
import { scheduleMutants } from './schedule-mutants.ts'
import { shortPathMutants } from './short-path-mutants.ts'
import { unpreparedMutants } from './unprepared-mutants.ts'

/** Rules of the commit protocol, each taken out. */
export const protocolMutants: readonly ProtocolMutant[] = [
  ...decisionMutants,
  ...branchMutants,
  ...callerMutants,
  ...outcomeMutants,
  ...loneMutants,
  ...shortPathMutants,
  ...batchMutants,
  ...oneWriterMutants,
  ...deferredCallMutants,
  ...heldJobMutants,
  ...jobQueueMutants,
  ...scheduleMutants,
  ...passedCallMutants,
  ...unpreparedMutants,
  ...forgettingMutants,
  ...resourceMutants,
  ...authorityMutants,
  ...restoringMutants,
  ...coordinationMutants,
  ...delegationMutants,
  ...requestMutants,
]
