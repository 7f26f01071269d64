import type { Digest } from '@verdict/protocol'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { BranchEffect, BranchEvent } from '../src/core/branch.ts'
import type { CommitResult, PrepareResult } from '../src/core/row.ts'
import {
  called,
  debit,
  failed,
  type Harness,
  here,
  inbox,
  kinds,
  leftMs,
  list,
  nonce,
  seal,
  token,
  value,
} from './branch-harness.ts'
import { loneList, nonceOf, tokenOf } from './names.ts'

describe('for any sequence of events on a branch', () => {
  const n = fc.integer({ min: 1, max: 4 })
  const someToken = fc.constantFrom(token, tokenOf(9))
  const replyTo = { inbox, request: 5 }
  const call = n.map((number) => ({ n: number, operation: debit, leftMs, replyTo }))
  const event: fc.Arbitrary<BranchEvent> = fc.oneof(
    { weight: 2, arbitrary: fc.constant<BranchEvent>({ kind: 'opened' }) },
    { weight: 4, arbitrary: fc.record({ kind: fc.constant('called'), token: someToken, call }) },
    fc.record({
      kind: fc.constant('first-called'),
      nonce: fc.constantFrom(nonce, nonceOf(2)),
      call: call.map((one) => ({ ...one, n: 1 })),
    }),
    {
      weight: 4,
      arbitrary: fc.record({
        kind: fc.constant('ran'),
        n,
        result: fc.constantFrom(value(1), { kind: 'refused', reason: failed } as const),
      }),
    },
    fc.constant<BranchEvent>({ kind: 'release-requested', token }),
    fc.constant<BranchEvent>({ kind: 'dropped', reason: failed }),
    fc.constant<BranchEvent>({ kind: 'timer' }),
    fc.constant<BranchEvent>({ kind: 'journal-row-found' }),
    {
      weight: 3,
      arbitrary: fc.record({ calls: n, of: someToken }).map(({ calls, of }): BranchEvent => {
        const sealed = seal(list(calls, of))
        return {
          kind: 'prepare-requested',
          sealed,
          listed: { kind: 'called', participant: 'payments' as never, instance: here, token: of, calls },
          named: true,
        }
      }),
    },
    {
      weight: 2,
      arbitrary: fc.record({ calls: n, of: someToken }).map(({ calls, of }): BranchEvent => {
        const sealed = seal(loneList(here, of, calls))
        const [listed] = sealed.list
        if (listed === undefined) throw new Error('the list is empty')
        return {
          kind: 'one-phase-requested',
          sealed,
          listed,
          named: true,
          request: { replyTo: { inbox, request: 9 }, again: false },
        }
      }),
    },
    fc
      .constantFrom<PrepareResult>({ kind: 'prepared' }, { kind: 'busy' }, { kind: 'read-only' }, { kind: 'exists' })
      .map((result): BranchEvent => ({ kind: 'prepare-ended', result })),
    fc
      .constantFrom<CommitResult>({ kind: 'committed' }, { kind: 'busy' }, { kind: 'read-only' }, { kind: 'exists' })
      .map((result): BranchEvent => ({ kind: 'commit-ended', result })),
  )

  /** Plays a history, and returns all effects of the branch in order. */
  function play(
    events: readonly BranchEvent[],
    steps: readonly number[],
  ): { harness: Harness; effects: BranchEffect[] } {
    const harness = called()
    const effects = [...harness.effects]
    const once = events.findIndex(({ kind }) => kind === 'opened')
    events.forEach((one, position) => {
      // The resource opens once.
      if (one.kind === 'opened' && position !== once) return
      harness.nowMs += steps[position] ?? 0
      effects.push(...harness.on(one))
    })
    return { harness, effects }
  }

  const history = fc.tuple(
    fc.array(event, { maxLength: 25 }),
    fc.array(fc.integer({ min: 0, max: 4_000 }), { minLength: 25, maxLength: 25 }),
  )

  test('calls run once each and in order, it is prepared or committed at most once, and nothing runs afterwards', async () => {
    await fc.assert(
      fc.property(history, ([events, steps]) => {
        const { effects } = play(events, steps)
        const runs = effects.flatMap((effect) => (effect.kind === 'run' ? [effect.n] : []))
        expect(runs).toEqual(runs.map((_, position) => position + 1))
        const done = kinds(effects)
        const ends = done.flatMap((kind, index) => (['prepare', 'commit', 'rollback'].includes(kind) ? [index] : []))
        expect(ends.length).toBeLessThanOrEqual(1)
        if (ends[0] !== undefined) expect(done.slice(ends[0] + 1)).not.toContain('run')
      }),
    )
  })

  test('a prepared vote covers exactly the calls that ran, and is sent after preparing', async () => {
    await fc.assert(
      fc.property(history, ([events, steps]) => {
        const { effects } = play(events, steps)
        const vote = effects.findIndex((effect) => effect.kind === 'vote' && effect.vote.kind === 'prepared')
        if (vote < 0) return
        const before = effects.slice(0, vote)
        const prepare = before.find((effect) => effect.kind === 'prepare')
        const calls = before.filter(({ kind }) => kind === 'run').length
        expect(prepare).toMatchObject({ sealed: { digest: digestAfter(calls) } })
      }),
    )
  })

  test('a one-phase commit replies committed only for exactly the calls that ran, and after the commit', async () => {
    await fc.assert(
      fc.property(history, ([events, steps]) => {
        const { effects } = play(events, steps)
        const replyIndex = effects.findIndex(
          (effect) => effect.kind === 'reply-one-phase' && effect.answer.kind === 'committed',
        )
        if (replyIndex < 0) return
        const before = effects.slice(0, replyIndex)
        const commit = before.find((effect) => effect.kind === 'commit')
        const calls = before.filter(({ kind }) => kind === 'run').length
        expect(commit).toMatchObject({ sealed: { digest: seal(loneList(here, token, calls)).digest } })
        expect(kinds(before)).not.toContain('abort-with-tombstone')
      }),
    )
  })

  test('the same history gives the same effects, and the state is plain data', async () => {
    await fc.assert(
      fc.property(history, ([events, steps]) => {
        const first = play(events, steps)
        expect(play(events, steps)).toEqual(first)
        expect(structuredClone(first.harness.branch)).toEqual(first.harness.branch)
      }),
    )
  })

  const digestAfter = (calls: number): Digest => seal(list(calls)).digest
})
