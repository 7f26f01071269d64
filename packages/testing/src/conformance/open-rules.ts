import assert from 'node:assert/strict'
import { ResourceRefusal, ResourceUnfitError } from '@verdict/participant'
import { participantName } from '@verdict/protocol'
import type { Rule } from './rule.ts'
import { bytesOf } from './store-fixture.ts'

const mostOpened = 200 // a larger capacity is not tested: opening so many branches would take too long

/** Rules of the contract for `start`, `open`, the session and `rollback`. */
export const openRules: readonly Rule[] = [
  {
    sentence: 'start says how durable the store is, and how many branches an instance may hold',
    async check({ facts }) {
      assert.ok(facts.durability === 'full' || facts.durability === 'weak', `durability ${facts.durability}`)
      assert.ok(Number.isSafeInteger(facts.capacity) && facts.capacity > 0, `capacity ${facts.capacity}`)
    },
  },
  {
    sentence:
      'start says the same store to all instances that share it, over a crash and a failover too, if it says any',
    async check(fixture) {
      const { facts } = fixture
      if (facts.store === undefined) return
      assert.ok(facts.store.place !== '' && facts.store.text !== '', 'store.place and store.text must not be empty')
      if (!fixture.store.isShared) return
      const { place } = facts.store
      await fixture.start()
      assert.equal(fixture.facts.store?.place, place)
      await fixture.crash()
      assert.equal(fixture.facts.store?.place, place)
      await fixture.store.failover?.()
      await fixture.start()
      assert.equal(fixture.facts.store?.place, place)
    },
  },
  {
    sentence: 'start refuses a store that cannot keep its promise, and says what to correct',
    needs: 'unfit',
    async check(_, resource) {
      await assert.rejects(resource.start({ participant: participantName('payments') }), (error) => {
        assert.ok(error instanceof ResourceUnfitError, `start rejects with ${String(error)}, not a ResourceUnfitError`)
        return error.message.length > 0
      })
      await resource.stop()
    },
  },
  {
    sentence: 'start keeps what is in a store that was used before',
    async check(fixture, resource) {
      const note = await fixture.prepared(resource, 'a', 'new')
      const again = await fixture.start()
      assert.equal((await fixture.look(again, note.id)).state, 'prepared')
    },
  },
  {
    sentence: 'open has room for as many branches as start said, and refuses more of them with a reason',
    async check(fixture, resource) {
      const { facts } = fixture
      const room = facts.capacity + (facts.extraCapacity ?? 0)
      const count = Math.min(room, mostOpened)
      const branches = await Promise.all(Array.from({ length: count }, () => fixture.open(resource)))
      if (count === room) {
        await fixture.open(resource).then(
          (extra) => extra.rollback(),
          (error: unknown) => {
            assert.ok(error instanceof ResourceRefusal, `open rejects with ${String(error)}, not a ResourceRefusal`)
            assert.ok(error.reason.code && error.reason.message, 'a refusal has a reason')
          },
        )
      }
      await Promise.all(branches.map((branch) => branch.rollback()))
      await fixture.prepared(resource, 'a', 'new')
    },
  },
  {
    sentence: 'operations see what their own branch wrote, and no others do',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      assert.equal(await fixture.store.read(branch.session, 'a'), 'new')
      await fixture.assertCommitted('a', undefined)
      await branch.rollback()
    },
  },
  {
    sentence: 'bytes are copied as a session writes and reads them: who changes them later does not change the store',
    needs: 'bytes',
    async check(fixture, resource) {
      const { store } = fixture
      if (store.readBytes === undefined) return // the harness is older than this rule
      const branch = await fixture.open(resource)
      const bytes = Uint8Array.of(1, 2, 3)
      await store.writeBytes?.(branch.session, 'a', bytes)
      bytes.fill(0)
      const read = async ({ session }: typeof branch): Promise<void> => {
        const found = await store.readBytes?.(session, 'a')
        assert.deepEqual(found && bytesOf(found), [1, 2, 3])
        found?.fill(0)
      }
      await read(branch)
      await read(branch)
      await branch.commit({ ...fixture.note(), rowAlways: false })
      const next = await fixture.open(resource)
      await read(next)
      await next.rollback()
    },
  },
  {
    sentence: 'session state does not outlive its branch, however that ends',
    needs: 'sessionState',
    async check(fixture, resource) {
      const { store } = fixture
      const initialState = async (): Promise<unknown> => {
        const branch = await fixture.open(resource)
        const state = await store.readSessionState?.(branch.session)
        await branch.rollback()
        return state
      }
      const expected = await initialState()
      const endings: readonly ((branch: Awaited<ReturnType<typeof fixture.open>>) => Promise<unknown>)[] = [
        (branch) => branch.commit({ ...fixture.note(), rowAlways: false }),
        async (branch) => {
          const note = fixture.note()
          await branch.prepare(note)
          await resource.finish(note, 'committed')
        },
        (branch) => branch.rollback(),
        async (branch) => {
          await store.spoil?.(branch.session).catch(() => undefined)
          await branch.prepare(fixture.note())
        },
      ]
      for (const end of endings) {
        const branch = await fixture.written(resource, 'a', 'new')
        await store.changeSessionState?.(branch.session)
        await end(branch)
        assert.deepEqual(await initialState(), expected)
      }
    },
  },
  {
    sentence: 'a crash of the store ends an open branch without effect',
    async check(fixture, first) {
      await fixture.written(first, 'a', 'new')
      const resource = await fixture.crash()
      await fixture.assertNoEffect(resource, 'a')
    },
  },
  {
    sentence: 'rollback ends the branch without effect, its locks are gone when it resolves, and it may be repeated',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      await Promise.all([branch.rollback(), branch.rollback()])
      await fixture.assertFree(resource, 'a')
      await branch.rollback()
      await fixture.assertCommitted('a', undefined)
    },
  },
  {
    sentence: 'rollback ends a branch whose operation still waits for a lock',
    async check(fixture, resource) {
      const holder = await fixture.written(resource, 'a', 'held')
      const branch = await fixture.written(resource, 'b', 'new')
      const waiting = fixture.store.write(branch.session, 'a', 'new').then(
        () => 'went on',
        () => 'failed',
      )
      await branch.rollback()
      assert.equal(await waiting, 'failed')
      await fixture.assertFree(resource, 'b')
      await holder.rollback()
    },
  },
  {
    sentence: 'once prepare or rollback was called, the session refuses whatever is asked of it',
    async check(fixture, resource) {
      const [prepared, rolledBack] = await Promise.all([
        fixture.written(resource, 'a', 'new'),
        fixture.written(resource, 'b', 'new'),
      ])
      await Promise.all([prepared.prepare(fixture.note()), rolledBack.rollback()])
      for (const { session } of [prepared, rolledBack]) {
        await assert.rejects(async () => fixture.store.write(session, 'c', 'late'), 'a write after the end is refused')
        await assert.rejects(async () => fixture.store.read(session, 'c'), 'a read after the end is refused')
      }
      await fixture.assertNoEffect(resource, 'c')
    },
  },
  {
    sentence: 'explain knows a lock time-out, and says nothing of an error that is not the store’s',
    async check(fixture, resource) {
      const holder = await fixture.written(resource, 'a', 'held')
      await fixture.assertLocked(resource, 'a')
      assert.equal(resource.explain(new Error('the user’s own')), undefined)
      await holder.rollback()
    },
  },
  {
    sentence: 'stop ends open branches without effect and leaves prepared ones as they are',
    async check(fixture, resource) {
      const note = await fixture.prepared(resource, 'a', 'new')
      await fixture.written(resource, 'b', 'new')
      await fixture.stop()
      const next = await fixture.start()
      await fixture.assertFree(next, 'b')
      assert.equal((await fixture.look(next, note.id)).state, 'prepared')
      await fixture.assertLocked(next, 'a')
    },
  },
]
