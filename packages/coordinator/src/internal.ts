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
  currentVersion,
  decisions,
  type StateMachineVersion,
} from './core/machine/decisions.ts'
export { checkFormat, firstFormat, formatOf, newestFormat, raiseFormat } from './core/machine/format.ts'
export { restoreOwner } from './core/machine/participant-stores.ts'
export { recordOf, unsettled } from './core/machine/records.ts'
export { epochOf, horizonOf, restoreEpochOf } from './core/machine/retention.ts'
export { restoreIn, type StoreMoves } from './restore.ts'
export { type ReplayResult, replayLog } from './snapshots/replay-log.ts'
