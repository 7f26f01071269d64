import type { Verdict } from '@verdict/client'
import type { Commit, Decided } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { visibleWithinMs } from '../src/core/options.ts'
import { type Inventory, type Payments, recorded, ScriptedPeers, value } from './scripted-peers.ts'

type Answer = Decided['answer']

const input = { account: 'ada', cents: 5 }
const committed = (applied: boolean): Answer => ({ kind: 'committed', applied, hazards: [] })
/** The branches are still applying the commit when the transaction is decided. */
const onRepeatedRequest =
  (answer: Answer | 'silence') =>
  (_: Commit, nth: number): Answer | 'silence' =>
    nth === 0 ? committed(false) : answer

function newPeers(): ScriptedPeers {
  const peers = new ScriptedPeers()
  peers.participant('payments')
  peers.participant('inventory')
  return peers
}

const transfer = (verdict: Verdict, options: Parameters<Verdict['transaction']>[1] & { id?: never } = {}) =>
  verdict.transaction(async (tx) => {
    await tx.on<Payments>('payments').debit(input)
    await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
  }, options)

/** The result, and how long after the first reply to its commit it came. */
async function timed<T>(
  peers: ScriptedPeers,
  act: (verdict: Verdict) => Promise<T>,
): Promise<{ result: T; tookMs: number }> {
  const script = peers.onCommit
  let decidedAtMs = 0
  peers.onCommit = (commit, nth) => {
    if (nth === 0) decidedAtMs = peers.simulation.nowMs
    return script(commit, nth)
  }
  const result = await peers.run(act)
  return { result, tookMs: peers.simulation.nowMs - decidedAtMs }
}

describe('a transaction without the option wait', () => {
  test('returns once every branch has applied it', async () => {
    const peers = newPeers()
    peers.onCommit = onRepeatedRequest(committed(true))
    const { result, tookMs } = await timed(peers, (verdict) => transfer(verdict))
    expect(result.receipt.applied).toBe(true)
    expect(peers.commits.map(({ wait }) => wait)).toEqual(['decided', 'applied'])
    expect(tookMs).toBeLessThan(visibleWithinMs / 2)
  })

  test('needs one request if the leader holds its reply back until the commit is applied', async () => {
    const peers = newPeers()
    peers.onCommit = () => committed(true)
    expect((await peers.run((verdict) => transfer(verdict))).receipt.applied).toBe(true)
    expect(peers.commits).toMatchObject([{ wait: 'decided', holdMs: 100 }])
  })

  test('learns the outcome without delay if it has a signal, which could fire while the reply is held back', async () => {
    const peers = newPeers()
    peers.onCommit = onRepeatedRequest(committed(true))
    await peers.run((verdict) => transfer(verdict, { signal: new AbortController().signal }))
    expect(peers.commits.map(({ holdMs }) => holdMs)).toEqual([undefined, undefined])
  })

  test('counts the time for which the leader has held its reply back towards the limit', async () => {
    const peers = newPeers()
    const took = { messages: 4, votesMs: 0, logMs: 0, heldMs: 100 }
    peers.onCommit = (_, nth) => (nth === 0 ? { kind: 'committed', applied: false, hazards: [], took } : 'silence')
    const { tookMs } = await timed(peers, (verdict) => transfer(verdict))
    expect(tookMs).toBeLessThan(visibleWithinMs - 50)
  })

  test('has the values of a one-shot that came with the decision', async () => {
    const peers = newPeers()
    const results = [[value('done')], [value('reserved')]]
    peers.onCommit = (_, nth) =>
      nth === 0 ? { kind: 'committed', applied: false, hazards: [], results } : committed(true)
    const { receipt, values } = await peers.run((verdict) =>
      verdict.submit([
        verdict.call<Inventory>('inventory').reserve({ sku: 'tea' }),
        verdict.call<Payments>('payments').debit(input),
      ]),
    )
    expect({ applied: receipt.applied, values }).toEqual({ applied: true, values: ['done', 'reserved'] })
  })

  test.each<[string, Answer | 'silence']>([
    ['a branch has not applied it', 'silence'],
    ['a branch does not keep up', committed(false)],
    ['its record is gone', { kind: 'expired' }],
    ['the group is overloaded', { kind: 'refused', reason: { code: 'overloaded', message: 'No.', retryable: true } }],
    ['the reply names another list', { kind: 'conflict', recorded: 'a'.repeat(26) as never, outcome: 'committed' }],
    ['the reply is an abort', { kind: 'aborted', reason: { code: 'no', message: 'No.', retryable: false } }],
  ])('is committed, and no later than the limit, when %s', async (_, later) => {
    const peers = newPeers()
    peers.onCommit = onRepeatedRequest(later)
    const { result, tookMs } = await timed(peers, (verdict) => transfer(verdict))
    expect(result).toMatchObject({ outcome: 'committed', receipt: { path: 'logged', applied: false } })
    expect(tookMs).toBeLessThan(visibleWithinMs + 50)
  })

  test('is committed if its caller stops waiting, or its budget ends', async () => {
    const peers = newPeers()
    const controller = new AbortController()
    peers.onCommit = (_, nth) => {
      if (nth === 0) return committed(false)
      controller.abort()
      return 'silence'
    }
    const cancelled = await timed(peers, (verdict) => transfer(verdict, { signal: controller.signal }))
    expect(cancelled.result.receipt.applied).toBe(false)
    expect(cancelled.tookMs).toBeLessThan(100)

    const late = newPeers()
    late.onCommit = onRepeatedRequest('silence')
    const { result, tookMs } = await timed(late, (verdict) => transfer(verdict, { budgetMs: 200 }))
    expect(result.receipt.applied).toBe(false)
    expect(tookMs).toBeLessThan(250)
  })

  test('reports what a branch could not apply', async () => {
    const peers = newPeers()
    const hazards = [{ participant: 'payments' as never, kind: 'effects-lost', note: 'It is gone.' } as const]
    peers.onCommit = onRepeatedRequest({ kind: 'committed', applied: false, hazards })
    expect(await peers.runToError((verdict) => transfer(verdict))).toMatchObject({
      code: 'committed-with-hazards',
      hazards,
    })
  })

  test('that an earlier run has committed waits no longer either', async () => {
    const peers = newPeers()
    peers.onLook = (_, nth) => (nth === 0 ? recorded('committed', { settled: false }) : 'silence')
    const result = await peers.run((verdict) => verdict.transaction(() => 1, { id: verdict.newId() }))
    expect(result).toMatchObject({ replayed: true, receipt: { applied: false } })
    expect(peers.simulation.nowMs).toBeLessThan(visibleWithinMs + 100)
  })
})

test("wait: 'decided' sends one request, and returns at once", async () => {
  const peers = newPeers()
  peers.onCommit = onRepeatedRequest('silence')
  const { result, tookMs } = await timed(peers, (verdict) => transfer(verdict, { wait: 'decided' }))
  expect(result.receipt.applied).toBe(false)
  expect(peers.commits).toHaveLength(1)
  expect(tookMs).toBeLessThan(50)
})

test("after an unapplied commit under a lease, the holder's calls have 'always'", async () => {
  const peers = newPeers()
  const options = { under: { name: 'stock', token: 1 }, wait: 'visible' } as const
  peers.onCommit = () => committed(false)
  peers.onLook = () => 'silence'
  await peers.run(async (verdict) => {
    await transfer(verdict, options)
    await transfer(verdict, options)
    expect(peers.calls.at(-1)?.call.waitForCommits).toBe('always')
  })
})
