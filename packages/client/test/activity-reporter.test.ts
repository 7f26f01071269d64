import { connect, type Verdict } from '@verdict/client'
import {
  decodePacket,
  encodePacket,
  makeKey,
  maxLabelLength,
  maxTextLength,
  participantName,
  type Reason,
} from '@verdict/protocol'
import {
  type ActivityReport,
  abortCount,
  maxActivityEntries,
  maxLabelledPerReport,
  otherAborts,
} from '@verdict/protocol/internal'
import { type Clock, noopBus, PayloadTooLargeError, systemRandom } from '@verdict/runtime'
import { describe, expect, test, vi } from 'vitest'
import { ClientError, CommittedWithHazards, InDoubt, TransactionAborted } from '../src/core/errors.ts'
import type { Receipt } from '../src/core/receipt.ts'
import { ActivityReporter, describeReach } from '../src/health/activity-reporter.ts'
import { type Payments, ScriptedPeers } from './scripted-peers.ts'

const id = await new ScriptedPeers().run((verdict) => verdict.newId())
const payments = participantName('payments')
const stoppedClock: Clock = { nowMs: () => 0, wallMs: () => 1_000, after: () => ({ cancel: () => undefined }) }

const receipt = (path: Receipt['path'], participants = [payments]): Receipt => ({
  id,
  path,
  participants,
  digest: undefined,
  applied: true,
  cost: undefined,
})

const aborted = (code: string, more: Partial<Reason> = {}): TransactionAborted =>
  new TransactionAborted(id, { code, message: 'Why.', retryable: false, ...more }, false)

/** Returns the report of what `act` has counted, as a replica reads it. */
function reportOf(act: (reporter: ActivityReporter) => void): ActivityReport | undefined {
  let received: ActivityReport | undefined
  const reporter = new ActivityReporter(stoppedClock, (activity) => {
    const { message } = decodePacket(encodePacket({ request: 0, message: { type: 'hello', activity } }))
    if (message.type === 'hello') received = message.activity
  })
  act(reporter)
  reporter.flush()
  return received
}

function repeat(times: number, act: (number: number) => void): void {
  for (let number = 0; number < times; number += 1) act(number)
}

test('a report describes which servers the client reaches, also if its token has more addresses than a message takes', () => {
  const unreachable = Array.from({ length: 40 }, (_, number) => `host-${number}:4222`)
  const reach = () => ({ server: undefined, hearsLeader: false, reached: ['a'], unreachable })
  const world = { clock: stoppedClock, random: systemRandom, bus: { ...noopBus, reach }, process: 'here' }
  const counted = reportOf((reporter) => reporter.committed(receipt('logged'), 1, undefined)) as ActivityReport
  const message = { type: 'hello', activity: { ...counted, ...describeReach(world) } } as const
  expect(decodePacket(encodePacket({ request: 0, message })).message).toMatchObject({
    activity: { process: 'here', reach: { hearsLeader: false, reached: ['a'], unreachable: unreachable.slice(0, 16) } },
  })
  expect(describeReach({ ...world, bus: noopBus })).toEqual({})
})

describe('ActivityReporter', () => {
  test('attributes a spent budget by the field waitingFor, whatever the message says', () => {
    const report = reportOf((reporter) => reporter.threw(aborted('budget-spent', { waitingFor: payments }), undefined))
    expect(report?.aborts).toMatchObject([{ participant: payments }])
  })

  test('counts each kind of result, and labels the transactions that the log may not have', () => {
    const report = reportOf((reporter) => {
      for (const path of ['logged', 'lone', 'read-only'] as const) reporter.committed(receipt(path), 2, path)
      reporter.threw(new CommittedWithHazards(id, []), undefined)
      reporter.threw(new InDoubt(id, 'no reply'), 'lost')
      reporter.threw(aborted('sold-out', { participant: payments }), 'refused')
      repeat(2, () => reporter.threw(aborted('unreachable', { participant: payments }), undefined))
    })
    const cause = { code: 'unreachable', message: 'Why.', retryable: false }
    expect(report).toEqual({
      logged: 2,
      onePhase: 1,
      readOnly: 1,
      inDoubt: 1,
      latencies: [0, 0, 0, 0, 3],
      lockTimeouts: [],
      commits: [{ participant: payments, count: 3 }],
      aborts: [
        { code: 'sold-out', participant: payments, count: 1 },
        { code: 'unreachable', participant: payments, count: 2, cause },
      ],
      abortsAfterCommit: [1, 2],
      transactions: [
        ...['logged', 'lone', 'read-only'].map((about) => ({
          about,
          outcome: 'committed',
          atMs: 998,
          durationMs: 2,
          participants: [payments],
        })),
        { outcome: 'committed' },
        { outcome: 'in-doubt', about: 'lost' },
        { code: 'sold-out', participant: payments, about: 'refused' },
        { code: 'unreachable', participant: payments },
        { code: 'unreachable', participant: payments },
      ].map((fields) => ({ id, outcome: 'aborted', atMs: 1_000, durationMs: 0, participants: [], ...fields })),
      examples: [
        { id, code: 'sold-out', participant: payments, about: 'refused' },
        { id, code: 'unreachable', participant: payments, detail: 'Why.' },
      ],
      labelled: [
        { id, about: 'lone', outcome: 'committed' },
        { id, about: 'read-only', outcome: 'committed' },
        { id, about: 'lost', outcome: 'in-doubt' },
        { id, about: 'refused', outcome: 'aborted', code: 'sold-out', participant: payments },
      ],
    })
  })

  test('counts an error of code in tx.local as a refusal, and does not send its message', () => {
    const error = aborted('operation-failed', { participant: payments, operation: '(local)' })
    const report = reportOf((reporter) => reporter.threw(error, undefined))
    expect(report?.aborts).toEqual([{ code: 'operation-failed', participant: payments, count: 1 }])
  })

  test('does not count an error that means that nothing was begun', () => {
    for (const error of [new ClientError('closed', 'Closed.'), new Error('other'), null])
      expect(reportOf((reporter) => reporter.threw(error, 'order 1'))).toBeUndefined()
  })

  test('keeps room for failures among many kinds of refusals, and loses no count', () => {
    const { aborts = [] } =
      reportOf((reporter) => {
        repeat(1_000, (number) => reporter.threw(aborted(`refusal-${number}`), undefined))
        reporter.threw(aborted('operation-failed'), undefined)
      }) ?? {}
    expect(aborts.slice(maxActivityEntries)).toMatchObject([
      { code: otherAborts, count: 1_000 - maxActivityEntries },
      { code: 'operation-failed', count: 1 },
    ])
  })

  test('sends a valid report when every list is full and every text is too long', () => {
    const message = 'x'.repeat(2 * maxTextLength)
    const report = reportOf((reporter) =>
      repeat(maxLabelledPerReport + 1, (number) => {
        const participant = participantName(`service-${number}`)
        reporter.committed(receipt('lone', [participant]), 10 ** number, 'x'.repeat(maxLabelLength))
        reporter.threw(aborted('operation-failed', { participant, message }), undefined)
        reporter.lockTimedOut(makeKey('lock', `lock-${number}`), message)
      }),
    )
    expect(report?.onePhase).toBe(maxLabelledPerReport + 1)
    expect(report?.labelled).toHaveLength(maxLabelledPerReport)
    expect(report?.lockTimeouts).toHaveLength(maxActivityEntries)
  })

  test('sends a valid report for a reason that no message could carry', () => {
    const report = reportOf((reporter) => {
      reporter.threw(aborted(''), undefined)
      reporter.threw(aborted('x'.repeat(2 * maxLabelLength)), undefined)
      reporter.threw(aborted('unreachable', { participant: 'Not a name' }), undefined)
    })
    expect(report?.aborts).toEqual([{ code: otherAborts, count: 3 }])
  })

  test('drops a report that is too large for NATS', () => {
    const reporter = new ActivityReporter(stoppedClock, () => {
      throw new PayloadTooLargeError('hello', 2, 1)
    })
    reporter.committed(receipt('lone'), 1, undefined)
    expect(() => reporter.flush()).not.toThrow()
  })
})

describe('a client', () => {
  type Act = (verdict: Verdict, pass: (ms: number) => Promise<void>) => Promise<void>

  /** Runs `act` with a client, and returns the reports that the group has received a minute later. */
  async function reportsOf(peers: ScriptedPeers, act: Act, process: string | null = 'host, pid 1') {
    await peers.run(async (_, { bus, clock, random }) => {
      const pass = (ms: number): Promise<void> => new Promise((resolve) => clock.after(ms, resolve))
      await act(await connect({ world: { bus, clock, random, ...(process && { process }) }, owner: 'shop' }), pass)
      await pass(60_000)
    })
    return peers.requests.flatMap((request) => (request.type === 'hello' && request.activity) || [])
  }

  const audit = (verdict: Verdict, options = {}): Promise<unknown> =>
    verdict.transaction((tx) => tx.on<Payments>('payments').audit(), options)

  test('reports every 5 s while it is busy, and not while it is idle', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const reports = await reportsOf(peers, async (verdict, pass) => {
      for (const pauseMs of [60_000, 3_000, 3_000]) await pass(pauseMs).then(() => audit(verdict))
    })
    expect(reports.map(({ commits }) => commits[0]?.count)).toEqual([2, 1])
  })

  test('counts a retried transaction once, with its final result', async () => {
    const peers = new ScriptedPeers()
    const reason = { code: 'deadlock', message: 'Deadlock.', retryable: true }
    peers.participant('payments', (_, nth) => (nth < 2 ? { kind: 'refused', reason } : { value: 1 }))
    const reports = await reportsOf(peers, async (verdict) => void (await audit(verdict, { retry: 'contention' })))
    expect(peers.calls).toHaveLength(3)
    expect(reports).toMatchObject([{ aborts: [], commits: [{ count: 1 }] }])
  })

  test('reports a call to a service that is not running', async () => {
    const reports = await reportsOf(new ScriptedPeers(), async (verdict) => {
      await expect(audit(verdict, { about: 'order 1' })).rejects.toThrow(TransactionAborted)
    })
    expect(reports).toMatchObject([
      { aborts: [{ participant: payments, cause: { code: 'unreachable' } }], labelled: [{ about: 'order 1' }] },
    ])
  })

  test('sends its last report when it is closed', async () => {
    const peers = new ScriptedPeers()
    const reports = await reportsOf(peers, async (verdict, pass) => {
      await verdict.transaction(() => undefined)
      await verdict.close()
      await pass(100)
      expect(peers.requests.at(-1)).toMatchObject({ activity: { readOnly: 1, isLast: true } })
    })
    expect(reports).toHaveLength(1)
  })

  test('reports nothing if its world names no process, as in the command line', async () => {
    const act: Act = async (verdict) => void (await verdict.transaction(() => undefined))
    expect(await reportsOf(new ScriptedPeers(), act, null)).toEqual([])
  })
})

test('a refusal for overload counts as a failure, also before the transaction has begun', () => {
  const report = reportOf((reporter) => {
    reporter.refused(new ClientError('overloaded', 'Too many.'))
    reporter.refused(new ClientError('bad-option', 'No.'))
    reporter.threw(aborted('overloaded'), undefined)
    reporter.refused(aborted('overloaded'))
  })
  expect(report?.aborts).toMatchObject([{ code: 'overloaded', count: 2, cause: { code: 'overloaded' } }])
})

test('a service that is not running is listed as unreachable, even if the budget ends first', async () => {
  const error = await new ScriptedPeers().runToError((verdict) =>
    verdict.transaction((tx) => tx.on<Payments>('payments').debit({ account: 'ada', cents: 5 }), { budgetMs: 1_000 }),
  )
  expect(reportOf((reporter) => reporter.threw(error, undefined))?.transactions).toMatchObject([
    { code: 'budget-spent', hint: 'unreachable', participant: 'payments' },
  ])
})

test('a report counts overload by route, and counts the routes that do not fit without their names', () => {
  const report = reportOf((reporter) => {
    repeat(maxActivityEntries + 300, (number) => reporter.overloaded(`POST /${number}`))
    reporter.overloaded('POST /0')
    reporter.overloaded(undefined)
  })
  expect(report?.overloads).toHaveLength(maxActivityEntries + 1)
  expect(report?.overloads?.at(0)).toEqual({ route: 'POST /0', count: 2 })
  expect(report?.overloads?.at(-1)).toEqual({ count: 301 })
})

test('a repeated abort reason is validated once for each report', () => {
  using parse = vi.spyOn(abortCount, 'safeParse')
  const report = reportOf((reporter) => repeat(100, () => reporter.threw(aborted('overloaded'), undefined)))
  expect(report?.aborts).toMatchObject([{ code: 'overloaded', count: 100 }])
  expect(parse).toHaveBeenCalledTimes(1)
})
