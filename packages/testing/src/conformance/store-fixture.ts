import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import type { BranchNote, OpenBranch, PrepareResult, Resource, ResourceFacts, Row } from '@verdict/participant'
import {
  type Digest,
  type Epoch,
  encodePayload,
  type GroupId,
  groupId,
  groupName,
  makeId,
  makeIncarnation,
  makeToken,
  ownerName,
  participantName,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import { timers } from '@verdict/runtime'
import { processClock, sleep } from '@verdict/runtime/internal'
import type { StoreUnderTest } from './harness.ts'

/** Short, since some tests wait for this time-out. */
const lockTimeoutMs = 150

const patienceMs = 5_000 // far longer than any store takes
const digestLength = 26

/** A store under test, with methods that bring branches into the states of the rules. */
export class StoreFixture<Session extends object> {
  readonly store: StoreUnderTest<Session>
  /**
   * The group of the branch keys of `aged`. Each fixture has its own, since several stores may share one server, where
   * names of prepared branches must differ.
   */
  readonly group: GroupId
  readonly #incarnation = makeIncarnation(randomBytes(8))
  readonly #started: Resource<Session>[] = []
  #facts: ResourceFacts | undefined

  constructor(store: StoreUnderTest<Session>) {
    this.store = store
    this.group = groupId(groupName('main'), this.#incarnation)
  }

  /** What `start` of the last instance returned. */
  get facts(): ResourceFacts {
    assert.ok(this.#facts, 'no instance was started')
    return this.#facts
  }

  /** Starts another instance. If the store allows only one, the instance before is stopped first. */
  async start(): Promise<Resource<Session>> {
    if (!this.store.isShared) await this.stop()
    const resource = await this.store.instance()
    this.#facts = await resource.start({ participant: participantName('payments') })
    this.#started.push(resource)
    return resource
  }

  /** Kills the store, starts it again, and starts a new instance on it. */
  async crash(): Promise<Resource<Session>> {
    await this.store.crash()
    this.#started.length = 0
    return this.start()
  }

  /** Stops all instances. */
  async stop(): Promise<void> {
    for (const resource of this.#started.splice(0)) await resource.stop()
  }

  async dispose(): Promise<void> {
    try {
      await this.stop()
    } finally {
      await this.store.dispose()
    }
  }

  /** Makes a branch note with unique values, except for the given ones. */
  note(overrides: Partial<BranchNote> = {}): BranchNote {
    return { id: makeTransactionId(), digest: makeDigest(), token: makeToken<Token>(randomBytes(12)), ...overrides }
  }

  /** Makes a note of the fixture's group with this epoch. */
  aged(epoch: number): BranchNote {
    return this.note({ id: makeTransactionId(epoch as Epoch, this.#incarnation) })
  }

  /** Raises the floor of the fixture's group. */
  raise(resource: Resource<Session>, floor: number): Promise<'raised' | 'stood'> {
    return resource.raiseFloor(this.group, floor as Epoch)
  }

  /** Collects all rows of the fixture's group below its floor, page by page. */
  async collect(resource: Resource<Session>, limit: number): Promise<{ deleted: number; logged: TransactionId[] }> {
    const all = { deleted: 0, logged: [] as TransactionId[] }
    let after: TransactionId | undefined
    do {
      const { deleted, logged, last } = await resource.collect(this.group, limit, after)
      assert.ok(deleted + logged.length <= limit, `a page of ${limit} has ${deleted} deleted, ${logged.length} logged`)
      all.deleted += deleted
      all.logged.push(...logged.map(({ id }) => id))
      after = last
    } while (after !== undefined)
    return all
  }

  /** Commits or aborts a branch of the fixture's group that has written a value under its own key. */
  async ended(resource: Resource<Session>, epoch: number, state: 'committed' | 'aborted'): Promise<BranchNote> {
    const note = this.aged(epoch)
    await this.prepared(resource, note.id, 'first', note)
    assert.equal(await resource.finish(note, state), 'done')
    return note
  }

  /** Results of a one-shot transaction. */
  results(text: string): NonNullable<BranchNote['results']> {
    return [encodePayload({ text }, 'a result')]
  }

  open(resource: Resource<Session>, readOnly = false): Promise<OpenBranch<Session>> {
    return resource.open({ lockTimeoutMs, readOnly })
  }

  /** Opens a branch and writes the value. */
  async written(resource: Resource<Session>, key: string, value: string): Promise<OpenBranch<Session>> {
    const branch = await this.open(resource)
    await this.store.write(branch.session, key, value)
    return branch
  }

  /** Opens a branch, writes the value and prepares. */
  async prepare(resource: Resource<Session>, note: BranchNote, key: string, value: string): Promise<PrepareResult> {
    return (await this.written(resource, key, value)).prepare(note)
  }

  /** As `prepare`, and checks that the branch is prepared. */
  async prepared(
    resource: Resource<Session>,
    key: string,
    value: string,
    note: BranchNote = this.note(),
  ): Promise<BranchNote> {
    assert.equal((await this.prepare(resource, note, key, value)).kind, 'prepared')
    return note
  }

  /** Opens a branch, writes the value, and checks that it commits in one phase. */
  async committed(
    resource: Resource<Session>,
    key: string,
    value: string,
    note: BranchNote = this.note(),
  ): Promise<BranchNote> {
    const branch = await this.written(resource, key, value)
    assert.deepEqual(await branch.commit({ ...note, rowAlways: false }), { kind: 'committed' })
    return note
  }

  /** Looks up a row until its state is not `underway`, which is only temporary. */
  async look(resource: Resource<Session>, id: TransactionId): Promise<Row> {
    return until(
      () => resource.look(id),
      (row) => row.state !== 'underway',
      'look still returns underway',
    )
  }

  /** Checks that no lock is held on a key: a branch gets it, and releases it. */
  async assertFree(resource: Resource<Session>, key: string): Promise<void> {
    assert.ok(!(await this.isLocked(resource, key)), `the lock of ${key} is still held`)
  }

  /** Checks that a lock is held on a key, and that the resource reports it as a lock time-out. */
  async assertLocked(resource: Resource<Session>, key: string): Promise<void> {
    assert.ok(
      await this.isLocked(resource, key),
      `the lock of ${key} is held, so a writer has to fail for a lock time-out`,
    )
  }

  /** Whether a writer is blocked on a key. */
  async isLocked(resource: Resource<Session>, key: string): Promise<boolean> {
    const branch = await this.open(resource)
    try {
      await this.store.write(branch.session, key, 'the lock is free')
      return false
    } catch (error) {
      if (resource.explain(error)?.code === 'lock-timeout') return true
      throw error
    } finally {
      await branch.rollback()
    }
  }

  /** Checks that nothing is left of a branch that has written a key: neither the value nor the lock. */
  async assertNoEffect(resource: Resource<Session>, key: string): Promise<void> {
    await this.assertFree(resource, key)
    await this.assertCommitted(key, undefined)
  }

  /** Checks the committed value of a key; undefined for none. */
  async assertCommitted(key: string, value: string | undefined): Promise<void> {
    assert.equal(await this.store.committed(key), value, `the committed value of ${key}`)
  }
}

// A random group for each fixture: several stores may share one server, where names of prepared branches must differ.
function makeTransactionId(epoch = 1 as Epoch, incarnation = makeIncarnation(randomBytes(8))): TransactionId {
  const group = groupName('main')
  const owner = ownerName('checkout')
  return makeId({ group, incarnation, epoch, owner, mark: 'once' }, randomBytes(12))
}

function makeDigest(): Digest {
  const text: string = makeToken<Token>(randomBytes(12)) + makeToken<Token>(randomBytes(12))
  return text.slice(0, digestLength) as Digest
}

/** Repeats a request until it has the expected result. */
export async function until<T>(request: () => Promise<T>, isDone: (answer: T) => boolean, message: string): Promise<T> {
  const endMs = timers.nowMs() + patienceMs
  for (;;) {
    const answer = await request()
    if (isDone(answer)) return answer
    assert.ok(timers.nowMs() < endMs, message)
    await sleep(processClock, 5)
  }
}

/** The bytes of a payload as an array, to compare them whatever class they have. */
export function bytesOf(payload: Uint8Array): readonly number[] {
  return [...payload]
}
