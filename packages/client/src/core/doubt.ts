import {
  type BranchList,
  type Digest,
  digestOf,
  isOnePhase,
  type ListedBranch,
  parseId,
  sealList,
  type TransactionId,
} from '@verdict/protocol'

/** Identifies a transaction that is in doubt. Pass it to `verdict.outcome`. It is plain data, so you can store it. */
export interface Doubt {
  readonly id: TransactionId
  /**
   * Branch list of a one-phase commit, whose outcome only its participant knows. Each branch carries the digest of id and list, so that a list of
   * another transaction is refused.
   */
  readonly lone?: BranchList
  /**
   * The branch list of a transaction that the group decides and that has no idempotency key. `outcome` needs it to abort the transaction if it has not
   * committed. Its branches also carry the digest. Doubts from release 0.1.0 have no such list, and may stay in doubt.
   */
  readonly logged?: BranchList
}

/** A branch of a doubt. Those of 0.1.0 carry no digest. */
type BoundBranch = ListedBranch & { readonly digest?: Digest }

export function doubtOf(id: TransactionId, list: BranchList | undefined): Doubt {
  if (list === undefined) return { id }
  const digest = digestOf(id, list)
  const bound = sealList(list.map((branch): BoundBranch => ({ ...branch, digest })))
  return isOnePhase(id, list) ? { id, lone: bound } : { id, logged: bound }
}

/**
 * Returns the list of a doubt as it was sealed. Undefined if it does not belong to the transaction `id`, or is not decided as `decides` says.
 * @throws ProtocolError `bad-list`
 */
export function unboundList(id: TransactionId, list: BranchList, decides: 'lone' | 'logged'): BranchList | undefined {
  const digests: (Digest | undefined)[] = []
  const unbound = list.map((bound: BoundBranch) => {
    const { digest, ...branch } = bound
    digests.push(digest)
    return branch
  })
  const sealed = sealList(unbound)
  const digest = digestOf(id, sealed)
  const isDecidedSo = parseId(id).mark === 'once' && isOnePhase(id, sealed) === (decides === 'lone')
  return isDecidedSo && digests.every((bound) => bound === undefined || bound === digest) ? sealed : undefined
}
