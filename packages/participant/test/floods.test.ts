import { type Call, digestOf, type InboxToken, makeToken, ownerName } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { calledList, idOf, instanceOf, loneList, me, nonceOf, payloadOf, tokenOf } from './names.ts'
import { of, TestEnvironment } from './test-environment.ts'

const flooder = ownerName('importer')
const its = of.inbox(flooder, makeToken<InboxToken>(new Uint8Array(12).fill(9)))

const many = 100

/** A list with a branch that is not here. */
const unknown = calledList(instanceOf(5), tokenOf(5), 1)

/** One owner begins transactions and ends none of them. */
async function flood(env: TestEnvironment): Promise<void> {
  for (let n = 0; n < many; n += 1) {
    const call = { operation: 'write', args: payloadOf({ value: 'x' }), nonce: nonceOf(2), n: 1, leftMs: 10_000 }
    env.send(of.firstCall(me, flooder), { type: 'call', id: idOf(1_000 + n, flooder), ...call } satisfies Call, its)
  }
  await env.advance()
}

/** Transactions of another owner: each is served at once, and ended. */
async function goesOn(env: TestEnvironment, count = 20): Promise<void> {
  for (let n = 1; n <= count; n += 1) env.release(idOf(n), await env.opened('a', { id: idOf(n) }))
  await env.advance()
}

const wrote = (value: string) => ({ kind: 'value', value: payloadOf({ wrote: value }) })

describe('an owner that begins more transactions than there are slots', () => {
  test('leaves some slots to other active owners', async () => {
    const env = await TestEnvironment.set()
    await goesOn(env, 1)
    await flood(env)
    expect(env.store.open.size).toBe(env.store.capacity - 1)
    await goesOn(env)
  })

  test('has all slots while it is alone', async () => {
    const env = await TestEnvironment.set()
    await flood(env)
    expect(env.store.open.size).toBe(env.store.capacity)
  })

  test('has all slots again when no other owner was active for a while', async () => {
    const env = await TestEnvironment.set()
    await goesOn(env, 1)
    await env.advance(60_000)
    await flood(env)
    expect(env.store.open.size).toBe(env.store.capacity)
  })

  test('blocks no other owner, and waits behind owners with fewer slots', async () => {
    const env = await TestEnvironment.set({ maxWaitingForRoom: 10 })
    await flood(env)
    const waiting = [1, 2, 3]
    for (const n of waiting) env.call({ operation: 'write', id: idOf(n) }, { value: `${n}` })
    await env.advance()
    expect(env.results).toEqual([])
    for (const n of waiting) env.outcome('aborted', unknown, undefined, { id: idOf(1_000 + n, flooder) })
    await env.advance()
    expect(env.results).toEqual(waiting.map((n) => wrote(`${n}`)))
  })

  test('gets an error that states how many slots it holds', async () => {
    const env = await TestEnvironment.set({ maxWaitingForRoom: 0 })
    await env.filled()
    env.call({ operation: 'write', id: idOf(100) }, { value: 'a' })
    await env.advance()
    expect(env.results.at(-1)).toMatchObject({
      kind: 'refused',
      reason: { code: 'overloaded', message: expect.stringContaining('allows 8 open or prepared branches') },
    })
    expect(JSON.stringify(env.results.at(-1))).toContain('has 8, including 8 from checkout')
  })
})

describe('an owner whose transactions keep the resource busy blocks no other one:', () => {
  test('votes are looked up', async () => {
    const env = await TestEnvironment.set({ maxLooks: 2 })
    const release = env.store.hold('look')
    for (let n = 0; n < many; n += 1) env.prepare(unknown, { id: idOf(1_000 + n, flooder) })
    await env.advance()
    expect(env.sent('vote')).toHaveLength(many - 2)
    env.prepare(unknown, { id: idOf(1) })
    await env.advance()
    expect(env.sent('vote')).toHaveLength(many - 2)
    release()
    await env.advance()
    expect(env.sent('vote').filter((vote) => vote.id === idOf(1))).toHaveLength(1)
  })

  test('outcomes are applied', async () => {
    const env = await TestEnvironment.set({ maxEndings: 2 })
    const release = env.store.hold('tombstone')
    for (let n = 0; n < many; n += 1) env.outcome('aborted', unknown, undefined, { id: idOf(1_000 + n, flooder) })
    env.outcome('aborted', unknown, undefined, { id: idOf(1) })
    await env.advance()
    release()
    await env.advance()
    expect(env.sent('ack').map((ack) => ack.id)).toEqual([idOf(1_000, flooder), idOf(1_001, flooder), idOf(1)])
  })

  test('one-phase commits are answered', async () => {
    const env = await TestEnvironment.set({ maxLooks: 2 })
    const release = env.store.hold('tombstone')
    const list = loneList(env.instance(), tokenOf(1), 1)
    for (let n = 0; n < many; n += 1) {
      const lone = idOf(1_000 + n, flooder)
      const request = {
        type: 'alone',
        id: lone,
        list,
        digest: digestOf(lone, list),
        leftMs: 5_000,
        again: false,
      } as const
      env.send(of.firstCall(me, flooder), request, its)
    }
    env.commitOnePhase(list, { id: idOf(1) })
    await env.advance()
    expect(env.decided).toEqual([])
    release()
    await env.advance()
    expect(env.decided).toMatchObject([{ kind: 'aborted' }])
  })
})
