import type { BranchKey, Resource, Row } from '@verdict/participant'
import { type Epoch, makeId, ownerName, parseGroupId, type TransactionId } from '@verdict/protocol'
import { systemRandom } from '@verdict/runtime'

/** High enough that no transaction waits for a slot. */
const capacity = 1_024

/**
 * A resource that has no data, and keeps its journal in memory. Every branch votes as a writer. All instances of a
 * process can share it.
 * @param oldRowsPerEpoch how many rows it makes up for each epoch that expires, because the leader has to answer a
 * question about each
 */
export function emptyResource(oldRowsPerEpoch: number): Resource<object> {
  const rows = new Map<TransactionId, Row>()
  let sample: BranchKey | undefined
  let floor = 0 as Epoch
  let oldRows = 0
  return {
    start: async () => ({ durability: 'full', capacity }),
    open: async () => ({
      session: {},
      hasWritten: true,
      async prepare({ id, digest, token }) {
        if (rows.has(id)) return { kind: 'exists' }
        sample ??= { id, digest, token }
        rows.set(id, { state: 'prepared', digest, token, history: 'same' })
        return { kind: 'prepared' }
      },
      commit: () => Promise.reject(new Error('Every transaction of this benchmark must go through the log.')),
      async rollback() {},
    }),
    async finish({ id, digest, token }, ending) {
      if (rows.get(id)?.state !== 'prepared') return 'absent'
      rows.set(id, ending === 'committed' ? { state: ending, mode: 'logged', digest, token } : { state: 'aborted' })
      return 'done'
    },
    look: async (id) => rows.get(id) ?? { state: 'nothing' },
    inDoubt: async () => [],
    async tombstone(id) {
      if (rows.has(id)) return 'exists'
      rows.set(id, { state: 'aborted' })
      return 'done'
    },
    async raiseFloor(_, to) {
      if (to <= floor) return 'stood'
      oldRows = oldRowsPerEpoch
      floor = to
      return 'raised'
    },
    floors: async () => new Map(),
    async collect(group, limit) {
      const { name, incarnation } = parseGroupId(group)
      const parts = { group: name, incarnation, epoch: floor, owner: ownerName('orders'), mark: 'once' } as const
      const logged: BranchKey[] = []
      for (; sample !== undefined && oldRows > 0 && logged.length < limit; oldRows -= 1)
        logged.push({ ...sample, id: makeId(parts, systemRandom.bytes(12)) })
      return { deleted: 0, logged, last: logged.at(-1)?.id }
    },
    async forget() {},
    explain: () => undefined,
    async stop() {},
  }
}
