import { type BranchSnapshot, ResourceRefusal, type SnapshotFacts } from '@verdict/participant'
import { type GroupId, groupOf, reasonCodes, type TransactionId } from '@verdict/protocol'
import type { Environment, Reader } from '../environment.ts'
import { LmdbReadOnlyError } from '../errors.ts'
import { checkKey } from '../key.ts'
import { maxListed, maxSnapshots } from '../limits.ts'
import type { LockClock } from '../locks.ts'
import {
  checkListLimit,
  type LmdbEntry,
  type LmdbListOptions,
  type LmdbStore,
  listCommitted,
  plain,
} from '../transaction.ts'
import type { Gate } from './gate.ts'

/** What the snapshots of one store share. */
export interface SnapshotContext {
  readonly environment: Environment
  readonly gate: Gate
  readonly clock: LockClock
  /** The snapshots that have joined and not ended. */
  readonly joined: Set<LmdbSnapshot>
}

/**
 * A branch as a snapshot: a read transaction of LMDB, which takes none of the store's locks. The writes of open and
 * prepared branches are not among the data, so it cannot see them. A timer is enough to open the gate, because all
 * commits of a store run in this process.
 */
export class LmdbSnapshot implements BranchSnapshot, LmdbStore {
  readonly #context: SnapshotContext
  readonly #opened = Promise.withResolvers<void>()
  /** Set while this snapshot keeps the gate closed. */
  #timer: ReturnType<LockClock['after']> | undefined
  #withinMs = 0
  #reader: Reader | undefined
  #hasEnded = false

  constructor(context: SnapshotContext) {
    this.#context = context
  }

  /** Undefined before the pin. */
  get reader(): Reader | undefined {
    return this.#reader
  }

  async join(): Promise<void> {
    this.#checkNotEnded()
    const { joined } = this.#context
    if (joined.size >= maxSnapshots) {
      const message = `The LMDB store has ${maxSnapshots} open snapshots, which is the limit (not configurable). Try again.`
      throw refusal(message, reasonCodes.overloaded)
    }
    joined.add(this)
  }

  async close(withinMs: number): Promise<void> {
    this.#checkNotEnded()
    this.#withinMs = withinMs
    this.#startTimer()
    await this.#context.gate.closeUntil(this.#opened.promise)
    this.#keepClosed()
  }

  async pin(): Promise<void> {
    this.#keepClosed()
    this.#reader = this.#context.environment.openReader()
  }

  async reopen(): Promise<SnapshotFacts> {
    this.#keepClosed()
    this.#openGate()
    return { groups: groupsIn(this.#pinned), marks: {} }
  }

  /** Opens the gate, and releases the read transaction. Idempotent. */
  end(): void {
    this.#hasEnded = true
    this.#openGate()
    this.#reader?.release()
    this.#context.joined.delete(this)
  }

  async get(key: string): Promise<unknown> {
    checkKey(key)
    return plain(this.#pinned.get('data', key))
  }

  async list(options: LmdbListOptions = {}): Promise<readonly LmdbEntry[]> {
    checkListLimit(options.limit ?? maxListed)
    return listCommitted(this.#pinned, options)
  }

  async getForUpdate(key: string): Promise<never> {
    throw new LmdbReadOnlyError(key, true)
  }

  async put(key: string): Promise<never> {
    throw new LmdbReadOnlyError(key, true)
  }

  async delete(key: string): Promise<never> {
    throw new LmdbReadOnlyError(key, true)
  }

  get #pinned(): Reader {
    if (this.#reader === undefined) throw new Error('broken invariant: a snapshot is read before its pin')
    return this.#reader
  }

  /** Starts the time limit again, and throws if the gate has opened. */
  #keepClosed(): void {
    this.#checkNotEnded()
    if (this.#timer === undefined)
      throw refusal(`A one-phase commit or a step of the snapshot took longer than ${this.#withinMs} ms.`)
    this.#startTimer()
  }

  #startTimer(): void {
    this.#timer?.cancel()
    this.#timer = this.#context.clock.after(this.#withinMs, () => this.#openGate())
  }

  #openGate(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#opened.resolve()
  }

  #checkNotEnded(): void {
    if (this.#hasEnded) throw refusal('The branch ended while its snapshot was opened.')
  }
}

/**
 * Finds the groups of all ended branches, with one read for each. The ids of a group begin with its own id and `_`, and
 * a backtick is the next character.
 */
function groupsIn(reader: Reader): readonly GroupId[] {
  const groups: GroupId[] = []
  for (let after = ''; ; after = `${groups.at(-1)}\``) {
    const [row] = reader.range('ended', { after })
    if (row === undefined) return groups
    groups.push(groupOf(row.key as TransactionId))
  }
}

function refusal(message: string, code: string = reasonCodes.resourceRefused): ResourceRefusal {
  return new ResourceRefusal({ code, message, retryable: true })
}
