import { decodeRuns } from '../../src/store/record.ts'
import type { Group, Member } from './group.ts'

type Contents = ReadonlyMap<string, Uint8Array>

/**
 * Replicas that run on older copies of their disks, as after a restored backup. Their promises do not count: invariants
 * are checked against the true disk, which returns at the end.
 */
export class OldCopies {
  readonly #group: Group
  readonly #trueDisks = new Map<Member, Contents>()

  constructor(group: Group) {
    this.#group = group
  }

  /**
   * Starts a replica on a copy, if all others know a higher age, and none joins later that does not. Each running
   * replica must detect the copy, since none is certain to run later.
   */
  start(member: Member, copy: Contents): boolean {
    const { members, config, invariants } = this.#group
    const others = members.filter((other) => other !== member)
    const isKnown = others.every((other) => knownAge(other, member) > ageOf(copy) + 1)
    if (config.faultRates.membershipChange > 0 || this.#trueDisks.size > 0 || !isKnown) return false
    const { process, id } = member
    process.crash()
    const contents = process.disk.snapshot()
    this.#trueDisks.set(member, contents)
    invariants.add(id, { name: id, contents, revision: 0 })
    member.outdated = true
    process.disk.restore(copy)
    process.start()
    return true
  }

  /** Restores the true disk of one replica, or of all. */
  end(only?: Member): void {
    for (const [member, contents] of this.#trueDisks) {
      if (only !== undefined && member !== only) continue
      const { process, id } = member
      process.crash()
      process.disk.restore(contents)
      this.#trueDisks.delete(member)
      this.#group.invariants.add(id, process.disk)
      member.outdated = false
      process.start()
    }
  }
}

function ageOf(contents: Contents): number {
  return decodeRuns(contents.get('raft/runs'), 'the disk').starts
}

function knownAge({ process }: Member, { id }: Member): number {
  return decodeRuns(process.disk.contents.get('raft/runs'), 'the disk').peerStarts.get(id) ?? 0
}
