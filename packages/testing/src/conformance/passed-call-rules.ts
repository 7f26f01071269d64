import assert from 'node:assert/strict'
import type { BranchNote, DeferredCallStore, NewCall, OpenBranch, Resource } from '@verdict/participant'
import { type CallKey, encodePayload, type GroupId, groupOf, participantName } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { rule } from './deferred-call-rules.ts'
import type { Rule } from './rule.ts'
import { type StoreFixture, until } from './store-fixture.ts'

const mailer = participantName('mailer')
const stock = participantName('stock')
const trace = { traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01' }

function calling(note: BranchNote, n: number, overrides: Partial<NewCall> = {}): NewCall {
  const input = encodePayload({ order: n }, 'an input')
  return { key: callKey(note.id, n), operation: 'send', input, called: mailer, ...overrides }
}

/** Commits a branch that stores these calls for other participants. */
async function storeCalls<Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
  callsOf: (note: BranchNote) => readonly NewCall[],
): Promise<BranchNote> {
  const note = fixture.note()
  const branch = await fixture.open(resource)
  const ended = await branch.commit({ ...note, calls: callsOf(note), rowAlways: false })
  assert.deepEqual(ended, { kind: 'committed' })
  return note
}

interface TakeLimits {
  readonly limit?: number
  readonly skip?: number
  readonly maxBytes?: number
}

/** The keys of the calls to the mailer that a branch takes in order to forward them. */
async function take(
  { session }: OpenBranch<object>,
  calls: DeferredCallStore,
  group: GroupId,
  { limit = 10, skip = 0, maxBytes = 100_000 }: TakeLimits = {},
): Promise<readonly CallKey[]> {
  const taken = await calls.take(session, { called: mailer, group, limit, skip, maxBytes })
  return taken.map(({ key }) => key)
}

/** Rules of the contract for calls that are stored for other participants (rule R31). */
export const passedCallRules: readonly Rule[] = [
  rule('a call for another participant is due to be passed on at once, and not made here', async (...args) => {
    const [fixture, resource, calls] = args
    const at = new Date(Date.UTC(2100, 0, 1))
    const note = await storeCalls(fixture, resource, (branchNote) => [
      calling(branchNote, 1, { at, trace }),
      calling(branchNote, 2, { called: stock }),
    ])
    const group = groupOf(note.id)
    const { count } = await calls.look({ groups: [group], operations: ['send'] }, 10)
    assert.equal(count, 0)
    const found = await calls.destinations([group], 10)
    assert.deepEqual(found.map(({ called }) => called).toSorted(), [mailer, stock])
    assert.ok(found.every(({ dueForMs }) => dueForMs >= 0 && dueForMs < 60_000))
    assert.deepEqual(await calls.destinations([fixture.group], 10), [], 'calls of another group')
    const branch = await fixture.open(resource)
    const [taken, ...others] = await calls.take(branch.session, {
      called: mailer,
      group,
      limit: 10,
      skip: 0,
      maxBytes: 100_000,
    })
    assert.deepEqual(others, [])
    assert.deepEqual([taken?.operation, taken?.at, taken?.trace], ['send', at, trace])
    assert.deepEqual(new Uint8Array(taken?.input ?? []), new Uint8Array(calling(note, 1).input))
    await branch.rollback()
    const { calls: listed } = await calls.list(group)
    assert.deepEqual(listed.map(({ operation }) => operation).toSorted(), ['mailer.send', 'stock.send'])
  }),
  ...(['committed', 'aborted'] as const).map((outcome) =>
    rule(`a call that a prepared branch takes along, if that is ${outcome} after a crash`, async (...args) => {
      const [fixture, resource, calls] = args
      const { id } = await storeCalls(fixture, resource, (branchNote) => [calling(branchNote, 1)])
      const group = groupOf(id)
      const branch = await fixture.open(resource)
      assert.deepEqual(await take(branch, calls, group), [callKey(id, 1)])
      const note = fixture.note()
      assert.equal((await branch.prepare(note)).kind, 'prepared')
      const restarted = await fixture.crash()
      const after = fixture.facts.calls
      assert.ok(after)
      const other = await fixture.open(restarted)
      assert.deepEqual(await take(other, after, group), [], 'it is unknown whether the call was passed on')
      await other.rollback()
      assert.equal(await restarted.finish(note, outcome), 'done')
      const last = await fixture.open(restarted)
      assert.deepEqual(await take(last, after, group), outcome === 'committed' ? [] : [callKey(id, 1)])
      await last.rollback()
    }),
  ),
  ...(['committed', 'aborted'] as const).map((outcome) =>
    rule(`a received call is remembered only with its branch, which is ${outcome} after a crash`, async (...args) => {
      const [fixture, resource, { received }] = args
      if (received === undefined) return
      const note = fixture.note()
      const key = callKey(note.id, 1)
      const other = callKey(note.id, 2)
      const branch = await fixture.open(resource)
      await received.remember(branch.session, [key], 600_000)
      assert.deepEqual(await branch.prepare(note), { kind: 'prepared' })
      const restarted = await fixture.crash()
      assert.equal(await restarted.finish(note, outcome), 'done')
      const after = fixture.facts.calls
      const next = await fixture.open(restarted)
      const fresh = await after?.received?.remember(next.session, [other, key], 600_000)
      await next.rollback()
      assert.deepEqual(fresh, outcome === 'committed' ? [other] : [other, key])
      assert.deepEqual((await after?.list(groupOf(note.id)))?.calls, [], 'a remembered key is no call')
    }),
  ),
  rule('a received call is remembered once, and until it expires', async (fixture, resource, { received }) => {
    if (received === undefined) return
    const { id } = fixture.note()
    const kept = callKey(id, 1)
    const expired = callKey(id, 2)
    const first = await fixture.open(resource)
    await received.remember(first.session, [kept], 600_000)
    await received.remember(first.session, [expired], 1)
    assert.deepEqual(await first.commit({ ...fixture.note(), rowAlways: false }), { kind: 'committed' })
    await until(
      () => received.deleteExpired(10),
      (count) => count > 0,
      'an expired key is not deleted',
    )
    const second = await fixture.open(resource)
    assert.deepEqual(await received.remember(second.session, [kept, expired], 600_000), [expired])
    await second.rollback()
  }),
  rule('two branches never take the same call along', async (fixture, resource, calls) => {
    const { id } = await storeCalls(fixture, resource, (branchNote) => [calling(branchNote, 1), calling(branchNote, 2)])
    const group = groupOf(id)
    const first = await fixture.open(resource)
    const second = await fixture.open(resource)
    const firstKeys = await take(first, calls, group, { limit: 1 })
    const others = await take(second, calls, group)
    assert.deepEqual([...firstKeys, ...others].toSorted(), [callKey(id, 1), callKey(id, 2)])
    await second.rollback()
    assert.deepEqual(await first.commit({ ...fixture.note(), rowAlways: false }), { kind: 'committed' })
    const third = await fixture.open(resource)
    assert.deepEqual(await take(third, calls, group), others)
    await third.rollback()
  }),
  rule('a branch takes as many calls along as it may, and skips the first', async (fixture, resource, calls) => {
    const { id } = await storeCalls(fixture, resource, (branchNote) => [1, 2, 3].map((n) => calling(branchNote, n)))
    const bytes = calling({ ...fixture.note(), id }, 1).input.length
    const taken = async (options: TakeLimits): Promise<readonly CallKey[]> => {
      const branch = await fixture.open(resource)
      try {
        return await take(branch, calls, groupOf(id), options)
      } finally {
        await branch.rollback()
      }
    }
    const all = await taken({})
    assert.equal(all.length, 3)
    assert.equal((await taken({ limit: 2 })).length, 2)
    assert.equal((await taken({ skip: 1 })).length, 2)
    assert.deepEqual(await taken({ skip: 3 }), [])
    assert.equal((await taken({ maxBytes: 2 * bytes })).length, 2)
    assert.equal((await taken({ maxBytes: 1 })).length, 1, 'the first is taken in any case')
  }),
  rule('a call that exists under its key stays as it is', async (fixture, resource, calls) => {
    const { id } = await storeCalls(fixture, resource, (branchNote) => [calling(branchNote, 1)])
    await storeCalls(fixture, resource, () => [calling({ ...fixture.note(), id }, 1, { operation: 'sendAgain' })])
    const { waiting, calls: listed } = await calls.list(groupOf(id))
    assert.equal(waiting, 1)
    assert.equal(listed[0]?.operation, 'mailer.send')
  }),
]
