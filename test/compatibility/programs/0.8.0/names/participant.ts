export type { KeyClaim, NewKey } from 'verdict/participant'
export { emitAfterCommit } from 'verdict/participant'
