// What the command line uses. The package is private, so these names are not public.

export { describeAge } from './process/age.ts'
export { CommandError, type ExitCode, exitCodes } from './process/exit-codes.ts'
export { onStopSignal } from './process/stop-signal.ts'
export { typedName } from './process/typed-names.ts'
export { type BackupStatus, backupStateOf, describeBackupState } from './replica/backup-status.ts'
export {
  type ConfigurationOptions,
  configurationFile,
  defaultHttpPort,
  readConfiguration,
  serverVariables,
  settings,
  withFileOf,
} from './replica/configuration.ts'
export { EventLog, logStatus } from './replica/event-log.ts'
export { heardMs, stalledMsOf } from './replica/health.ts'
export { isMarkedOutdated, markOutdated, OutdatedStoreError } from './replica/outdated-store.ts'
export { hasName, isNameCut, nameOf, newReplicaId, replicaName } from './replica/replica-id.ts'
export {
  findGroup,
  findReplicas,
  type KnownGroup,
  leaderStatus,
  noLeaderError,
  requestStatus,
} from './requests/group.ts'
export {
  defaultTimeoutMs,
  GroupClient,
  type GroupReply,
  noReplyError,
  permissionError,
} from './requests/group-client.ts'
export {
  type AcceptedChange,
  type GroupMembers,
  type RetryOptions,
  reconfigure,
  requestMembers,
  waitForLog,
} from './requests/members.ts'
export { sideConnectionsOf } from './requests/side-connections.ts'
export { serverOwner, sharedLoginPermissions, tokenRoles } from './server/access/roles.ts'
export { formatSecret, newestOf, newSecret, readSecrets, secretVariable } from './server/access/secret.ts'
export { type Holder, makeToken } from './server/access/tokens.ts'
export { storeOfMachine, tokenOfMachine } from './server/machine-token.ts'
export { findNatsServer, startNatsProcess } from './server/nats-process.ts'
export { addressOf, findSelf, readPeers } from './server/peers.ts'
export { isServerVolume } from './server/volume.ts'
export { joinGroup, type NewReplica } from './store/join-group.ts'
export { manifestFile, readManifest } from './store/manifest.ts'
export { ignoreMissing, moveIntoPlace, withStagingFolder } from './store/staging-folder.ts'
export { checkLocation, installStore, storeLocation, withStagedStore } from './store/store-location.ts'
