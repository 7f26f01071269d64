import { raftMutants } from '../../packages/raft/test/mutants/raft-mutants.ts'
import { modelMutants } from '../protocol/model-mutants.ts'
import { admissionMutants } from './admission-mutants.ts'
import { allowedRefusalMutants } from './allowed-refusal-mutants.ts'
import { callerWaitMutants } from './caller-wait-mutants.ts'
import { chainMutants } from './chain-mutants.ts'
import { chainToolMutants } from './chain-tool-mutants.ts'
import { changedStoreMutants } from './changed-store-mutants.ts'
import { clientKeyMutants } from './client-key-mutants.ts'
import { consoleMutants } from './console-mutants.ts'
import { databaseRefusalMutants } from './database-refusal-mutants.ts'
import { dumpMutants } from './dump-mutants.ts'
import { escapeMutants } from './escape-mutants.ts'
import { followMutants } from './follow-mutants.ts'
import { formatMutants } from './format-mutants.ts'
import { formingMutants } from './forming-mutants.ts'
import { frameworkMutants } from './framework-mutants.ts'
import { guardMutants } from './guard-mutants.ts'
import { httpMutants } from './http-mutants.ts'
import { innerCommitMutants } from './inner-commit-mutants.ts'
import { lmdbKeyMutants } from './lmdb-key-mutants.ts'
import { lmdbSnapshotMutants } from './lmdb-snapshot-mutants.ts'
import { loadMutants } from './load-mutants.ts'
import { lostTableMutants } from './lost-table-mutants.ts'
import type { Mutant } from './mutant.ts'
import { mysqlClientMutants } from './mysql-client-mutants.ts'
import { mysqlGroupMutants } from './mysql-group-mutants.ts'
import { mysqlKeyMutants } from './mysql-key-mutants.ts'
import { mysqlOutboxMutants } from './mysql-outbox-mutants.ts'
import { mysqlWaitMutants } from './mysql-wait-mutants.ts'
import { outageMutants } from './outage-mutants.ts'
import { outboxTableMutants } from './outbox-table-mutants.ts'
import { ownBranchMutants } from './own-branch-mutants.ts'
import { permissionMutants } from './permission-mutants.ts'
import { postgresKeyMutants } from './postgres-key-mutants.ts'
import { postgresServerMutants } from './postgres-server-mutants.ts'
import { postgresSessionMutants } from './postgres-session-mutants.ts'
import { postgresSnapshotMutants } from './postgres-snapshot-mutants.ts'
import { postgresTlsMutants } from './postgres-tls-mutants.ts'
import { postgresVisibilityMutants } from './postgres-visibility-mutants.ts'
import { primaryMutants } from './primary-mutants.ts'
import { prismaMutants } from './prisma-mutants.ts'
import { chainHistoryMutants } from './protocol/chain-history-mutants.ts'
import { deadlockMutants } from './protocol/deadlock-mutants.ts'
import { protocolMutants } from './protocol/protocol-mutants.ts'
import { queueMutants } from './queue-mutants.ts'
import { readReplicaMutants } from './read-replica-mutants.ts'
import { recoveryMutants } from './recovery-mutants.ts'
import { refusalMutants } from './refusal-mutants.ts'
import { rehearsalMutants } from './rehearsal-mutants.ts'
import { releaseMutants } from './release-mutants.ts'
import { reportMutants } from './report-mutants.ts'
import { restoreGuardMutants } from './restore-guard-mutants.ts'
import { retryMutants } from './retry-mutants.ts'
import { runtimeMutants } from './runtime-mutants.ts'
import { serializableMutants } from './serializable-mutants.ts'
import { serviceMutants } from './service-mutants.ts'
import { sessionMutants } from './session-mutants.ts'
import { snapshotMutants } from './snapshot-mutants.ts'
import { telemetryMutants } from './telemetry-mutants.ts'
import { tokenMutants } from './token-mutants.ts'
import { valueMutants } from './value-mutants.ts'
import { visibilityMutants } from './visibility-mutants.ts'

/** All mutants, by the names that `npm run lab -- mutants` takes. */
export const lists: Readonly<Record<string, readonly Mutant[]>> = {
  raft: raftMutants,
  protocol: [...protocolMutants, ...chainHistoryMutants, ...deadlockMutants],
  model: modelMutants,
  formats: formatMutants,
  forming: formingMutants,
  values: valueMutants,
  services: [
    ...serviceMutants,
    ...chainToolMutants,
    ...permissionMutants,
    ...tokenMutants,
    ...consoleMutants,
    ...reportMutants,
    ...rehearsalMutants,
    ...escapeMutants,
    ...releaseMutants,
    ...admissionMutants,
    ...queueMutants,
    ...telemetryMutants,
    ...callerWaitMutants,
    ...clientKeyMutants,
    ...postgresTlsMutants,
    ...outageMutants,
    ...frameworkMutants,
    ...dumpMutants,
  ],
  sessions: [
    ...sessionMutants,
    ...mysqlClientMutants,
    ...postgresSessionMutants,
    ...postgresServerMutants,
    ...innerCommitMutants,
  ],
  functions: [
    ...ownBranchMutants,
    ...guardMutants,
    ...runtimeMutants,
    ...loadMutants,
    ...followMutants,
    ...prismaMutants,
    ...readReplicaMutants,
    ...databaseRefusalMutants,
  ],
  chains: [...chainMutants, ...allowedRefusalMutants],
  http: httpMutants,
  snapshots: snapshotMutants,
  visibility: visibilityMutants,
  recovery: recoveryMutants,
  refusals: refusalMutants,
  retries: retryMutants,
  serializable: serializableMutants,
  tables: [
    ...lostTableMutants,
    ...changedStoreMutants,
    ...primaryMutants,
    ...restoreGuardMutants,
    ...outboxTableMutants,
    ...mysqlOutboxMutants,
    ...postgresSnapshotMutants,
    ...lmdbSnapshotMutants,
    ...postgresKeyMutants,
    ...postgresVisibilityMutants,
    ...mysqlGroupMutants,
    ...mysqlKeyMutants,
    ...mysqlWaitMutants,
    ...lmdbKeyMutants,
  ],
}

/** A sample has one mutant for each so many of a list, and at least one. */
const mutantsPerSample = 128

/** Returns evenly spread mutants of a list. Consecutive seeds cover the whole list. */
export function sampleOf(list: readonly Mutant[], seed: number): readonly Mutant[] {
  const stride = Math.ceil(list.length / Math.ceil(list.length / mutantsPerSample))
  return list.filter((_, index) => index % stride === seed % stride)
}
