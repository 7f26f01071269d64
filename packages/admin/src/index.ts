export { describeAge } from './process/age.ts'
export { CommandError, type ExitCode, exitCodes } from './process/exit-codes.ts'
export { onStopSignal } from './process/stop-signal.ts'
export { typedName } from './process/typed-names.ts'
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
  type WantedChange,
  waitForLog,
} from './requests/members.ts'
export { sideConnectionsOf } from './requests/side-connections.ts'
