import { isOpen, parseId, type TransactionId } from '@verdict/protocol'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { Command } from '../src/core/machine/command.ts'
import { firstFormat } from '../src/core/machine/format.ts'
import {
  epochsForSweeps,
  hazardousCount,
  recordOf,
  type StoredRecord,
  unsettledCount,
} from '../src/core/machine/records.ts'
import {
  epochOf,
  hasMoreToDelete,
  horizonOf,
  maxForgottenPerEntry,
  retainedSinceField,
} from '../src/core/machine/retention.ts'
import { Log, numbered, numbers, olderCommands, raisedLogs, resolution } from './log.ts'
import { abortWithoutVotes, decision, id, p, q } from './samples.ts'

const keptEpochs = 3

/** Moves the epoch so far that the first one lies behind the horizon. */
function passFirstEpoch(log: Log): readonly TransactionId[] {
  return Array.from({ length: keptEpochs }).flatMap(() => forgotten(log))
}

/** The same, and a little further: until aborts of the first epoch are forgotten. */
function passAborts(log: Log): readonly TransactionId[] {
  return Array.from({ length: keptEpochs + epochsForSweeps }).flatMap(() => forgotten(log))
}

/**
 * Whether a record is still needed: by a participant that holds a branch of it, or by an operator that has to resolve a
 * hazard.
 */
function isNeeded({ outcome, branches, settled, hazards, form = 1, ended = [], heard }: StoredRecord): boolean {
  if (hazards.some(isOpen)) return true
  if (form === 1) {
    return outcome === 'committed' && (!settled || hazards.some(({ kind }) => kind === 'never-acknowledged'))
  }
  if (outcome === 'committed') return !settled || hazards.some(({ participant }) => !ended.includes(participant))
  return (
    !settled &&
    heard === undefined &&
    branches.some(({ vote, token }) => /prepared|unknown/.test(vote) && token !== undefined)
  )
}

function forgotten(log: Log): readonly TransactionId[] {
  const applied = log.advance(keptEpochs)
  if (applied.kind !== 'forgotten') throw new Error(`an advance was applied as ${applied.kind}`)
  return applied.ids
}

describe('R11: epoch and horizon', () => {
  test('begin at 1 and 0; each advance moves the epoch by one, and the horizon follows so many epochs behind', () => {
    const log = new Log()
    const positions = [1, 2, 3, 4, 5].map(() => {
      const at = [epochOf(log.space), horizonOf(log.space)]
      log.advance(keptEpochs)
      return at
    })
    expect(positions).toEqual([
      [1, 0],
      [2, 0],
      [3, 0],
      [4, 1],
      [5, 2],
    ])
  })

  test('the horizon never goes back, even when a leader keeps more epochs than the one before', () => {
    const log = new Log()
    for (let times = 0; times < 5; times += 1) log.advance(3)
    const before = horizonOf(log.space)
    log.advance(1_000)
    expect([before, horizonOf(log.space)]).toEqual([3, 3])
  })
})

test('R11: an advance of an older log, which has no retention, moves only the epoch', () => {
  const log = new Log()
  for (let times = 0; times < 5; times += 1) log.apply({ kind: 'advance' } as Command)
  expect([epochOf(log.space), horizonOf(log.space)]).toEqual([6, 0])
})

describe('R11: behind the horizon', () => {
  test('a settled record is deleted by the advance that moves the horizon to it, and not before', () => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    log.decide(decision(id(2), 'committed'))
    log.apply({ kind: 'settled', ids: [id(1), id(2)] })
    expect([forgotten(log), forgotten(log)]).toEqual([[], []])
    expect(recordOf(log.space, id(1))).toBeDefined()
    expect(new Set(forgotten(log))).toEqual(new Set([id(1), id(2)]))
    expect([recordOf(log.space, id(1)), recordOf(log.space, id(2))]).toEqual([undefined, undefined])
    expect(unsettledCount(log.space, 10)).toBe(0)
  })

  test('only the epoch of deleted commits remains, as one number for each participant', () => {
    const [log, untouched] = [new Log(), new Log()]
    log.decide(decision(id(1), 'committed'))
    log.decide(decision(id(2), 'aborted'))
    log.apply({ kind: 'settled', ids: [id(1), id(2)] })
    for (const one of [log, untouched]) passAborts(one)
    for (const participant of [p, q]) log.space.delete(`forgotten-commits/${participant}`)
    expect(log.space.hash()).toBe(untouched.space.hash())
  })

  test('only an unsettled commit remains, and is deleted once it is settled', () => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    log.decide(decision(id(2), 'committed'))
    log.apply({ kind: 'settled', ids: [id(2)] })
    expect(passFirstEpoch(log)).toEqual([id(2)])
    expect(recordOf(log.space, id(1))).toMatchObject({ outcome: 'committed', settled: false })
    expect(hasMoreToDelete(log.space)).toBe(false)
    log.apply({ kind: 'settled', ids: [id(1)] })
    expect(hasMoreToDelete(log.space)).toBe(true)
    expect(log.apply({ kind: 'forget' })).toEqual({ kind: 'forgotten', ids: [id(1)] })
    expect(recordOf(log.space, id(1))).toBeUndefined()
  })

  test.each([
    ['committed', 'effects-lost'],
    ['aborted', 'aborted-met-committed'],
  ] as const)('a hazard keeps %s, even when it was settled before', (outcome, hazard) => {
    const log = new Log()
    log.decide(decision(id(1), outcome))
    if (outcome === 'aborted') log.apply({ kind: 'settled', ids: [id(1)] })
    log.hazard(id(1), hazard)
    log.apply({ kind: 'settled', ids: [id(1)] })
    expect(passFirstEpoch(log)).toEqual([])
    expect(recordOf(log.space, id(1))).toMatchObject({ outcome, hazards: [{ participant: p }] })
    expect(hazardousCount(log.space, 10)).toBe(1)
  })

  test('a hazard also retains an abort that waits for no other participant', () => {
    const log = new Log()
    log.decide(abortWithoutVotes(id(1)))
    log.hazard(id(1), 'aborted-met-committed', q)
    expect(passAborts(log)).toEqual([])
    expect(hazardousCount(log.space, 10)).toBe(1)
  })

  test('a late decision creates no second record of a deleted transaction', () => {
    const log = new Log()
    log.decide(abortWithoutVotes(id(1)))
    passAborts(log)
    expect(log.decide(decision(id(1), 'committed'))).toEqual({ kind: 'expired' })
    expect(recordOf(log.space, id(1))).toBeUndefined()
  })

  test('one entry deletes a bounded number of records, the oldest epochs first, and later entries delete the rest', () => {
    const log = new Log()
    const many = maxForgottenPerEntry + 10
    log.decide(abortWithoutVotes(id(many + 1)))
    log.advance(keptEpochs)
    for (let number = 1; number <= many; number += 1) log.decide(abortWithoutVotes(id(number, { epoch: 2 })))
    for (let times = 0; times < keptEpochs; times += 1) expect(forgotten(log)).toEqual([])
    expect(forgotten(log)).toEqual([id(many + 1)])
    expect(forgotten(log)).toHaveLength(maxForgottenPerEntry)
    expect(hasMoreToDelete(log.space)).toBe(true)
    expect(log.apply({ kind: 'forget' })).toMatchObject({ ids: { length: 10 } })
    expect(hasMoreToDelete(log.space)).toBe(false)
  })
})

describe('R11: a record is retained', () => {
  test('for the whole retention after its decision, however old its id is', () => {
    const log = new Log()
    log.advance(keptEpochs)
    log.advance(keptEpochs)
    log.decide(decision(id(1), 'committed'))
    log.apply({ kind: 'settled', ids: [id(1)] })
    log.decide(decision(id(2, { epoch: 2 }), 'committed'))
    log.apply({ kind: 'settled', ids: [id(2, { epoch: 2 })] })
    // The second one is hardly older than those that are made now.
    expect([forgotten(log), forgotten(log), forgotten(log)]).toEqual([[], [id(2, { epoch: 2 })], [id(1)]])
  })

  test('so that all decisions since an epoch exist, and the group reports that epoch', () => {
    const log = new Log()
    const decided = new Map<TransactionId, number>()
    for (let epoch = 1; epoch <= 4 * keptEpochs; epoch += 1) {
      // Of all ages that can be decided still.
      for (let idEpoch = horizonOf(log.space) + 1; idEpoch <= epoch; idEpoch += 1) {
        const own = id(100 * epoch + idEpoch, { epoch: idEpoch })
        log.decide(decision(own, 'committed'))
        log.apply({ kind: 'settled', ids: [own] })
        decided.set(own, epoch)
      }
      const gone = forgotten(log).map((each) => decided.get(each) ?? 0)
      const { keptSince: since = 0 } = retainedSinceField(log.space)
      expect(gone.filter((each) => each >= since)).toEqual([])
      if (gone.length > 0) expect(Math.max(...gone)).toBe(since - 1)
    }
    expect(retainedSinceField(new Log(firstFormat).space)).toEqual({})
  })

  test('a little longer if it is an abort, because services sweep their old rows once the horizon has moved', () => {
    const log = new Log()
    log.decide(abortWithoutVotes(id(1)))
    expect(passFirstEpoch(log)).toEqual([])
    expect([forgotten(log), forgotten(log)]).toEqual([[], [id(1)]])
  })

  test('as long as a participant that opened a branch has not received the abort: a person may commit it by hand', () => {
    const log = new Log()
    log.decide(decision(id(1), 'aborted'))
    log.decide(decision(id(2), 'aborted'))
    expect(passAborts(log)).toEqual([])
    log.apply({ kind: 'settled', ids: [id(1)] })
    log.apply({ kind: 'heard', ids: [id(2)] })
    expect(recordOf(log.space, id(2))).toMatchObject({ settled: false })
    expect(log.apply({ kind: 'forget' })).toEqual({ kind: 'forgotten', ids: [id(1), id(2)] })
    expect(unsettledCount(log.space, 10)).toBe(0)
  })

  test('as long as a branch whose hazard was resolved has not ended: the database that holds it may be back', () => {
    const log = new Log()
    for (const number of [1, 2, 3]) {
      log.decide(decision(id(number), 'committed'))
      log.hazard(id(number), 'effects-lost')
      log.resolve(id(number))
    }
    log.apply({ kind: 'settled', ids: [id(1), id(2), id(3)] })
    expect(passFirstEpoch(log)).toEqual([])
    log.apply({ kind: 'ended', id: id(1), participant: p })
    log.apply({ kind: 'resolve', id: id(2), participant: p, resolution, isGone: true })
    log.apply({ kind: 'ended', id: id(3), participant: q })
    expect(log.apply({ kind: 'forget' })).toEqual({ kind: 'forgotten', ids: [id(1), id(2)] })
    expect(recordOf(log.space, id(3))).toMatchObject({ settled: true, hazards: [{ resolved: resolution }] })
  })
})

describe('in a group of the first format', () => {
  test('aborts and resolved hazards are deleted by the epoch of the id, as in 0.1.0', () => {
    const log = new Log(firstFormat)
    log.advance(keptEpochs)
    log.decide(decision(id(1), 'aborted'))
    log.decide(decision(id(2), 'committed'))
    log.hazard(id(2), 'effects-lost')
    log.resolve(id(2))
    log.apply({ kind: 'settled', ids: [id(2)] })
    expect([forgotten(log), forgotten(log)]).toEqual([[], [id(1), id(2)]])
  })

  test('a record from before the upgrade is still found, and is retained by the new rules once it changes', () => {
    const log = new Log(firstFormat)
    for (const number of [1, 2]) log.decide(decision(id(number), 'committed'))
    log.apply({ kind: 'settled', ids: [id(1)] })
    log.raise()
    log.hazard(id(2), 'effects-lost')
    log.resolve(id(2))
    log.apply({ kind: 'settled', ids: [id(2)] })
    expect(passFirstEpoch(log)).toEqual([id(1)])
    log.apply({ kind: 'ended', id: id(2), participant: p })
    expect(log.apply({ kind: 'forget' })).toEqual({ kind: 'forgotten', ids: [id(2)] })
    for (const prefix of ['record/', 'forgettable/', 'unsettled/', 'hazardous/']) {
      expect(log.space.list(prefix, 1)).toEqual([])
    }
  })
})

describe('R11: in every log', () => {
  const everyRecord = (log: Log) =>
    numbers.flatMap((number) => {
      const record = recordOf(log.space, numbered(number))
      return record === undefined ? [] : [record]
    })

  const logs = fc.oneof(fc.array(olderCommands, { maxLength: 60 }), raisedLogs)

  test('a record is deleted only behind the horizon, and only when it is needed no more', async () => {
    await fc.assert(
      fc.property(logs, (commandsOfLog) => {
        const log = new Log(firstFormat)
        for (const command of commandsOfLog) {
          const before = everyRecord(log)
          const horizon = horizonOf(log.space)
          log.apply(command)
          expect(horizonOf(log.space)).toBeGreaterThanOrEqual(horizon)
          for (const record of before) {
            if (recordOf(log.space, record.id) !== undefined) continue
            expect(epochIn(record)).toBeLessThanOrEqual(horizonOf(log.space))
            expect(isNeeded(record)).toBe(false)
          }
        }
      }),
    )
  })

  test('every deletable record is gone once deletion has caught up', async () => {
    await fc.assert(
      fc.property(logs, (commandsOfLog) => {
        const log = new Log(firstFormat)
        for (const command of commandsOfLog) log.apply(command)
        log.apply({ kind: 'forget' })
        expect(hasMoreToDelete(log.space)).toBe(false)
        const behind = everyRecord(log).filter((record) => epochIn(record) <= horizonOf(log.space))
        for (const record of behind) expect(isNeeded(record)).toBe(true)
      }),
    )
  })
})

/** The last epoch that a record is retained for. */
function epochIn({ id: of, epoch = parseId(of).epoch, form = 1, outcome }: StoredRecord): number {
  return form > 1 && outcome === 'aborted' ? epoch + epochsForSweeps : epoch
}
