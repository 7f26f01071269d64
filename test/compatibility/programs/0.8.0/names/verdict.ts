export type { IdempotencyOptions, IdempotentResult, KeyClaim, NewKey } from 'verdict'
export { emitAfterCommit } from 'verdict'
