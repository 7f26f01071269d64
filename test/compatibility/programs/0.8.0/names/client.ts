export type { IdempotencyOptions, IdempotentResult } from 'verdict/client'
export { emitAfterCommit } from 'verdict/client'
