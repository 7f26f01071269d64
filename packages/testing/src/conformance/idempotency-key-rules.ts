import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import type {
  BranchNote,
  CommitResult,
  KeyClaim,
  NewKey,
  OpenBranch,
  PrepareResult,
  Resource,
} from '@verdict/participant'
import { keyTaken } from '@verdict/participant/internal'
import { maxPayloadBytes, type Payload } from '@verdict/protocol'
import type { Rule } from './rule.ts'
import { type StoreFixture, until } from './store-fixture.ts'

type KeyedNote = BranchNote & { readonly idempotencyKey: NewKey }

const ways = ['prepare', 'commit'] as const
type Way = (typeof ways)[number]

const keepMs = 600_000 // longer than any rule takes

/** Rules of the contract for idempotency keys. */
export const idempotencyKeyRules: readonly Rule[] = [
  keyRule('a claim makes it busy until the branch ends, and stores nothing', async (fixture, resource) => {
    for (const way of ['rollback', 'commit'] as const) {
      const note = keyedNote(fixture)
      const branch = await openClaimed(resource, note)
      assert.deepEqual(await probe(resource, note), { kind: 'busy' })
      await (way === 'rollback' ? branch.rollback() : end(branch, way, fixture.note()))
      await assertFree(resource, note)
    }
  }),
  keyRule('it is busy while prepared, and free after an abort or a discard', async (fixture, resource) => {
    for (const ending of ['aborted', 'discarded'] as const) {
      const note = await prepareKey(resource, keyedNote(fixture))
      assert.deepEqual(await probe(resource, note), { kind: 'busy' })
      assert.equal(await resource.finish(note, ending), 'done')
      await assertFree(resource, note)
      await commitKey(resource, keyedNote(fixture, { hash: note.idempotencyKey.hash }))
    }
  }),
  keyRule('it stays busy or stored after a crash of the store', async (fixture, resource) => {
    const stored = await commitKey(resource, keyedNote(fixture))
    const toCommit = await prepareKey(resource, keyedNote(fixture))
    const toAbort = await prepareKey(resource, keyedNote(fixture))
    const restarted = await fixture.crash()
    await assertStored(restarted, stored)
    assert.deepEqual(await probe(restarted, toCommit), { kind: 'busy' })
    assert.equal(await restarted.finish(toCommit, 'committed'), 'done')
    assert.equal(await restarted.finish(toAbort, 'aborted'), 'done')
    await assertStored(restarted, toCommit)
    await assertFree(restarted, toAbort)
  }),
  ...ways.flatMap((way) => [
    keyRule(`${way} stores it with the effects, the id and the largest value`, async (fixture, resource) => {
      const note = keyedNote(fixture, { value: randomValue(maxPayloadBytes) })
      const branch = await openClaimed(resource, note)
      const earlier = await fixture.open(resource)
      await fixture.store.write(branch.session, 'a', 'new')
      assert.equal((await end(branch, way, note)).kind, way === 'prepare' ? 'prepared' : 'committed')
      if (way === 'prepare') assert.equal(await resource.finish(note, 'committed'), 'done')
      await fixture.assertCommitted('a', 'new')
      await assertStored(resource, note)
      assert.equal(
        (await earlier.claimKey?.(note.idempotencyKey.hash))?.kind,
        'stored',
        'the claim of an earlier branch',
      )
      await earlier.rollback()
      await assertStored(await fixture.start(), note)
    }),
    keyRule(`${way} is refused if it is prepared or stored, even without any claim`, async (fixture, resource) => {
      await assertFree(resource, keyedNote(fixture)) // a store may create its table at the first claim
      const first = keyedNote(fixture)
      await fixture.prepared(resource, 'a', 'first', first)
      for (const state of ['prepared', 'stored']) {
        if (state === 'stored') assert.equal(await resource.finish(first, 'committed'), 'done')
        const second = keyedNote(fixture, { hash: first.idempotencyKey.hash })
        const result = await end(await fixture.written(resource, 'b', 'second'), way, second)
        assert.equal(result.kind === 'refused' ? result.reason.code : result.kind, keyTaken.code)
        await fixture.assertNoEffect(resource, 'b')
      }
      await assertStored(resource, first)
    }),
  ]),
  keyRule('a branch that has nothing else to write is never read-only', async (fixture, resource) => {
    await commitKey(resource, keyedNote(fixture))
    const note = keyedNote(fixture)
    const result = await (await openClaimed(resource, note)).prepare(note)
    assert.ok(result.kind === 'prepared' && !result.locksOnly, 'the branch must be prepared as a writer')
    assert.equal(await resource.finish(note, 'committed'), 'done')
    await assertStored(resource, note)
  }),
  keyRule('it shows an operator that its transaction has committed', async (fixture, resource) => {
    if (resource.findKeysOf === undefined) return
    assert.deepEqual(await resource.findKeysOf([fixture.note().id]), [], 'before the first key')
    const prepared = await prepareKey(resource, keyedNote(fixture))
    const committed = await commitKey(resource, keyedNote(fixture))
    assert.deepEqual(await resource.findKeysOf([prepared.id, committed.id, fixture.note().id]), [committed.id])
    assert.equal(await resource.finish(prepared, 'aborted'), 'done')
  }),
  keyRule('a claimed, prepared or busy key blocks no other key', async (fixture, resource) => {
    const prepared = await prepareKey(resource, keyedNote(fixture))
    const holder = await openClaimed(resource, keyedNote(fixture))
    const repeat = await fixture.open(resource)
    assert.deepEqual(await repeat.claimKey?.(prepared.idempotencyKey.hash), { kind: 'busy' })
    // One hash on each side of the others, because a store may lock the gaps of its index.
    for (const start of ['0000', 'ffff'])
      await commitKey(resource, keyedNote(fixture, { hash: start + randomHash().slice(start.length) }))
    await Promise.all([holder.rollback(), repeat.rollback()])
  }),
  keyRule('only expired keys are deleted, in bounded batches, beside a prepared key', async (fixture, resource) => {
    const shortLived = (): KeyedNote => keyedNote(fixture, { keepMs: 1 })
    const prepared = await prepareKey(resource, shortLived())
    const expired = [shortLived(), shortLived(), shortLived()]
    for (const note of expired) await commitKey(resource, note)
    const kept = await commitKey(resource, keyedNote(fixture))
    let total = 0
    const deleteBatch = async (): Promise<void> => {
      const count = (await resource.deleteExpiredKeys?.(2)) ?? 0
      assert.ok(count <= 2, `a batch of 2 has deleted ${count} keys`)
      total += count
    }
    await until(deleteBatch, () => total >= expired.length, 'expired keys are not deleted')
    for (const { idempotencyKey: key } of expired) await commitKey(resource, keyedNote(fixture, { hash: key.hash }))
    assert.equal(await resource.deleteExpiredKeys?.(2), 0, 'a key was deleted before it expired')
    await assertStored(resource, kept)
    assert.equal(await resource.finish(prepared, 'committed'), 'done')
    await assertStored(resource, prepared)
  }),
]

/** Whether the resource has both methods for keys. A wrapper may pass on only one of them. */
export async function storesKeys(resource: Resource<object>): Promise<boolean> {
  const branch = await openBranch(resource)
  await branch.rollback()
  return branch.claimKey !== undefined && resource.deleteExpiredKeys !== undefined
}

function keyRule(title: string, check: Rule['check']): Rule {
  return {
    sentence: `idempotency key: ${title}`,
    async check(fixture, resource) {
      if (await storesKeys(resource)) await check(fixture, resource)
    },
  }
}

function keyedNote(fixture: Pick<StoreFixture<object>, 'note'>, overrides: Partial<NewKey> = {}): KeyedNote {
  const key = { hash: randomHash(), fingerprint: randomHash(), value: randomValue(8), keepMs, ...overrides }
  return { ...fixture.note(), idempotencyKey: key }
}

function randomHash(): string {
  return randomBytes(32).toString('hex')
}

function randomValue(length: number): Payload {
  return new Uint8Array(randomBytes(length)) as Payload
}

/** The lock timeout is long, so that a claim that waits for it makes the test time out. */
function openBranch<Session extends object>(resource: Resource<Session>): Promise<OpenBranch<Session>> {
  return resource.open({ lockTimeoutMs: keepMs })
}

async function openClaimed<Session extends object>(
  resource: Resource<Session>,
  { idempotencyKey: key }: KeyedNote,
): Promise<OpenBranch<Session>> {
  const branch = await openBranch(resource)
  assert.deepEqual(await branch.claimKey?.(key.hash), { kind: 'claimed' })
  return branch
}

function end(branch: OpenBranch<object>, way: Way, note: BranchNote): Promise<PrepareResult | CommitResult> {
  return way === 'prepare' ? branch.prepare(note) : branch.commit({ ...note, rowAlways: false })
}

async function prepareKey(resource: Resource<object>, note: KeyedNote): Promise<KeyedNote> {
  assert.equal((await end(await openClaimed(resource, note), 'prepare', note)).kind, 'prepared')
  return note
}

async function commitKey(resource: Resource<object>, note: KeyedNote): Promise<KeyedNote> {
  assert.deepEqual(await end(await openClaimed(resource, note), 'commit', note), { kind: 'committed' })
  await assertStored(resource, note)
  return note
}

/** Claims the key in a branch that is then rolled back. */
async function probe(resource: Resource<object>, { idempotencyKey: key }: KeyedNote): Promise<KeyClaim | undefined> {
  const branch = await openBranch(resource)
  try {
    return await branch.claimKey?.(key.hash)
  } finally {
    await branch.rollback()
  }
}

async function assertFree(resource: Resource<object>, note: KeyedNote): Promise<void> {
  assert.deepEqual(await probe(resource, note), { kind: 'claimed' })
}

async function assertStored(resource: Resource<object>, note: KeyedNote): Promise<void> {
  const claim = await probe(resource, note)
  assert.ok(claim?.kind === 'stored', `the key is ${claim?.kind}, but it must be stored`)
  assert.deepEqual([claim.id, claim.fingerprint], [note.id, note.idempotencyKey.fingerprint])
  assert.equal(Buffer.compare(claim.value, note.idempotencyKey.value), 0, 'the stored value has changed')
}
