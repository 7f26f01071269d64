// Names that 0.2.0 exported, for things that have another name now. They stay for programs that use them.

export { startStackAtCaller as leadToCaller, withHandledRejection as answerFor } from './error-stack.ts'
export type { KeyEntry as Occupant } from './messages/keys.ts'
export type { GroupMessage as Control, ParticipantMessage as Word } from './messages/message.ts'
export type { SessionOperation as Deed, SessionResult as Done } from './messages/session.ts'
export type { IdKind as IdMark } from './model/id.ts'
export {
  type Key as Place,
  type KeyKind as PlaceKind,
  makeKey as placeOf,
  parseKey as readPlace,
  type Revision as Mark,
} from './model/key.ts'
export { logOperationsOf as stepsAmong } from './model/list-check.ts'
export {
  decodeLogOperations as readSteps,
  encodeLogOperations as packSteps,
  isLogBranch as isOfLog,
  type LogOperation as Step,
  logBranch as branchOfLog,
  logParticipant as theLog,
} from './model/log-operation.ts'
export { noLeaderMessage as nobodyLeads } from './model/no-leader.ts'
export { isOnePhase as isLone } from './model/one-phase.ts'
export type { Serialized as Travelled } from './model/participant-contract.ts'
export {
  type Copies,
  idleInstance as takerOf,
  mayWaitForAnotherCopy as mayWaitForAnother,
  noteDraining as hasLeft,
  noteIdle as noteTaker,
} from './model/request-copies.ts'
export type { ReplyAddress as Asker } from './subjects.ts'
export { DecodeErrors as GarbledAnswers } from './wire/decode-errors.ts'
export { LogThrottle as Complaints } from './wire/log-throttle.ts'
