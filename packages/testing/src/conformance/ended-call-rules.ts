import assert from 'node:assert/strict'
import type { NewCall } from '@verdict/participant'
import { encodePayload, groupOf } from '@verdict/protocol'
import { undoKey } from '@verdict/protocol/internal'
import { assertDue, deferred, due, first, opened, rule } from './deferred-call-rules.ts'
import type { Rule } from './rule.ts'

const reason = { code: 'discarded', message: 'alice: the address is wrong', retryable: false }
const undo = encodePayload({ calls: [] }, 'an undo')

/** Rules of the contract for deferred calls that end without their work: refused, undone or discarded. */
export const endedCallRules: readonly Rule[] = [
  rule('a deferred call is kept with its undo, which takes its place in one step', async (fixture, resource) => {
    const note = await deferred(fixture, resource, { undo })
    await fixture.crash()
    const { calls } = fixture.facts
    assert.ok(calls)
    const open = await opened(calls, first(note.key))
    assert.deepEqual(new Uint8Array(open.undo ?? []), new Uint8Array(undo))
    const cancel: NewCall = { key: undoKey(note.key, 1), operation: 'publish', input: undo, undo }
    assert.deepEqual(await open.commit([cancel]), { kind: 'committed' })
    await open.rollback()
    assert.equal(await calls.open(first(note.key), { lockTimeoutMs: 150 }), undefined)
    const found = await calls.find(cancel.key)
    assert.deepEqual([found?.state, new Uint8Array(found?.undo ?? [])], ['waiting', new Uint8Array(undo)])
  }),
  rule('an undo takes the place of a call only if no other try has begun', async (fixture, resource, calls) => {
    const note = await deferred(fixture, resource, { undo })
    const second = await calls.claim({ ...due(note), isInterrupted: false, leaseMs: 0 })
    assert.ok(second)
    assert.equal(await calls.open(first(note.key), { lockTimeoutMs: 150 }), undefined)
    await (await opened(calls, second)).rollback()
  }),
  rule('an operator discards a call once, and it is never made', async (fixture, resource, calls) => {
    const note = await deferred(fixture, resource)
    const group = groupOf(note.id)
    const found = await calls.find(note.key)
    assert.ok(found)
    const open = await opened(calls, first(note.key))
    assert.deepEqual(await calls.find(note.key), found, 'a call that is being made is found, and not changed')
    for (const state of ['failed', 'discarded'] as const)
      assert.equal(await calls.settle(found.last, { state, reason }), false)
    await open.rollback()
    assert.equal(await calls.settle(found.last, { state: 'discarded', reason }), true)
    assert.equal(await calls.settle(found.last, { state: 'discarded', reason }), false)
    for (const selection of ['all', 'failed', [note.key]] as const) assert.equal(await calls.retry(selection, group), 0)
    await assertDue(calls, note, 0)
    const { waiting, failed, calls: listed } = await calls.list(group)
    assert.deepEqual([waiting, failed, listed], [0, 0, []])
    const { state, reason: why, tries } = (await calls.find(note.key)) ?? {}
    assert.deepEqual([state, why, tries], ['discarded', reason.message, 0])
  }),
  rule('an operator ends a call that has failed, and no try does', async (fixture, resource, calls) => {
    const note = await deferred(fixture, resource)
    assert.equal(await calls.settle(first(note.key), { state: 'failed', reason }), true)
    assert.equal(await calls.open({ ...first(note.key), tries: 2 }, { lockTimeoutMs: 150 }), undefined)
    const found = await calls.find(note.key)
    assert.deepEqual([found?.state, found?.tries], ['failed', 1])
    assert.equal(found?.code ?? reason.code, reason.code, 'the code is optional')
    assert.ok(found)
    const open = await opened(calls, found.last)
    assert.deepEqual(await open.commit(), { kind: 'committed' })
    assert.equal(await calls.find(note.key), undefined)
  }),
  rule('an operator stops the tries of a call, until it is tried again', async (fixture, resource, calls) => {
    const note = await deferred(fixture, resource)
    const waiting = await calls.find(note.key)
    assert.ok(waiting)
    assert.equal(await calls.settle(waiting.last, { state: 'failed', reason, isStopped: true }), true)
    assert.equal(await calls.open(first(note.key), { lockTimeoutMs: 150 }), undefined)
    await assertDue(calls, note, 0)
    const found = await calls.find(note.key)
    assert.deepEqual([found?.state, found?.tries, found?.reason], ['failed', 0, reason.message])
    assert.equal(await calls.retry([note.key], groupOf(note.id)), 1)
    await assertDue(calls, note, 1)
  }),
]
