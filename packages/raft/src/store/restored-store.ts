import { type Entry, plus, type ReplicaId, type Term } from '../core/log/entry.ts'
import { encodeMembership } from '../core/log/membership.ts'
import { EngineLogStore } from './engine-log-store.ts'
import { decodeBlock, encodeBlock } from './log-blocks.ts'
import { type Digests, decodeIdentity, encodeIdentity, uninitialised } from './record.ts'
import type { StorageEngine } from './storage-engine.ts'
import type { StoreIdentity } from './store.ts'

/**
 * The number of terms to skip after the copy's last term. It exceeds any possible number of elections since the copy
 * was made.
 */
const skippedTerms = 1_000_000

/** The result of `succeedLmdbStore`, including the entries of the old log that may or may not have been committed. */
export interface SuccessorStore extends StoreIdentity {
  /**
   * The entries at the end of the old store's log that the new store omits. They may have been committed and
   * acknowledged, or replaced by other entries.
   */
  readonly laterEntries: readonly Entry[]
}

/**
 * Turns a copy of a store into the store of a new replica, which is the only member of its group. It keeps everything
 * that is known to be committed: the applied entries and, if the old group had one voter, all entries on that voter's
 * disk.
 * @param digests those of the values, if the caller has just checked them
 * @throws StoreError if the copy is not a store, or cannot be read.
 */
export async function makeRestoredStore(
  engine: StorageEngine,
  replica: ReplicaId,
  digests?: Digests,
): Promise<SuccessorStore> {
  const found = engine.record('identity')
  if (found === undefined) throw uninitialised({ group: 'any', replica, members: [] }, engine.path)
  const old = decodeIdentity(found, engine.path)
  const identity = { group: old.group, replica, members: [] }
  if (old.consensus === 'paxos') await unifyTerms(engine, old)
  await engine.commit((writer) => writer.putRecord('identity', encodeIdentity(identity)))
  const store = new EngineLogStore(engine, identity, undefined, digests)
  const { hardState, appliedIndex, membership } = store.state
  const term = (hardState.term + skippedTerms) as Term
  const command = encodeMembership({ voters: [replica], learners: [] })
  const following = store.read(plus(appliedIndex, 1), Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY)
  const committed = membership.voters.join() === old.replica ? countBeforeChange(following) : 0
  const alone: Entry = { term, index: plus(appliedIndex, committed + 1), kind: 'members', command }
  await store.write({
    hardState: { term, votedFor: undefined },
    appliedIndex,
    membership,
    entries: [alone],
    changes: new Map(),
  })
  return { ...identity, laterEntries: following.slice(committed) }
}

/**
 * Gives all entries of a Paxos store the replica's current term, because Raft treats a log with decreasing terms as
 * damaged.
 */
async function unifyTerms(engine: StorageEngine, old: StoreIdentity): Promise<void> {
  const { state, base, lastIndex } = new EngineLogStore(engine, old, undefined, 'unchecked')
  const { term } = state.hardState
  const blocks = [...engine.blocks(plus(base.index, 1), lastIndex)]
  await engine.commit((writer) => {
    for (const [last, bytes] of blocks) {
      const entries = decodeBlock(bytes, last).map(({ index, kind, command }) => ({ term, index, kind, command }))
      writer.putBlock(last, encodeBlock(entries))
    }
  })
}

/**
 * Returns how many entries precede the first membership change. From that change on, a commit may have needed other
 * voters.
 */
function countBeforeChange(entries: readonly Entry[]): number {
  const change = entries.findIndex(({ kind }) => kind === 'members')
  return change < 0 ? entries.length : change
}
