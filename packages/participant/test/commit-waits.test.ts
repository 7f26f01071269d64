import type { TransactionId } from '@verdict/protocol'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { CommitWaits, type WaitEvent, type Waiter, type WaitKind } from '../src/visibility/core/commit-waits.ts'

const idOf = (name: string) => name as TransactionId
const began = (name: string, kind: WaitKind = 'after-locks', limitMs = 60_000): WaitEvent<Waiter> => ({
  kind: 'began',
  waiter: { id: idOf(name), kind, limitMs },
})
const listed = (...names: string[]): WaitEvent<Waiter> => ({
  kind: 'listed',
  branches: names.map((name) => ({ id: idOf(name), isLocal: false })),
})
const ids = [idOf('stuck')]
const many = Array.from({ length: 7 }, (_, index) => `undecided-${index}`)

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

test('a stuck branch delays waiters for one second in total, except strict ones', () => {
  const at = newWaits()
  at(0, began('a'), listed('stuck'))
  expect(at(999, { kind: 'timer' }, listed('stuck'))).not.toContain('a gave-up')
  expect(at(1_000, { kind: 'timer' })).toEqual(['a gave-up'])
  expect(at(2_000, began('b'), listed('stuck'))).toEqual(['list', 'b gave-up', 'inquire'])
  expect(at(2_000, began('c', 'always', 1_000), listed('stuck'))).toEqual(['list', 'inquire'])
  expect(at(3_000, { kind: 'timer' })).toEqual(['c gave-up', 'inquire'])
  expect(at(4_000, { kind: 'leader-changed' }, began('d'), listed('stuck'))).toEqual(['list', 'inquire'])
})

test.each([[[]], [many]])('a branch whose inquiries were lost is not written off for good', (others) => {
  const at = newWaits()
  at(0, began('a', 'after-calls'), listed('stuck', ...others))
  expect(at(1_000, { kind: 'timer' })).toContain('a gave-up')
  expect(at(1_100, began('b', 'after-calls'), listed('stuck', ...others))).toEqual(['list', 'b gave-up', 'inquire'])
  at(1_101, { kind: 'not-committed', inquiry: 1, ids })
  expect(at(1_200, began('c', 'after-calls'), listed('stuck', ...others))).not.toContain('c gave-up')
})

test('a stuck branch delays waiters without a lock for a second in total, which leaves the others their second', () => {
  const at = newWaits()
  at(0, began('a', 'after-calls'), listed('stuck'))
  expect(at(999, { kind: 'timer' }, listed('stuck'))).not.toContain('a gave-up')
  expect(at(1_000, { kind: 'timer' })).toEqual(['a gave-up'])
  expect(at(1_100, began('b', 'after-calls'), listed('stuck'))).toEqual(['list', 'b gave-up', 'inquire'])
  at(1_100, began('c'), listed('stuck'))
  expect(at(2_099, { kind: 'timer' }, listed('stuck'))).not.toContain('c gave-up')
  expect(at(2_100, { kind: 'timer' })).toEqual(['c gave-up'])
})

test('a waiter asks the leader at once, unless it has no lock and the group is busy', () => {
  expect(newWaits()(0, began('a'), listed(...many))).toEqual(['list', 'inquire'])
  expect(newWaits()(0, began('a', 'always'), listed(...many))).toEqual(['list', 'inquire'])
  expect(newWaits()(0, began('a', 'after-calls'), listed('undecided'))).toEqual(['list', 'inquire'])
  expect(newWaits()(0, began('a', 'after-calls'), listed(...many))).toEqual(['list'])
})

test('a branch that was prepared long ago gets a quarter of a second', () => {
  const at = newWaits()
  at(0, began('a'), listed('stuck'))
  expect(at(249, { kind: 'listed-old', ids })).not.toContain('a gave-up')
  expect(at(250, { kind: 'listed-old', ids })).toEqual(['a gave-up'])
})

test('the next waiter asks at once about branches that stay undecided', () => {
  const at = newWaits()
  const undecided = { kind: 'not-committed', inquiry: Infinity, ids: many.map(idOf) } as const
  expect(at(0, began('a'), listed(...many), undecided)).toEqual(['list', 'inquire', 'a caught-up'])
  expect(at(1, began('b', 'after-calls'), listed(...many), undecided)).toEqual(['list', 'b caught-up'])
  expect(at(2, began('c', 'after-calls'), listed(...many))).toEqual(['list', 'inquire'])
})

test('only a strict waiter outlasts a list that fails or hangs', () => {
  const at = newWaits()
  expect(at(0, began('a'), began('b', 'always'), { kind: 'list-failed' })).toEqual(['list', 'a gave-up'])
  expect(at(50, { kind: 'timer' })).toEqual(['list'])
  expect(at(250, began('d', 'after-calls'))).toEqual([])
  expect(at(1_050, began('c'), listed())).toEqual(['d gave-up', 'c gave-up', 'b caught-up'])
})

test('a waiter catches up only after earlier commits are applied, however late replies arrive (R38)', () => {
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
      const kind = n < 17 ? 'always' : n < 34 ? 'after-locks' : 'after-calls'
      if (what === 'begin') send({ kind: 'began', waiter: { id, kind, limitMs: 1e6, needs: [...committed] } })
      if (what === 'list') send(lists.pop())
      if (what === 'answer') send(answers[n % answers.length])
      if (what === 'tick') send({ kind: 'timer' })
    }
  })
  fc.assert(property)
})
