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
   * Branch list of a one-phase commit, whose outcome only its participant knows. Each branch carries the digest of id
   * and list, so that a list of another transaction is refused.
   */
  readonly lone?: BranchList
  /**
   * The branch list of a transaction that the group decides and that has no kept id. `outcome` needs it to
   * abort the transaction if it has not committed. Its branches also carry the digest. A stored doubt of 0.1.0 has
   * no such list, and may stay in doubt.
   */
  readonly logged?: BranchList
}

/** A branch as it is stored in a `Doubt`. Release 0.1.0 stored no digest. */
type BoundBranch = ListedBranch & { readonly digest?: Digest }

export function doubtOf(id: TransactionId, list: BranchList | undefined): Doubt {
  if (list === undefined) return { id }
  const digest = digestOf(id, list)
  const bound = sealList(list.map((branch): BoundBranch => ({ ...branch, digest })))
  return isOnePhase(id, list) ? { id, lone: bound } : { id, logged: bound }
}

/**
 * Restores the sealed branch list from a doubt by removing the digests. Returns undefined if the list belongs to
 * another transaction, or does not match the given commit path.
 * @throws ProtocolError `bad-list`
 */
export function unboundList(id: TransactionId, list: BranchList, path: 'lone' | 'logged'): BranchList | undefined {
  const digests: (Digest | undefined)[] = []
  const unbound = list.map((bound: BoundBranch) => {
    const { digest, ...branch } = bound
    digests.push(digest)
    return branch
  })
  const sealed = sealList(unbound)
  const digest = digestOf(id, sealed)
  const matchesPath = parseId(id).mark === 'once' && isOnePhase(id, sealed) === (path === 'lone')
  return matchesPath && digests.every((bound) => bound === undefined || bound === digest) ? sealed : undefined
}
