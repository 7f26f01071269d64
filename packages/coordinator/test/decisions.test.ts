import { type DecidedBranch, type Decision, isOpen, type TransactionId } from '@verdict/protocol'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { lookUp } from '../src/core/inquiry.ts'
import { firstFormat } from '../src/core/machine/format.ts'
import { hazardous, hazardousCount, recordOf, unsettled, unsettledCount } from '../src/core/machine/records.ts'
import { horizonOf } from '../src/core/machine/retention.ts'
import { commands, ids, Log, numbered, numbers } from './log.ts'
import { calledList, decision, id, p, q, s } from './samples.ts'

const packedHorizon = (horizon: number): Uint8Array => Uint8Array.of(horizon)

function withBranches(over: Decision, vote: DecidedBranch['vote']): Decision {
  return { ...over, branches: over.branches.map((branch, position) => (position === 1 ? { ...branch, vote } : branch)) }
}

describe('R1: the first decision applied for an id is its record', () => {
  test.each([
    ['committed', 'aborted'],
    ['aborted', 'committed'],
  ] as const)('%s stands when %s is applied later, and the later proposer receives it', (first, second) => {
    const log = new Log()
    const recorded = log.decide(decision(id(1), first))
    const hash = log.space.hash()
    expect(log.decide(decision(id(1), second))).toEqual(recorded)
    expect(recorded).toMatchObject({ kind: 'recorded', record: { outcome: first } })
    expect(log.space.hash()).toBe(hash)
  })

  test('an existing record stands, even behind the horizon', () => {
    const log = new Log()
    const recorded = log.decide(decision(id(1), 'committed'))
    log.space.put('group/horizon', packedHorizon(1))
    expect(log.decide(decision(id(1), 'aborted'))).toEqual(recorded)
  })

  test('nothing is recorded at or behind the horizon: the answer is expired, whatever was proposed', () => {
    const log = new Log()
    log.space.put('group/horizon', packedHorizon(1))
    const hash = log.space.hash()
    expect(log.decide(decision(id(1), 'committed'))).toEqual({ kind: 'expired' })
    expect(log.decide(withBranches(decision(id(2), 'committed'), 'refused'))).toEqual({ kind: 'expired' })
    expect(log.space.hash()).toBe(hash)
  })

  test.each(['committed', 'aborted'] as const)(
    '%s of an epoch that the group has not reached is malformed',
    (outcome) => {
      const log = new Log()
      expect(log.decide(decision(id(1, { epoch: 2 }), outcome))).toMatchObject({ kind: 'malformed' })
      log.advance()
      expect(log.decide(decision(id(1, { epoch: 2 }), outcome))).toMatchObject({ kind: 'recorded' })
    },
  )

  test.each(['refused', 'unknown'] as const)('committed with a branch that voted %s is malformed', (vote) => {
    const log = new Log()
    const hash = log.space.hash()
    expect(log.decide(withBranches(decision(id(1), 'committed'), vote))).toMatchObject({ kind: 'malformed' })
    expect(log.space.hash()).toBe(hash)
  })

  test('committed with a prepared branch whose opening is not known is malformed', () => {
    const whole = decision(id(1), 'committed')
    const branches: DecidedBranch[] = [{ participant: p, vote: 'prepared' }, ...whole.branches.slice(1)]
    expect(new Log().decide({ ...whole, branches })).toMatchObject({ kind: 'malformed' })
  })

  test.each(['committed', 'aborted'] as const)('%s without any branch is malformed', (outcome) => {
    expect(new Log().decide({ ...decision(id(1), outcome), branches: [] })).toMatchObject({ kind: 'malformed' })
  })
})

describe('R17: a run without calls', () => {
  const idle = (mark: 'kept' | 'once', outcome: 'committed' | 'aborted' = 'committed'): Decision => ({
    ...decision(id(1, { mark }), outcome),
    branches: [],
  })

  test('is recorded as committed under a kept id, and settled at once', () => {
    expect(new Log().decide(idle('kept'))).toMatchObject({ kind: 'recorded', record: { settled: true } })
  })

  test('is malformed otherwise, and in a group of the first format, as 0.1.0 has it', () => {
    expect(new Log().decide(idle('once'))).toMatchObject({ kind: 'malformed' })
    expect(new Log().decide(idle('kept', 'aborted'))).toMatchObject({ kind: 'malformed' })
    expect(new Log(1).decide(idle('kept'))).toMatchObject({ kind: 'malformed' })
  })
})

describe('settling', () => {
  test('a record with a branch to notify is unsettled until a settled entry names it (R10)', () => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    log.decide(decision(id(2), 'aborted'))
    expect(log.unsettledIds()).toEqual([id(1), id(2)])
    expect(unsettledCount(log.space, 10)).toBe(2)
    log.apply({ kind: 'settled', ids: [id(1), id(2), id(3)] })
    expect(log.unsettledIds()).toEqual([])
    expect(recordOf(log.space, id(1))).toMatchObject({ outcome: 'committed', settled: true })
  })

  test('a decision with one branch is malformed from any proposer, except under a kept id (R9)', () => {
    const log = new Log()
    for (const outcome of ['committed', 'aborted'] as const) {
      expect(log.decide(decision(id(1), outcome, calledList(p)))).toMatchObject({ kind: 'malformed' })
      const idempotencyKey = id(outcome === 'committed' ? 2 : 3, { mark: 'kept' })
      expect(log.decide(decision(idempotencyKey, outcome, calledList(p)))).toMatchObject({ kind: 'recorded' })
    }
    const holder = { kind: 'holder', participant: p } as const
    expect(log.decide({ ...decision(id(1), 'committed', calledList(p)), actor: holder })).toMatchObject({
      kind: 'malformed',
    })
    expect(recordOf(log.space, id(1))).toBeUndefined()
  })

  test('the abort of a holder whose list was lost names that one alone, and is recorded (R6)', () => {
    const log = new Log()
    const aborted = { ...decision(id(1), 'aborted', calledList(p)), actor: { kind: 'holder', participant: p } as const }
    expect(log.decide(aborted)).toMatchObject({ kind: 'recorded' })
  })

  test('a record whose branches all ended by their own vote is settled at once', () => {
    const log = new Log()
    const only = calledList(p, q)
    const allRead = decision(id(1), 'committed', only)
    log.decide({ ...allRead, branches: allRead.branches.map((branch) => ({ ...branch, vote: 'read-only' })) })
    const allRefused = decision(id(2), 'aborted', only)
    log.decide({ ...allRefused, branches: allRefused.branches.map((branch) => ({ ...branch, vote: 'refused' })) })
    expect(log.unsettledIds()).toEqual([])
  })

  test('unsettled records come oldest first, page by page', () => {
    const log = new Log()
    for (const number of [5, 3, 9, 1]) log.decide(decision(id(number), 'committed'))
    const first = unsettled(log.space, 3)
    expect(first.records.map((record) => record.id)).toEqual([id(5), id(3), id(9)])
    const second = unsettled(log.space, 3, first.last)
    expect(second.records.map((record) => record.id)).toEqual([id(1)])
    expect(unsettled(log.space, 3, second.last)).toEqual({ records: [], last: undefined })
  })
})

describe('R16: hazards', () => {
  test('a hazard keeps a committed record unsettled, whatever is acknowledged later', () => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    expect(log.hazard(id(1), 'effects-lost')).toMatchObject({
      kind: 'recorded',
      record: {
        outcome: 'committed',
        settled: false,
        hazards: [{ participant: p, kind: 'effects-lost', note: 'seen' }],
      },
    })
    log.apply({ kind: 'settled', ids: [id(1)] })
    expect(log.unsettledIds()).toEqual([id(1)])
    expect(hazardousCount(log.space, 10)).toBe(1)
  })

  test('an aborted record becomes unsettled again when a committed row is reported', () => {
    const log = new Log()
    log.decide(decision(id(1), 'aborted'))
    log.apply({ kind: 'settled', ids: [id(1)] })
    log.hazard(id(1), 'aborted-met-committed')
    expect(recordOf(log.space, id(1))).toMatchObject({ outcome: 'aborted', settled: false })
    expect(log.unsettledIds()).toEqual([id(1)])
  })

  test.each([
    ['an abort, when nothing was committed', 'aborted', 'effects-lost', p],
    ['a branch that is not listed', 'committed', 'effects-lost', s],
  ] as const)('a report against %s changes nothing', (_, outcome, hazard, participant) => {
    const log = new Log()
    log.decide(decision(id(1), outcome))
    const hash = log.space.hash()
    log.hazard(id(1), hazard, participant)
    expect(log.space.hash()).toBe(hash)
  })

  test('effects that are lost after all have acknowledged are a hazard, because no row of a recorded commit is deleted', () => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    log.apply({ kind: 'settled', ids: [id(1)] })
    log.hazard(id(1), 'effects-lost')
    expect(recordOf(log.space, id(1))).toMatchObject({ settled: false, hazards: [{ kind: 'effects-lost' }] })
  })

  test('a participant that has committed an aborted transaction has a hazard, listed or not: a list may be lost', () => {
    const log = new Log()
    const holder = { kind: 'holder', participant: p } as const
    log.decide({ ...decision(id(1), 'aborted', calledList(p)), actor: holder })
    log.hazard(id(1), 'aborted-met-committed', q)
    expect(recordOf(log.space, id(1))).toMatchObject({ hazards: [{ participant: q, kind: 'aborted-met-committed' }] })
  })

  test('a log of the first format records neither of these hazards, like 0.1.0', () => {
    const log = new Log(firstFormat)
    log.decide(decision(id(1), 'committed'))
    log.apply({ kind: 'settled', ids: [id(1)] })
    log.decide(decision(id(2), 'aborted'))
    const hash = log.space.hash()
    log.hazard(id(1), 'effects-lost')
    log.hazard(id(2), 'aborted-met-committed', s)
    expect(log.space.hash()).toBe(hash)
  })

  test('the same report twice is one hazard; a hazard of an unknown transaction is none', () => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    log.hazard(id(1), 'effects-lost')
    const hash = log.space.hash()
    log.hazard(id(1), 'effects-lost')
    expect(log.hazard(id(2), 'effects-lost')).toEqual({ kind: 'done' })
    expect(log.space.hash()).toBe(hash)
  })
})

describe('for every log', () => {
  test('two replicas that apply it have the same state and return the same results', async () => {
    await fc.assert(
      fc.property(fc.array(commands, { maxLength: 40 }), (log) => {
        const [one, two] = [new Log(), new Log()]
        for (const command of log) expect(one.apply(command)).toEqual(two.apply(command))
        expect(one.space.hash()).toBe(two.space.hash())
      }),
    )
  })

  test('the result for an id never changes, and its record changes only in settled and hazards', async () => {
    await fc.assert(
      fc.property(fc.array(commands, { maxLength: 60 }), (commandsOfLog) => {
        const log = new Log()
        const results = new Map<TransactionId, string>()
        for (const command of commandsOfLog) {
          const applied = log.apply(command)
          if (applied.kind !== 'recorded') continue
          const { settled: _, hazards: __, ended: ___, heard: ____, ...fixed } = applied.record
          const text = JSON.stringify(fixed)
          expect(results.get(applied.record.id) ?? text).toBe(text)
          results.set(applied.record.id, text)
        }
      }),
    )
  })

  test('a committed record has a good vote with its opening for every branch', async () => {
    await fc.assert(
      fc.property(fc.array(commands, { maxLength: 40 }), (commandsOfLog) => {
        const log = new Log()
        for (const command of commandsOfLog) log.apply(command)
        for (const number of numbers) {
          const record = recordOf(log.space, numbered(number))
          if (record?.outcome !== 'committed') continue
          for (const { vote, token } of record.branches)
            expect([vote, typeof token]).toEqual([expect.stringMatching(/^(prepared|read-only)$/), 'string'])
        }
      }),
    )
  })

  test('the index of unsettled records is exactly the records that are not settled', async () => {
    await fc.assert(
      fc.property(fc.array(commands, { maxLength: 40 }), (commandsOfLog) => {
        const log = new Log()
        for (const command of commandsOfLog) log.apply(command)
        const all = numbers.map((number) => recordOf(log.space, numbered(number)))
        const open = all.filter((record) => record !== undefined && !record.settled).map((record) => record?.id)
        expect(new Set(log.unsettledIds())).toEqual(new Set(open))
        for (const record of all) if (record?.hazards.some(isOpen)) expect(record.settled).toBe(false)
        const alarming = all.filter((record) => record?.hazards.some(isOpen)).map((record) => record?.id)
        expect(new Set(hazardous(log.space, 9).map((record) => record.id))).toEqual(new Set(alarming))
      }),
    )
  })

  test('a look leaves the space as it was (R3)', async () => {
    await fc.assert(
      fc.property(fc.array(commands, { maxLength: 20 }), ids, (commandsOfLog, of) => {
        const log = new Log()
        for (const command of commandsOfLog) log.apply(command)
        const hash = log.space.hash()
        lookUp(recordOf(log.space, of), horizonOf(log.space), of)
        unsettled(log.space, 10)
        expect(log.space.hash()).toBe(hash)
      }),
    )
  })
})
