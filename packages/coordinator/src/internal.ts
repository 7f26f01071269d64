export {
  advanceCommit,
  type Commit,
  type CommitEffect,
  type CommitEvent,
  type CommitTiming,
  newCommit,
} from './core/commit.ts'
export {
  advanceDelivery,
  type Delivery,
  type DeliveryEvent,
  type DeliveryTiming,
  newDelivery,
} from './core/delivery.ts'
export { answerHolder, lookUp, restsOnRecord, trustedList } from './core/inquiry.ts'
export {
  type Command,
  commandCodec,
  commandFormats,
  decodeCommand,
  encodeCommand,
  maxSettledIds,
} from './core/machine/command.ts'
export { holdersOf } from './core/machine/coordination/claims.ts'
export {
  type Applied,
  countsHazard,
  currentVersion,
  decisions,
  type StateMachineVersion,
} from './core/machine/decisions.ts'
export { checkFormat, firstFormat, formatOf, newestFormat, raiseFormat } from './core/machine/format.ts'
export { restoreOwner } from './core/machine/participant-stores.ts'
export { recordOf, unsettled } from './core/machine/records.ts'
export { epochOf, horizonOf, restoreEpochOf } from './core/machine/retention.ts'
export { mayReportToOwner, replyFrom } from './core/waiter.ts'
export type { StoreMoves } from './restore.ts'
export { restoreIn } from './restore.ts'
export { type ReplayResult, replayLog } from './snapshots/replay-log.ts'
