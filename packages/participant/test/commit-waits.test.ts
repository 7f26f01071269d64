import type { TransactionId } from '@verdict/protocol'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { CommitWaits, type WaitEvent, type Waiter } from '../src/visibility/core/commit-waits.ts'

const idOf = (name: string) => name as TransactionId
const began = (name: string, limitMs = 60_000): WaitEvent<Waiter> => ({
  kind: 'began',
  waiter: { id: idOf(name), limitMs },
})
const listed = (...names: string[]): WaitEvent<Waiter> => ({
  kind: 'listed',
  branches: names.map((name) => ({ id: idOf(name), isLocal: false })),
})

function newWaits() {
  const waits = new CommitWaits()
  return (nowMs: number, ...events: WaitEvent<Waiter>[]) =>
    events
      .flatMap((event) => waits.advance(event, nowMs))
      .map((effect) => ('waiter' in effect ? `${effect.waiter.id} ${effect.kind}` : effect.kind))
}

test('waiters share a list only if it was requested after they began (R38)', () => {
  const at = newWaits()
  expect(at(0, began('a'), began('b'), began('c'))).toEqual(['list'])
  expect(at(1, listed())).toEqual(['a caught-up', 'list'])
  expect(at(2, listed())).toEqual(['b caught-up', 'c caught-up'])
})

test('a waiter ignores its own branch, those that ended during the list, and later ones', () => {
  const at = newWaits()
  at(0, began('a'), { kind: 'finished', id: idOf('ended') }, listed('a', 'ended', 'early'))
  expect(at(5, { kind: 'timer' }, listed('a', 'ended', 'later'))).toEqual(['list', 'a caught-up'])
})

test('a stuck branch makes every waiter give up at its limit, and none catches up (R38)', () => {
  const at = newWaits()
  for (const [nowMs, name] of [
    [0, 'a'],
    [5_000, 'b'],
  ] as const) {
    expect(at(nowMs, began(name, 3_000), listed('stuck'))).toEqual(['list', 'inquire'])
    expect(at(nowMs + 2_999, { kind: 'timer' }, listed('stuck'))).toEqual(['list', 'inquire'])
    expect(at(nowMs + 3_000, { kind: 'timer' })).toEqual([`${name} gave-up`])
  }
})

test('waiters with the same list share an inquiry', () => {
  const at = newWaits()
  at(0, began('a'), began('b'), began('c'), listed())
  expect(at(1, listed('undecided'))).toEqual(['inquire'])
  expect(at(2, { kind: 'not-committed', inquiry: 3, ids: [idOf('undecided')] })).toEqual(['b caught-up', 'c caught-up'])
})

test('the first list is requested at once, wherever the clock starts', () => {
  expect(newWaits()(-3_600_000, began('a'), listed())).toEqual(['list', 'a caught-up'])
})

test('a waiter outlasts a list that fails or hangs', () => {
  const at = newWaits()
  expect(at(0, began('a'), { kind: 'list-failed' })).toEqual(['list'])
  expect(at(50, { kind: 'timer' })).toEqual(['list'])
  expect(at(2_000, { kind: 'timer' }, listed())).toEqual(['a caught-up'])
})

test('a waiter that has left causes no further requests', () => {
  const [at, waiter] = [newWaits(), { limitMs: 3_000 }]
  at(0, { kind: 'began', waiter }, listed('stuck'), { kind: 'left', waiter })
  expect(at(3_000, { kind: 'timer' })).toEqual([])
})

test('a waiter catches up only after earlier commits are applied, however late replies arrive (R38)', async () => {
  const action = fc.constantFrom('prepare', 'decide', 'apply', 'begin', 'list', 'list', 'answer', 'answer', 'tick')
  const property = fc.property(fc.array(fc.tuple(action, fc.nat(50)), { minLength: 80, maxLength: 160 }), (steps) => {
    const waits = new CommitWaits<Waiter & { needs: TransactionId[] }>()
    const [prepared, committed] = [new Set<TransactionId>(), new Set<TransactionId>()]
    type Event = Parameters<typeof waits.advance>[0]
    const [lists, answers]: [Event[], Event[]] = [[], []]
    let nowMs = 0
    const send = (event: Event | undefined): void => {
      for (const effect of event ? waits.advance(event, nowMs) : []) {
        if (effect.kind === 'list') lists.push(listed(...prepared) as Event)
        if (effect.kind === 'inquire')
          answers.push({ ...effect, kind: 'not-committed', ids: effect.ids.filter((id) => !committed.has(id)) })
        if (effect.kind === 'caught-up') expect(effect.waiter.needs.filter((id) => prepared.has(id))).toEqual([])
      }
    }
    for (const [index, [what, n]] of steps.entries()) {
      const [id, chosen] = [idOf(`t${index}`), [...prepared][n % prepared.size]]
      nowMs += n
      if (what === 'prepare' && prepared.size < 2) prepared.add(id)
      if (what === 'decide' && chosen) committed.add(chosen)
      if (what === 'apply' && chosen && prepared.delete(chosen) && n < 25) send({ kind: 'finished', id: chosen })
      if (what === 'begin') send({ kind: 'began', waiter: { id, limitMs: 1e6, needs: [...committed] } })
      if (what === 'list') send(lists.pop())
      if (what === 'answer') send(answers[n % answers.length])
      if (what === 'tick') send({ kind: 'timer' })
    }
  })
  await fc.assert(property)
})
