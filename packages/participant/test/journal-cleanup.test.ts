import type { Epoch, GroupId, SweepAnswer, TransactionId } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import {
  advanceCleanup,
  type CleanupEffect,
  type CleanupEvent,
  type CleanupState,
  cleanupWakeAtMs,
  isExpired,
} from '../src/core/journal-cleanup.ts'
import type { BranchKey } from '../src/core/row.ts'
import { digestNumber, group, id, idOf, otherGroup, tokenOf } from './names.ts'

const limits = { collectSpreadMs: 2_000, maxCollectPauseMs: 60_000, inquiryPauseMs: 1_000, maxInquiryPauseMs: 15_000 }
const row = (of: TransactionId): BranchKey => ({ id: of, digest: digestNumber(1), token: tokenOf(1) })
const horizonSeen = (horizon: number, of: GroupId = group): CleanupEvent => ({
  kind: 'horizon-seen',
  group: of,
  horizon: horizon as Epoch,
})

/** A state, and a clock that the test moves. */
class Harness {
  readonly state: CleanupState = new Map()
  nowMs = 0

  send(event: CleanupEvent, fraction = 0): readonly CleanupEffect[] {
    return advanceCleanup(this.state, event, { nowMs: this.nowMs, fraction }, limits)
  }

  /** Moves the clock to the next timer. */
  wake(): readonly CleanupEffect[] {
    this.nowMs = cleanupWakeAtMs(this.state) ?? Number.NaN
    return this.send({ kind: 'timer' })
  }

  /** Receives a horizon and raises the floor to it. Returns the effects that follow. */
  raised(horizon: number): readonly CleanupEffect[] {
    this.send(horizonSeen(horizon))
    this.wake()
    return this.send({ kind: 'raised', group, floor: horizon as Epoch, result: 'raised' })
  }

  collected(logged: readonly TransactionId[], last?: TransactionId): readonly CleanupEffect[] {
    return this.send({ kind: 'collected', group, collected: { deleted: 0, logged: logged.map(row), last } })
  }

  answered(answers: Record<TransactionId, SweepAnswer['answers'][number]['answer']>): readonly CleanupEffect[] {
    const all = Object.entries(answers).map(([of, answer]) => ({ id: of as TransactionId, answer }))
    return this.send({ kind: 'answered', group, answers: all })
  }

  get isResting(): boolean {
    return cleanupWakeAtMs(this.state) === undefined
  }
}

describe('a floor', () => {
  test('is raised to the highest horizon received, once, after a random part of the delay', () => {
    const harness = new Harness()
    expect(harness.send(horizonSeen(5), 0.5)).toEqual([])
    expect(cleanupWakeAtMs(harness.state)).toBe(1_000)
    harness.send(horizonSeen(7), 0.25)
    expect(harness.wake()).toEqual([{ kind: 'raise', group, floor: 7 }])
    expect(harness.send({ kind: 'timer' })).toEqual([])
  })

  test('is not raised for a lower horizon', () => {
    const harness = new Harness()
    harness.raised(5)
    harness.collected([])
    for (const horizon of [0, 4, 5]) harness.send(horizonSeen(horizon))
    expect(harness.isResting).toBe(true)
  })

  test('is separate for each group', () => {
    const harness = new Harness()
    harness.raised(5)
    harness.collected([])
    harness.send(horizonSeen(3, otherGroup))
    expect(harness.wake()).toEqual([{ kind: 'raise', group: otherGroup, floor: 3 }])
  })

  test('that another instance has raised leaves the deletion to that instance', () => {
    const harness = new Harness()
    harness.send(horizonSeen(5))
    harness.wake()
    expect(harness.send({ kind: 'raised', group, floor: 5 as Epoch, result: 'stood' })).toEqual([])
    expect(harness.isResting).toBe(true)
  })

  test('makes ids at or below it too old, from the moment that its horizon arrives', () => {
    const harness = new Harness()
    harness.send(horizonSeen(6))
    expect(isExpired(harness.state, id)).toBe(false)
    harness.send(horizonSeen(7))
    expect(isExpired(harness.state, id)).toBe(true)
  })

  test('that an earlier run has left has its rows deleted, and makes ids too old at once', () => {
    const harness = new Harness()
    harness.send({ kind: 'started', floors: new Map([[group, 7 as Epoch]]) }, 0.5)
    expect(isExpired(harness.state, id)).toBe(true)
    expect(cleanupWakeAtMs(harness.state)).toBe(1_000)
    expect(harness.wake()).toEqual([{ kind: 'collect', group, after: undefined }])
  })
})

describe('rows below a floor', () => {
  test('are read page by page, until there are no more', () => {
    const harness = new Harness()
    expect(harness.raised(9)).toEqual([{ kind: 'collect', group, after: undefined }])
    expect(harness.collected([], id)).toEqual([{ kind: 'collect', group, after: id }])
    expect(harness.collected([])).toEqual([])
    expect(harness.isResting).toBe(true)
  })

  test('that are committed are deleted only when the group has deleted its records; then the next page follows', () => {
    const harness = new Harness()
    harness.raised(9)
    const [retained, gone] = [idOf(1), idOf(2)]
    expect(harness.collected([retained, gone], gone)).toEqual([
      { kind: 'sweep', group, rows: [row(retained), row(gone)] },
    ])
    expect(harness.answered({ [retained]: 'kept', [gone]: 'forgotten' })).toEqual([
      { kind: 'forget', group, ids: [gone] },
    ])
    expect(harness.send({ kind: 'forgot', group })).toEqual([{ kind: 'collect', group, after: gone }])
  })

  test('that the group still needs do not stop the round, and are checked again more and more rarely', () => {
    const harness = new Harness()
    harness.raised(9)
    const pauses: number[] = []
    for (let round = 1; round <= 9; round += 1) {
      harness.collected([id], id)
      expect(harness.answered({ [id]: 'kept' })).toEqual([{ kind: 'collect', group, after: id }])
      harness.collected([])
      const restedMs = harness.nowMs
      expect(harness.wake()).toEqual([{ kind: 'collect', group, after: undefined }])
      pauses.push(harness.nowMs - restedMs)
    }
    expect(pauses.slice(0, 3)).toEqual([500, 1_000, 2_000])
    expect(pauses.at(-1)).toBe(30_000)
    harness.collected([id])
    harness.answered({ [id]: 'forgotten' })
    harness.send({ kind: 'forgot', group })
    expect(harness.isResting).toBe(true)
  })

  test('that the group still needs are not checked more often when the horizon moves', () => {
    const harness = new Harness()
    harness.raised(9)
    harness.collected([id])
    harness.answered({ [id]: 'kept' })
    const wakeAtMs = cleanupWakeAtMs(harness.state)
    harness.send(horizonSeen(10))
    expect(cleanupWakeAtMs(harness.state)).toBe(wakeAtMs)
    expect(harness.wake()).toEqual([{ kind: 'raise', group, floor: 10 }])
  })

  test('are never deleted by an answer about rows that were not in the request', () => {
    const harness = new Harness()
    harness.raised(9)
    expect(harness.answered({ [id]: 'forgotten' })).toEqual([])
    harness.collected([idOf(2)])
    expect(harness.answered({ [id]: 'forgotten' })).toEqual([])
    expect(harness.answered({ [id]: 'forgotten', [idOf(2)]: 'forgotten' })).toEqual([
      { kind: 'forget', group, ids: [idOf(2)] },
    ])
  })

  test('that are missing from the answer are requested again', () => {
    const harness = new Harness()
    harness.raised(9)
    harness.collected([idOf(1), idOf(2)])
    harness.answered({ [idOf(1)]: 'forgotten' })
    expect(harness.send({ kind: 'forgot', group })).toEqual([{ kind: 'sweep', group, rows: [row(idOf(2))] }])
  })
})

test('an unanswered request is repeated, with pauses that double up to a maximum', () => {
  const harness = new Harness()
  harness.raised(9)
  const begunMs = harness.nowMs
  harness.collected([id])
  const pauses: number[] = []
  for (let before = begunMs; pauses.length < 6; before = harness.nowMs) {
    expect(harness.wake()).toEqual([{ kind: 'sweep', group, rows: [row(id)] }])
    pauses.push(harness.nowMs - before)
  }
  expect(pauses).toEqual([500, 1_000, 2_000, 4_000, 7_500, 7_500]) // half of each, by the fraction
})

test('a failed step of the resource is retried from where it was', () => {
  const harness = new Harness()
  const failed: CleanupEvent = { kind: 'failed', group }
  harness.send(horizonSeen(9))
  harness.wake()
  harness.send(failed)
  expect(harness.wake()).toEqual([{ kind: 'raise', group, floor: 9 }])
  harness.send({ kind: 'raised', group, floor: 9 as Epoch, result: 'raised' })
  harness.collected([], id)
  harness.send(failed)
  expect(harness.wake()).toEqual([{ kind: 'collect', group, after: id }])
  harness.collected([idOf(2)])
  harness.answered({ [idOf(2)]: 'forgotten' })
  harness.send(failed)
  expect(harness.wake()).toEqual([{ kind: 'forget', group, ids: [idOf(2)] }])
})

test('a horizon that arrives while rows are read is raised afterwards', () => {
  const harness = new Harness()
  harness.raised(9)
  harness.send(horizonSeen(11))
  expect(harness.isResting).toBe(true)
  harness.collected([])
  expect(harness.wake()).toEqual([{ kind: 'raise', group, floor: 11 }])
})
