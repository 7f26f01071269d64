// Names that earlier releases exported, and that stay importable for that reason only: internal helpers, and the old
// names of things that were renamed.

export {
  /** @deprecated Use `startStackAtCaller`. */ startStackAtCaller as leadToCaller,
  /** @deprecated Use `withHandledRejection`. */ withHandledRejection as answerFor,
} from './error-stack.ts'
export {
  /** @deprecated */ type After,
  /** @deprecated */ type AfterOptions,
  /** @deprecated */ type Arguments,
  /** @deprecated */ appendMessage as withSentence,
  /** @deprecated */ bytesOfCall,
  /** @deprecated */ type CallPassing,
  /** @deprecated */ callKey,
  /** @deprecated */ callsTo,
  /** @deprecated */ checkOneArgument,
  /** @deprecated */ type DeferredCalls,
  /** @deprecated */ decodeCallsRequest,
  /** @deprecated */ decodeDeferredCalls,
  /** @deprecated */ decodePassedCalls,
  /** @deprecated */ decodeUndoNote,
  /** @deprecated */ deferredCallKey,
  /** @deprecated */ deferredInSavepoint,
  /** @deprecated */ encodeDeferredCalls,
  /** @deprecated */ encodeRefusal,
  /** @deprecated */ faultInAfter,
  /** @deprecated */ messageOf,
  /** @deprecated */ nearName,
  /** @deprecated */ type OutboxCall as KeptCall,
  /** @deprecated */ type PassRequest,
  /** @deprecated */ type PassResult,
  /** @deprecated */ type PlannedOperation,
  /** @deprecated */ passedInParts,
  /** @deprecated */ passedKey,
  /** @deprecated */ type RequestCopies,
  /** @deprecated */ termsOf,
  /** @deprecated */ transactionOfCall,
  /** @deprecated */ undoKey,
  /** @deprecated */ type WarningCode,
  /** @deprecated */ warnOnce,
  /** @deprecated */ withoutLogin,
} from './internal.ts'
export type {
  /** @deprecated Use `EndReadOnly`. */ EndReadOnly as Finish,
  /** @deprecated Use `ReadOnlyEnded`. */ ReadOnlyEnded as Finished,
} from './messages/end-read-only.ts'
export type { /** @deprecated Use `KeyEntry`. */ KeyEntry as Occupant } from './messages/keys.ts'
export type {
  /** @deprecated Use `GroupMessage`. */ GroupMessage as Control,
  /** @deprecated Use `ParticipantMessage`. */ ParticipantMessage as Word,
} from './messages/message.ts'
export type {
  /** @deprecated Use `SessionOperation`. */ SessionOperation as Deed,
  /** @deprecated Use `SessionResult`. */ SessionResult as Done,
} from './messages/session.ts'
export type { /** @deprecated Use `IdKind`. */ IdKind as IdMark } from './model/id.ts'
export {
  /** @deprecated Use `Key`. */ type Key as Place,
  /** @deprecated Use `KeyKind`. */ type KeyKind as PlaceKind,
  /** @deprecated Use `makeKey`. */ makeKey as placeOf,
  /** @deprecated Use `parseKey`. */ parseKey as readPlace,
  /** @deprecated Use `Revision`. */ type Revision as Mark,
} from './model/key.ts'
export { /** @deprecated Use `logOperationsOf`. */ logOperationsOf as stepsAmong } from './model/list-check.ts'
export {
  /** @deprecated Use `decodeLogOperations`. */ decodeLogOperations as readSteps,
  /** @deprecated Use `encodeLogOperations`. */ encodeLogOperations as packSteps,
  /** @deprecated Use `isLogBranch`. */ isLogBranch as isOfLog,
  /** @deprecated Use `LogOperation`. */ type LogOperation as Step,
  /** @deprecated Use `logBranch`. */ logBranch as branchOfLog,
  /** @deprecated Use `logParticipant`. */ logParticipant as theLog,
} from './model/log-operation.ts'
export { /** @deprecated Use `noLeaderMessage`. */ noLeaderMessage as nobodyLeads } from './model/no-leader.ts'
export { /** @deprecated Use `isOnePhase`. */ isOnePhase as isLone } from './model/one-phase.ts'
export type { /** @deprecated Use `Serialized`. */ Serialized as Travelled } from './model/participant-contract.ts'
export {
  /** @deprecated */ type Copies,
  /** @deprecated Use `idleInstance`. */ idleInstance as takerOf,
  /** @deprecated Use `mayWaitForAnotherCopy`. */ mayWaitForAnotherCopy as mayWaitForAnother,
  /** @deprecated Use `noteDraining`. */ noteDraining as hasLeft,
  /** @deprecated Use `noteIdle`. */ noteIdle as noteTaker,
} from './model/request-copies.ts'
export type { /** @deprecated Use `ReplyAddress`. */ ReplyAddress as Asker } from './subjects.ts'
export { /** @deprecated Use `DecodeErrors`. */ DecodeErrors as GarbledAnswers } from './wire/decode-errors.ts'
export { /** @deprecated Use `LogThrottle`. */ LogThrottle as Complaints } from './wire/log-throttle.ts'
