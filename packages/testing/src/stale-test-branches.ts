import type { Resource } from '@verdict/participant'
import { type GroupId, groupOf, parseGroupId } from '@verdict/protocol'
import { localInstances, testGroupPrefix } from '@verdict/protocol/internal'
import { type Random, systemRandom, type World } from '@verdict/runtime'

// A killed test leaves prepared branches with their locks in a real database, and the group that could end them is gone. So the id of a test's group
// names its process: 20 bits spell a word, 22 are the process id, and 22 are random.

const alphabet = 'abcdefghijklmnopqrstuvwxyz234567'
const pidBits = 22n
const chanceBits = 22n

const numberOf = (text: string): bigint =>
  Array.from(text).reduce((sum, letter) => sum * 32n + BigInt(alphabet.indexOf(letter)), 0n)

/** Random numbers for a new group's manifest, whose incarnation contains the process id. */
export function testGroupRandom(pid: number = process.pid): Random {
  const encodedPid = BigInt(pid) < 1n << pidBits ? BigInt(pid) : 0n // 0 counts as running
  return {
    ...systemRandom,
    bytes(length) {
      const bytes = Buffer.from(systemRandom.bytes(length))
      const chance = bytes.readBigUInt64BE() & ((1n << chanceBits) - 1n)
      bytes.writeBigUInt64BE((((numberOf(testGroupPrefix) << pidBits) | encodedPid) << chanceBits) | chance)
      return bytes
    },
  }
}

/** Whether a group ran in a test process that has ended. */
function isStale(group: GroupId): boolean {
  const { incarnation } = parseGroupId(group)
  if (!incarnation.startsWith(testGroupPrefix)) return false
  const spare = BigInt(incarnation.length * 5 - 64)
  const pid = Number((numberOf(incarnation) >> (spare + chanceBits)) & ((1n << pidBits) - 1n))
  try {
    process.kill(pid, 0)
    return false
  } catch (error) {
    return error instanceof Error && 'code' in error && error.code === 'ESRCH'
  }
}

/** Younger branches may belong to a test in another container, which has other process ids. */
const leastAgeMs = 1_000

/** A running test runs its calls sooner than this, even in another container. */
const leastDueMs = 10_000

/** More branches than a server prepares in a test. */
const maxAbandoned = 1_000

/** Rolls back the branches of killed tests. Branches of any other group stay. */
export async function rollBackStaleBranches(resource: Resource<object>): Promise<void> {
  const held = await resource.inDoubt(leastAgeMs, maxAbandoned)
  const abandoned = held.filter(({ id }) => isStale(groupOf(id)))
  await Promise.all(abandoned.map((branch) => resource.finish(branch, 'aborted')))
}

/** Deletes the deferred calls of killed tests. No other test runs them, since they belong to another group. */
export async function dropStaleCalls({ bus }: World): Promise<void> {
  for (const instance of localInstances) if (instance.bus === bus) await instance.calls.drop(isStale, leastDueMs)
}
