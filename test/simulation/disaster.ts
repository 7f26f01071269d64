import { groupIdOf } from '@verdict/coordinator'
import { decodeCommand, recordOf, restoreIn } from '@verdict/coordinator/internal'
import { parseId, type TransactionId } from '@verdict/protocol'
import type { Entry, LogStore, ReplicaId } from '@verdict/raft'
import { openSimulatedStore, succeedSimulatedStore } from '@verdict/raft/internal'
import type { DepartingMessage, Disk, SeededRandom, SimulatedProcess, Simulation } from '@verdict/runtime/simulated'
import { nameOf, newReplicaId } from '../../packages/server/src/replica/replica-id.ts'
import type { Group } from './group.ts'
import type { Members } from './members.ts'
import { outcomesIn, readMessage } from './read-message.ts'

/** When the disks are lost, as fractions of the time in which faults are injected. */
const [earliest, latest] = [0.2, 0.9]
/** How long the group is down before it is restored. */
const [minGoneMs, maxGoneMs] = [100, 5_000]
/** How often one disk is left. Its store is then the backup. */
const oneIsLeft = 0.3
/** How often, of those, all replicas are stopped first and the leader's disk is left. */
const allAreStopped = 0.5
/** How long a replica may take to stop. */
const maxStopMs = 3_000
/** How often the disks are lost just when one process was sent a commit, and no other. */
const atCommit = 0.7
/** How long to wait for the first backup. */
const pauseMs = 200

type Contents = ReadonlyMap<string, Uint8Array>

interface Backup {
  readonly contents: Contents
  readonly atMs: number
}

/** The group after the restore. */
interface Restored {
  /** The first epoch after the restore: ids of before have older ones. */
  readonly epoch: number
  /** The store of the restored replica. */
  readonly store: LogStore
  readonly backupAtMs: number
  /** Transactions that the backup's log decides after its last applied entry. */
  readonly later: ReadonlySet<TransactionId>
}

/**
 * Loses the disks of all replicas at one moment, and restores the group from a copy of one by the code of `verdict
 * group restore` (rule R13). Knows the ids that the copy lacks: the invariants excuse the consequences for these, and
 * nothing else.
 */
export class Disaster {
  /** The ids whose branches the operator has aborted as those of another attempt than the committed one. */
  readonly abortedAsOtherAttempt = new Set<TransactionId>()
  readonly #simulation: Simulation
  readonly #group: Group
  readonly #members: Members
  readonly #random: SeededRandom
  readonly #perSecond: number
  readonly #epochMs: number
  readonly #listeners: (() => void)[] = []
  /** The message that triggers the loss, once it is due: an outcome to a participant, or a reply to a client. */
  #trigger: 'outcome' | 'decided' | undefined
  #backup: Backup | undefined
  #restored: Restored | undefined
  #wasStopped = false

  /** `perSecond` is the rate at which replicas' disks are copied, `epochMs` the length of an epoch. */
  constructor(group: Group, members: Members, { perSecond, epochMs }: { perSecond: number; epochMs: number }) {
    this.#simulation = group.simulation
    this.#group = group
    this.#members = members
    this.#random = group.simulation.random.fork('disaster')
    this.#perSecond = perSecond
    this.#epochMs = epochMs
  }

  /** Copies disks from now on, and loses all of them once within `faultPeriodMs`. */
  start(faultPeriodMs: number): void {
    this.#copyLater()
    this.#simulation.network.intercept((message) => this.#intercept(message))
    const lostAtMs = this.#random.between(earliest, latest) * faultPeriodMs
    this.#simulation.plan(lostAtMs, () => {
      if (this.#random.chance(atCommit)) this.#trigger = this.#random.pick(['outcome', 'decided'])
      else this.#loseDisks()
    })
    this.#simulation.plan(latest * faultPeriodMs, () => this.#trigger !== undefined && this.#loseDisks())
  }

  /**
   * Lets one message with a commit pass, to a participant or a client, and loses all others. Then the disks are gone.
   */
  #intercept(message: DepartingMessage): 'lose' | 'pass' {
    if (this.#trigger === undefined || !this.#group.hasHad(message.from)) return 'pass'
    if (!outcomesIn(message).some(({ outcome }) => outcome === 'committed')) return 'pass'
    if (readMessage(message)?.type !== this.#trigger) return 'lose'
    this.#loseDisks()
    return 'pass'
  }

  onRestored(listener: () => void): void {
    this.#listeners.push(listener)
  }

  /** Whether the id is older than the restore, so that the group may have lost its record. */
  isOfBefore(id: TransactionId): boolean {
    return this.#restored !== undefined && parseId(id).epoch < this.#restored.epoch
  }

  /** Whether the id is older than the restore, and the backup has no record of it. */
  hasLost(id: TransactionId): boolean {
    return this.isOfBefore(id) && this.#restored !== undefined && recordOf(this.#restored.store, id) === undefined
  }

  /** Whether the backup's log decides the transaction in an entry that was not applied there. */
  hasInLog(id: TransactionId): boolean {
    return this.#restored?.later.has(id) === true
  }

  /**
   * Whether the group was restored from the store of a leader that was stopped. That store has every outcome that was
   * sent.
   */
  get wasStopped(): boolean {
    return this.#wasStopped
  }

  /** Age of the backup. */
  get lostMs(): number {
    return this.#restored === undefined ? 0 : this.#simulation.nowMs - this.#restored.backupAtMs
  }

  #copyLater(): void {
    this.#simulation.plan((this.#random.fraction() * 2_000) / this.#perSecond, () => {
      if (this.#group.isGone || this.#restored !== undefined) return
      const { disk } = this.#random.pick(this.#group.replicas)
      this.#backup = this.#copyOf(disk) ?? this.#backup
      this.#copyLater()
    })
  }

  /** Copies the disk if its replica has applied anything. */
  #copyOf(disk: SimulatedProcess['disk']): Backup | undefined {
    const contents = disk.snapshot()
    const group = groupIdOf(this.#group.manifest)
    const replica = disk.name as ReplicaId
    const { replicas } = this.#group.manifest
    const members = replicas.includes(replica) ? replicas : []
    const { state } = openSimulatedStore({ disk: readOnly(contents), group, replica, members })
    return state.appliedIndex === 0 ? undefined : { contents, atMs: this.#simulation.nowMs }
  }

  #loseDisks(): void {
    this.#trigger = undefined
    const left = this.#random.chance(oneIsLeft) ? this.#random.pick(this.#group.replicas) : undefined
    const leader = left && this.#random.chance(allAreStopped) ? this.#leader() : undefined
    if (leader === undefined) {
      this.#loseAll(left)
      return
    }
    this.#simulation.note('disaster', `all replicas are stopped, and the disk of ${leader.name} is left`)
    for (const coordinator of this.#group.running()) void coordinator.stop()
    this.#simulation.plan(maxStopMs, () => {
      this.#wasStopped = true
      this.#loseAll(leader)
    })
  }

  /** The leader of the latest term, whose log has all that was ever committed. */
  #leader(): SimulatedProcess | undefined {
    const leading = this.#group
      .running()
      .map((coordinator) => coordinator.status())
      .filter(({ role }) => role === 'leader')
    const latest = leading.toSorted((one, other) => other.term - one.term)[0]
    return this.#group.replicas.find(({ name }) => name === latest?.replica)
  }

  #loseAll(left: SimulatedProcess | undefined): void {
    const backup = (left && !this.#group.isLost(left) && this.#copyOf(left.disk)) || this.#backup
    if (backup === undefined) {
      this.#simulation.plan(pauseMs, () => this.#loseAll(undefined))
      return
    }
    this.#simulation.note('disaster', 'all disks of the group are gone')
    this.#group.loseAll()
    this.#simulation.plan(this.#random.between(minGoneMs, maxGoneMs), () => this.#restore(backup))
  }

  /** Restores on a separate machine, not on that of the replica. */
  #restore({ contents, atMs }: Backup): void {
    const { manifest } = this.#group
    const replica = newReplicaId(nameOf(this.#random.pick(manifest.replicas)), this.#random) as ReplicaId
    const machine = this.#simulation.process('restoring', async ({ clock, random, disk }) => {
      const { laterEntries, ...identity } = await succeedSimulatedStore(disk, replica)
      const known = openSimulatedStore({ disk: readOnly(machine.disk.snapshot()), ...identity })
      const store = openSimulatedStore({ disk, ...identity })
      const wallMs = clock.wallMs()
      const epochMs = this.#epochMs
      const restoring = { manifest, replica, store, wallMs, epochMs, laterEntries }
      const epoch = await restoreIn({ clock, random }, restoring)
      const begun = openSimulatedStore({ disk: readOnly(machine.disk.snapshot()), ...identity })
      this.#restored = { epoch, store: begun, backupAtMs: atMs, later: new Set(laterEntries.flatMap(idOfDecision)) }
      this.#members.beginAgain(replica, known.lastIndex)
      this.#group.beginAgain(replica, machine.disk.snapshot())
      this.#simulation.note('disaster', `${replica} goes on in epoch ${epoch}`)
      for (const listener of this.#listeners) listener()
    })
    machine.disk.restore(contents)
    machine.start()
  }
}

function idOfDecision({ kind, command }: Entry): readonly TransactionId[] {
  const decoded = kind === 'command' ? decodeCommand(command) : undefined
  return decoded?.kind === 'decide' || decoded?.kind === 'decideUnder' ? [decoded.decision.id] : []
}

function readOnly(contents: Contents): Disk {
  return {
    get: (key) => contents.get(key),
    list: (prefix = '') => [...contents].filter(([key]) => key.startsWith(prefix)).toSorted(byKey),
    commit: () => Promise.reject(new Error('A backup is read-only.')),
  }
}

function byKey([one]: readonly [string, unknown], [other]: readonly [string, unknown]): number {
  return one < other ? -1 : 1
}
