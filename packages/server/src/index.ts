// What the command line uses. The package is private, so these names are not public.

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
export { serverOwner, sharedLoginPermissions, tokenRoles } from './server/access/roles.ts'
export { formatSecret, newestOf, newSecret, readSecrets, secretVariable } from './server/access/secret.ts'
export { type Holder, makeToken } from './server/access/tokens.ts'
export { emptyVariableOfMachine, storeOfMachine, tokenOfMachine } from './server/machine-token.ts'
export { findNatsServer, startNatsProcess } from './server/nats-process.ts'
export { addressOf, findSelf, readPeers } from './server/peers.ts'
export { restoreFile } from './server/unfinished-restore.ts'
export { isServerVolume } from './server/volume.ts'
export { joinGroup, type NewReplica } from './store/join-group.ts'
export { manifestFile, readManifest } from './store/manifest.ts'
export { ignoreMissing, moveIntoPlace, withStagingFolder } from './store/staging-folder.ts'
export { checkLocation, hasStore, installStore, storeLocation, withStagedStore } from './store/store-location.ts'
