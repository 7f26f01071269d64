import { type GroupId, groupOf, maxIdsPerMessage, type TransactionId } from '@verdict/protocol'
import { isEarlierIncarnation, type JournalEntry, type JournalQuery } from '@verdict/protocol/internal'
import type { Branches } from './branches.ts'
import type { InstanceContext } from './instance-context.ts'

/** More than a participant can have prepared. */
const maxPrepared = 10_000

/** Answers the queries of an operator (rule R41) or of a leader (rule R15) about the journal. */
export class JournalQueries {
  readonly #context: InstanceContext
  readonly #branches: Branches
  readonly #wasDecided: (id: TransactionId) => boolean
  #isReading = false

  constructor(context: InstanceContext, branches: Branches, wasDecided: (id: TransactionId) => boolean) {
    this.#context = context
    this.#branches = branches
    this.#wasDecided = wasDecided
  }

  /**
   * The first answer has no entries, and shows that the instance runs even if its store hangs. One query is read at a
   * time, which loses nothing, because it is repeated. Never rejects.
   */
  async answer(group: GroupId, query: JournalQuery): Promise<void> {
    const { publisher, emit, isDraining } = this.#context
    publisher.journalAnswer(group, { n: query.n })
    if (this.#isReading || isDraining()) return
    this.#isReading = true
    try {
      await this.#finish(query)
      const entries = await (query.ids.length === 0 ? this.#listOrphans(group) : this.#read(query))
      publisher.journalAnswer(group, { n: query.n, entries })
    } catch (error) {
      if (!isDraining()) emit({ kind: 'failed', what: 'reading the journal for an operator', error })
    } finally {
      this.#isReading = false
    }
  }

  async #finish({ finish }: JournalQuery): Promise<void> {
    const { participant, resource, emit } = this.#context
    if (finish?.participant !== participant) return
    const { id, digest, token, outcome } = finish
    if ((await resource.finish({ id, digest, token }, outcome)) !== 'done') return
    emit({ kind: 'finished', id, outcome })
    // The status would otherwise report the branch until the next sweep.
    await this.#branches.missed({ id, digest, token })
  }

  async #listOrphans(group: GroupId): Promise<readonly JournalEntry[]> {
    const prepared = await this.#context.resource.inDoubt(0, maxPrepared)
    return prepared
      .filter(({ id }) => isEarlierIncarnation(groupOf(id), group))
      .slice(0, maxIdsPerMessage)
      .map(({ id, digest, token }) => ({ id, state: 'prepared', digest, token }))
  }

  async #read({ ids, skipsKeys }: JournalQuery): Promise<readonly JournalEntry[]> {
    const { resource } = this.#context
    const entries: JournalEntry[] = []
    const absent: TransactionId[] = []
    for (const id of ids) {
      const row = await resource.look(id)
      if (row.state === 'nothing') absent.push(id)
      else if (row.state === 'aborted') entries.push({ id, state: 'aborted' })
      else if (row.state === 'underway' || ('mode' in row && row.mode === 'lone')) entries.push({ id, state: 'other' })
      else
        entries.push({
          id,
          state: row.state,
          digest: row.digest,
          token: row.token,
          ...(this.#wasDecided(id) && { wasDecided: true }),
        })
    }
    const withKeys = absent.length === 0 || skipsKeys ? [] : ((await resource.findKeysOf?.(absent)) ?? [])
    return [...entries, ...[...new Set(withKeys)].map((id): JournalEntry => ({ id, state: 'key' }))]
  }
}
