import { type Decision, encodePayload, logParticipant, makeKey, type TransactionId } from '@verdict/protocol'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { type Command, decodeCommand, encodeCommand } from '../src/core/machine/command.ts'
import { mayHaveCommitted } from '../src/core/machine/forgotten-commits.ts'
import { shortFormat } from '../src/core/machine/format.ts'
import { hazardous, isAnyForgettable, recordOf } from '../src/core/machine/records.ts'
import { hasMoreToDelete, maxForgottenPerEntry } from '../src/core/machine/retention.ts'
import { commands, ids, Log, numbered, numbers } from './log.ts'
import { decision, id, p, q, token } from './samples.ts'

const previousFormat = shortFormat - 1

const keysOf = ({ space }: Log): string[] => space.list('', Infinity).map(([key]) => key)

/** Applies a command, and then deletes what the leader would delete after it. */
function applyAndDelete(log: Log, command: Command): unknown {
  const applied = log.apply(command)
  if (applied.kind === 'recorded') return { ...applied.record, form: undefined }
  while (hasMoreToDelete(log.space)) log.apply({ kind: 'forget' })
  return applied.kind
}

describe('the short form of a commit', () => {
  const usual = decision(id(1), 'committed')
  const [first, second] = usual.branches as [Decision['branches'][0], Decision['branches'][0]]

  test.each<[string, object]>([
    ['nothing else', {}],
    ['a label and a trace', { about: 'Bestellung 4711 ü', trace: { traceparent: 'a', tracestate: 'b' } }],
    ['a branch that only read', { branches: [first, { ...second, vote: 'read-only' }] }],
    ['a branch with only locks', { branches: [{ ...first, locksOnly: true, unchanged: true }, second] }],
    [
      'a branch without an instance',
      { branches: [{ participant: p, vote: 'prepared', token: first.token, a: 1 }, second] },
    ],
    ['a field of a later release', { decidedBy: 'b' }],
  ])('keeps a decision with %s, in the log and in the state', (_, fields) => {
    const command: Command = { kind: 'decide', decision: { ...usual, ...fields } }
    const bytes = encodeCommand(command, shortFormat)
    expect(decodeCommand(bytes)).toStrictEqual(command)
    expect(bytes.length).toBeLessThan(encodeCommand(command, previousFormat).length)
    const log = new Log()
    log.apply(command)
    const stored = { settled: false, hazards: [], index: 1, form: shortFormat }
    expect(recordOf(log.space, usual.id)).toStrictEqual({ ...command.decision, ...stored })
  })

  test('is not written to the log or the state of a group with an earlier format', () => {
    const log = new Log(previousFormat)
    const command: Command = { kind: 'decide', decision: usual }
    log.apply(command)
    expect(Buffer.from(encodeCommand(command, previousFormat)).includes('decidedAtMs')).toBe(true)
    expect(recordOf(log.space, usual.id)?.form).toBe(2)
  })

  test('is not used for a commit that requires a lease or changes a setting', () => {
    const log = new Log()
    const branches = [first, { participant: logParticipant, vote: 'read-only', token: token(p) }] as const
    const steps = [
      { kind: 'put', place: makeKey('setting', 'shop/limit'), value: encodePayload(2, 'A value') },
    ] as const
    log.apply({ kind: 'decideUnder', decision: { ...usual, branches }, steps, clockUs: 1_000 })
    expect(recordOf(log.space, usual.id)).toMatchObject({ outcome: 'committed', form: 2, revision: expect.any(Number) })
  })

  test('is written once, and leaves no key of its own when it is settled', () => {
    const log = new Log()
    log.decide(decision(id(2), 'committed'))
    log.apply({ kind: 'settled', ids: [id(2)] })
    const before = keysOf(log)
    log.decide(usual)
    const key = `record/${usual.id}`
    const written = log.space.get(key)
    log.apply({ kind: 'settled', ids: [usual.id] })
    expect(recordOf(log.space, usual.id)?.settled).toBe(true)
    expect(log.space.get(key)).toBe(written)
    expect(keysOf(log).filter((each) => !before.includes(each))).toEqual([key])
    expect(written?.length).toBeLessThan(150)
  })

  test('is retained beyond the horizon until it is settled, and is then deleted (R11)', () => {
    const log = new Log()
    const empty = keysOf(log)
    const all = Array.from({ length: 2 * maxForgottenPerEntry + 50 }, (_, n) => id(n + 1))
    const unsettled = all.filter((_, n) => n % 100 === 0)
    for (const each of all) log.decide(decision(each, 'committed'))
    log.apply({ kind: 'settled', ids: all.filter((each) => !unsettled.includes(each)) })
    expect(isAnyForgettable(log.space)).toBe(true)
    const retained = (): TransactionId[] => all.filter((each) => recordOf(log.space, each) !== undefined)
    applyAndDelete(log, { kind: 'advance', keptEpochs: 2 })
    expect(retained()).toEqual(all)
    applyAndDelete(log, { kind: 'advance', keptEpochs: 2 })
    expect(retained()).toEqual(unsettled)
    expect(log.unsettledIds()).toEqual(unsettled)
    applyAndDelete(log, { kind: 'settled', ids: unsettled })
    expect(retained()).toEqual([])
    expect(keysOf(log).filter((key) => !empty.includes(key) && !/^(group|forgotten-commits)\//.test(key))).toEqual([])
  })

  test('changes nothing that a leader can read, whenever the group is raised to it', async () => {
    const shown = (log: Log): unknown => ({
      records: numbers.map((number) => ({
        ...recordOf(log.space, numbered(number)),
        form: undefined,
        index: undefined,
      })),
      unsettled: log.unsettledIds(),
      hazardous: hazardous(log.space, 100).map((record) => record.id),
      forgotten: numbers.flatMap((number) => [p, q].map((each) => mayHaveCommitted(log.space, each, numbered(number)))),
    })
    const commit = ids.map((of): Command => ({ kind: 'decide', decision: decision(of, 'committed') }))
    const restore = fc
      .constantFrom(0, Number.MAX_SAFE_INTEGER)
      .map((rowsSinceMs): Command => ({ kind: 'restore', skippedEpochs: 20, keptEpochs: 2, rowsSinceMs }))
    const any = fc.oneof(
      { arbitrary: commands, weight: 30 },
      { arbitrary: commit, weight: 10 },
      { arbitrary: restore, weight: 1 },
    )
    const ending = Array.from({ length: 8 }, (): Command => ({ kind: 'advance', keptEpochs: 1 }))
    await fc.assert(
      fc.property(fc.array(any, { maxLength: 60, size: 'max' }), fc.nat(10), (log, raisedAt) => {
        const [old, raised] = [new Log(previousFormat), new Log(previousFormat)]
        for (const [position, command] of [...log, ...ending].entries()) {
          if (position === raisedAt) raised.raise()
          const [expected, found] = [old, raised].map((each) => applyAndDelete(each, command))
          const withoutIndex = (value: unknown): unknown => (typeof value === 'object' ? { ...value, index: 0 } : value)
          expect(withoutIndex(found)).toEqual(withoutIndex(expected))
          expect(shown(raised)).toEqual(shown(old))
        }
        const kindsOf = (each: Log): string[] => keysOf(each).map((key) => key.replace(/\d{16}$/, ''))
        const isWaiting = keysOf(raised).some((key) => key.startsWith('short/'))
        if (!isWaiting) expect(kindsOf(raised)).toEqual(kindsOf(old))
      }),
      { seed: 5, numRuns: 300 },
    )
  })
})
