import { trace as activeSpan, context, diag, SpanKind } from '@opentelemetry/api'
import { sealList } from '@verdict/protocol'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { idOf, Recorded } from '../../../test/processes/telemetry/recorded.ts'
import { defaultSettings } from '../src/core/settings.ts'
import { LeaderHarness, settled } from './leader-harness.ts'
import {
  calledList,
  decision,
  id,
  instance,
  oneShot,
  operations,
  p,
  prepared,
  q,
  readOnly,
  refused,
  s,
} from './samples.ts'
import { abort, acknowledge, commit, contextOf, picture, trace, vote, voteAll, warnings } from './traced.ts'

let recorded: Recorded
let warned: readonly string[]
beforeEach(() => {
  recorded = new Recorded()
  warned = warnings()
})
afterEach(() => {
  recorded[Symbol.dispose]()
  diag.disable()
  expect(warned).toEqual([])
})

describe('a commit', () => {
  test('is one tree from the request to the last acknowledgement, below the span of the client', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    const prepares = harness.take('prepare')
    await voteAll(harness)
    const outcomes = harness.take('outcome')
    await acknowledge(harness, p)
    expect(recorded.open).toBe(1)
    await acknowledge(harness, q)
    expect(picture(recorded)).toEqual([
      'coordinator/commit',
      '  votes',
      '    payments/prepare',
      '    quotes/prepare',
      '  decide',
      '  payments/outcome',
      '  quotes/outcome',
    ])
    expect(recorded.open).toBe(0)
    for (const [kind, sent] of [
      ['prepare', prepares],
      ['outcome', outcomes],
    ] as const) {
      const traces = sent.map(({ message }) => (message.type === kind ? message.trace : undefined))
      expect(traces).toEqual(['payments', 'quotes'].map((of) => contextOf(recorded.named(`${of}/${kind}`))))
    }
    expect(harness.proposals('decide')).toMatchObject([{ decision: { trace } }])
  })

  test('records its mode, the votes and the outcome, following the conventions', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    await voteAll(harness)
    await acknowledge(harness, p)
    const call = { 'rpc.system.name': 'verdict', 'verdict.transaction.id': id(1) }
    expect(recorded.named('coordinator/commit')).toMatchObject({
      kind: SpanKind.SERVER,
      attributes: {
        ...call,
        'rpc.method': 'coordinator/commit',
        'verdict.transaction.branches': 2,
        'verdict.mode': 'interactive',
        'verdict.outcome': 'committed',
        'verdict.path': 'logged',
      },
    })
    expect(recorded.named('payments/prepare')).toMatchObject({
      kind: SpanKind.CLIENT,
      attributes: { ...call, 'rpc.method': 'payments/prepare', 'verdict.participant': p, 'verdict.vote': 'prepared' },
    })
    expect(recorded.named('decide').attributes).toEqual({ 'verdict.outcome': 'committed' })
    expect(recorded.named('payments/outcome')).toMatchObject({
      kind: SpanKind.CLIENT,
      attributes: {
        ...call,
        'rpc.method': 'payments/outcome',
        'verdict.participant': p,
        'verdict.outcome': 'committed',
      },
    })
    expect(recorded.named('payments/outcome').attributes).not.toHaveProperty('verdict.attempt')
  })

  test('proposes its decision within a span, and entries for many transactions outside any span', async () => {
    const harness = LeaderHarness.leading()
    const { replica } = harness
    const proposers: (string | undefined)[] = []
    const propose = replica.propose.bind(replica)
    replica.propose = (bytes) => {
      proposers.push(activeSpan.getActiveSpan()?.spanContext().spanId)
      return propose(bytes)
    }
    const other = activeSpan.getTracer('test').startSpan('other')
    await context.with(activeSpan.setSpan(context.active(), other), async () => {
      harness.request(commit())
      await voteAll(harness)
      harness.sendAs(p, { type: 'hazard', id: id(1), digest: commit().digest, kind: 'effects-lost', note: 'gone' })
      harness.request(commit(2))
      await voteAll(harness, 2)
      for (const one of [p, q]) await acknowledge(harness, one, { id: id(2), digest: commit(2).digest })
      await harness.clock.pass(Math.max(defaultSettings.settleDelayMs, defaultSettings.epochMs))
    })
    other.end()
    const decides = recorded.spans.filter(({ name }) => name === 'decide').map(idOf)
    expect(harness.replica.proposed.map(({ kind }) => kind)).toEqual([
      'decide',
      'hazard',
      'decide',
      'settled',
      'advance',
    ])
    expect(proposers).toEqual([decides[0], undefined, decides[1], undefined, undefined])
  })

  test('that only read decides nothing', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    for (const one of [p, q]) vote(harness, one, readOnly(one))
    await settled()
    expect(picture(recorded)).toEqual(['coordinator/commit', '  votes', '    payments/prepare', '    quotes/prepare'])
    expect(recorded.named('coordinator/commit').attributes).toMatchObject({ 'verdict.path': 'read-only' })
    expect(recorded.open).toBe(0)
  })

  test('is marked if it is a one-shot', async () => {
    const harness = LeaderHarness.leading()
    const branches = sealList([oneShot(p), oneShot(q)])
    harness.request(commit(1, { list: branches, operations: [operations, operations] }))
    for (const one of [p, q]) vote(harness, one, prepared(one), 1, branches)
    await settled()
    expect(recorded.named('coordinator/commit').attributes['verdict.mode']).toBe('one-shot')
  })

  test('has error status only in the refused prepare and in the votes span', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    vote(harness, q, refused(q))
    await settled()
    await acknowledge(harness, p, { applied: 'aborted' })
    expect(picture(recorded)).toEqual([
      'coordinator/commit',
      '  votes ERROR insufficient-funds',
      '    payments/prepare',
      '    quotes/prepare ERROR insufficient-funds',
      '  decide',
      '  payments/outcome',
    ])
    const why = { 'verdict.reason.code': 'insufficient-funds', 'verdict.reason.message': 'No.' }
    expect(recorded.named('quotes/prepare').attributes).toMatchObject({ ...why, 'verdict.vote': 'refused' })
    expect(recorded.named('coordinator/commit').attributes).toMatchObject({ ...why, 'verdict.outcome': 'aborted' })
    expect(recorded.open).toBe(0)
  })

  test('shows the silent participant, the number of prepares, and that the budget was spent', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit(1, { leftMs: 2_000 }))
    vote(harness, p)
    await harness.clock.pass(defaultSettings.resendMs)
    await harness.clock.pass(2_000)
    expect(picture(recorded).slice(0, 5)).toEqual([
      'coordinator/commit',
      '  votes ERROR budget-spent',
      '    payments/prepare',
      '    quotes/prepare ERROR budget-spent (resent) (resent)',
      '  decide',
    ])
    const resent = recorded.named('quotes/prepare').events.map(({ attributes }) => attributes?.['verdict.attempt'])
    expect(resent).toEqual([2, 3])
    expect(
      new Set(
        harness
          .take('prepare')
          .flatMap(({ message, subject }) => (subject.includes(q) ? [message.trace?.traceparent] : [])),
      ),
    ).toEqual(new Set([contextOf(recorded.named('quotes/prepare')).traceparent]))
  })

  test('whose participant is busy waits on for its vote', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    vote(harness, p, { kind: 'busy', instance: instance(p), found: 'underway' })
    expect(recorded.spans).toEqual([])
    await voteAll(harness)
    expect(recorded.named('payments/prepare').attributes['verdict.vote']).toBe('prepared')
  })

  test('has error status in the branch whose instance died, and in the span where it ended', async () => {
    const harness = LeaderHarness.leading({ goneAfterMs: 0 })
    harness.request(commit())
    while (harness.proposals('decide').length === 0) {
      for (const { subject, options } of harness.take('prepare')) if (subject.includes(p)) options?.onNoResponders?.()
      vote(harness, p, { kind: 'busy', instance: instance(p, 1), found: 'nothing' })
      await harness.clock.pass(100)
    }
    await settled()
    expect(picture(recorded).slice(0, 4)).toEqual([
      'coordinator/commit',
      '  votes ERROR instance-gone',
      expect.stringMatching(/^ {4}payments\/prepare ERROR instance-gone \(resent\)/),
      expect.stringMatching(/^ {4}quotes\/prepare/),
    ])
  })

  test('that its owner gave up has an abort beside it, linked with it, and no failure', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    harness.request(abort())
    await settled()
    expect(picture(recorded).filter((line) => !line.includes('outcome'))).toEqual([
      'coordinator/commit',
      '  votes',
      '    payments/prepare',
      '    quotes/prepare',
      '  decide',
      'coordinator/abort ~ coordinator/commit',
    ])
  })

  test('that comes again joins the one under way, and is answered within its span', async () => {
    const harness = LeaderHarness.leading()
    const request = harness.request(commit())
    harness.request(commit(), { request })
    harness.request(commit())
    await voteAll(harness)
    expect(recorded.named('coordinator/commit').events.map(({ name }) => name)).toEqual(['repeated', 'repeated'])
    harness.request(commit())
    expect(recorded.spans.filter(({ name }) => name === 'coordinator/commit')).toHaveLength(2)
  })

  test('that waits until all is applied has an open span until that reply', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit(1, { wait: 'applied' }))
    await voteAll(harness)
    const names = (): string[] => recorded.spans.map(({ name }) => name)
    expect(names()).not.toContain('coordinator/commit')
    await acknowledge(harness, p)
    await acknowledge(harness, q)
    expect(names()).toContain('coordinator/commit')
  })

  test('under another list gets the conflict, with error status', async () => {
    const harness = LeaderHarness.leading({}, ({ replica }) => replica.record(decision(id(1), 'committed')))
    harness.request(commit(1, { list: calledList(p, s) }))
    expect(picture(recorded)).toEqual(['coordinator/commit ERROR conflict'])
  })

  test('that is refused for lack of capacity has error status and no child spans', async () => {
    const harness = LeaderHarness.leading({ maxUnderway: 1 })
    harness.request(commit(1))
    harness.request(commit(2))
    expect(picture(recorded)).toEqual(['coordinator/commit ERROR overloaded'])
  })

  test('that the log rejects fails in its decision, and leaves no span open', async () => {
    const harness = LeaderHarness.leading()
    harness.replica.refusal = new Error('too many proposals wait')
    harness.request(commit())
    await voteAll(harness)
    expect(picture(recorded)).toEqual([
      'coordinator/commit ERROR pending',
      '  votes',
      '    payments/prepare',
      '    quotes/prepare',
      '  decide ERROR too many proposals wait',
    ])
    expect(recorded.open).toBe(0)
  })

  test('with too many waiting requests leaves no span open for the displaced ones', async () => {
    const harness = LeaderHarness.leading({ maxWaiters: 2 })
    harness.request(commit())
    for (const one of [p, q]) harness.request(commit(1, { list: calledList(one, s) }))
    expect(picture(recorded)).toEqual([expect.stringMatching(/^coordinator\/commit ERROR too many wait/)])
    harness.request(commit())
    expect(recorded.spans).toHaveLength(2)
    harness.leader.stop()
    expect(recorded.open).toBe(0)
  })
})

describe('the loss of leadership', () => {
  const lost = 'ERROR leadership lost; the next leader continues'

  test('while votes arrive ends all open spans, with the reason', () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    vote(harness, p)
    harness.leader.stop()
    expect(picture(recorded)).toEqual([
      `coordinator/commit ${lost}`,
      `  votes ${lost}`,
      '    payments/prepare',
      `    quotes/prepare ${lost}`,
    ])
    expect(recorded.open).toBe(0)
  })

  test('while the log has the decision ends it once, whatever comes of it later', async () => {
    const harness = LeaderHarness.leading()
    harness.replica.held = true
    harness.request(commit())
    await voteAll(harness)
    harness.leader.stop()
    harness.replica.release()
    await settled()
    expect(picture(recorded).at(-1)).toBe(`  decide ${lost}`)
    expect(recorded.open).toBe(0)
  })

  test('while outcomes are sent ends these spans, and those of waiting clients', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit(1, { wait: 'applied' }))
    await voteAll(harness)
    await acknowledge(harness, p)
    harness.leader.stop()
    expect(picture(recorded).filter((line) => line.includes('ERROR'))).toEqual([
      `coordinator/commit ${lost}`,
      `  quotes/outcome ${lost}`,
    ])
    expect(recorded.open).toBe(0)
  })

  test('while a lookup waits for its leadership check ends its span', async () => {
    const harness = LeaderHarness.leading()
    harness.replica.unconfirmed = true
    harness.request({ type: 'look', ids: [id(1)], trace })
    harness.leader.stop()
    harness.replica.depose()
    await settled()
    expect(picture(recorded)).toEqual(['coordinator/look ERROR Leadership is lost.'])
    expect(recorded.open).toBe(0)
  })

  test('just before the reply to a confirmed lookup also ends its span', async () => {
    const harness = LeaderHarness.leading()
    harness.replica.unconfirmed = true
    harness.request({ type: 'look', ids: [id(1)], trace })
    harness.leader.stop()
    harness.replica.confirm()
    await settled()
    expect(picture(recorded)).toEqual([`coordinator/look ${lost}`])
  })
})
