import {
  connect,
  InDoubt,
  type PlannedCall,
  type RetryPolicy,
  type Transaction,
  TransactionAborted,
  type Verdict,
} from '@verdict/client'
import { type Reason, reasonCodes } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { maxAttempts, pauseBefore } from '../src/retry.ts'
import { type Payments, ScriptedPeers } from './scripted-peers.ts'

const input = { account: 'ada', cents: 5 }
const locked: Reason = { code: reasonCodes.lockTimeout, message: 'Waited too long.', retryable: true }
const deadlock: Reason = { ...locked, code: reasonCodes.deadlock }
const refusal = (reason: Reason) => ({ kind: 'refused', reason }) as const

describe('whether there is another attempt, and after which pause', () => {
  const at = (policy: RetryPolicy, reason: Reason, made = 1, nowMs = 0): number | undefined =>
    pauseBefore({ policy, endsAtMs: 10_000 }, reason, made, nowMs, 0.5)

  test.each([
    ['never', locked, false],
    ['contention', locked, true],
    ['contention', { ...locked, code: reasonCodes.deadlock }, true],
    ['contention', { ...locked, code: reasonCodes.notSerializable }, true],
    ['contention', { ...locked, code: reasonCodes.unreachable }, false],
    ['retryable', { ...locked, code: reasonCodes.unreachable }, true],
    ['retryable', { ...locked, code: 'insufficient-funds', retryable: false }, false],
    ['contention', { ...locked, retryable: false }, false],
  ] as const)('%s after %o: %j', (policy, reason, again) => {
    expect(at(policy, reason) !== undefined).toBe(again)
  })

  test('pauses double up to a maximum, and differ by chance', () => {
    expect([1, 2, 3, 9, 10].map((made) => at('contention', locked, made))).toEqual([50, 100, 200, 2_000, 2_000])
    expect(pauseBefore({ policy: 'contention', endsAtMs: 10_000 }, locked, 1, 0, 0)).toBe(25)
  })

  test('pauses after a deadlock are shorter, because the winner is not waiting any more', () => {
    expect([1, 2, 3, 9].map((made) => at('contention', deadlock, made))).toEqual([20, 40, 80, 200])
  })

  test('the number of attempts and the budget limit them', () => {
    expect(at('contention', locked, maxAttempts)).toBeUndefined()
    expect(at('contention', locked, 1, 9_899)).toBe(50)
    expect(at('contention', locked, 1, 9_900)).toBeUndefined()
  })
})

interface Stock extends Omit<Payments, 'name'> {
  readonly name: 'stock'
}

/** With two participants, so that the group decides. */
async function atTwo(tx: Transaction): Promise<string> {
  const value = await tx.on<Payments>('payments').debit(input)
  await tx.on<Stock>('stock').debit(input)
  return value
}

function twoCalls(verdict: Verdict): PlannedCall<string>[] {
  return [verdict.call<Payments>('payments').debit(input), verdict.call<Stock>('stock').debit(input)]
}

describe('a transaction with a policy', () => {
  test('runs its callback again under a new id, with the age of the first attempt, within one budget', async () => {
    const peers = new ScriptedPeers()
    peers.participant('stock')
    peers.participant('payments', (_, nth) => (nth < 2 ? refusal(locked) : { value: 'done' }))
    let runs = 0
    const { value, receipt } = await peers.run((verdict) =>
      verdict.transaction(
        async (tx) => {
          runs += 1
          return await atTwo(tx)
        },
        { retry: 'contention', budgetMs: 8_000 },
      ),
    )
    expect([value, runs]).toEqual(['done', 3])
    const calls = peers.calls.flatMap(({ participant, call }) => (participant === 'payments' ? [call] : []))
    expect(new Set(calls.map(({ id }) => id)).size).toBe(3)
    expect(receipt.id).toBe(calls[2]?.id)
    const ages = calls.map(({ ageMs = -1 }) => ageMs)
    expect(ages[0]).toBe(0)
    expect(ages[1]).toBeGreaterThan(20)
    expect(ages[2]).toBeGreaterThan(ages[1] ?? 0)
    for (const { ageMs = 0, leftMs } of calls) expect(Math.abs(ageMs + leftMs - 8_000)).toBeLessThanOrEqual(1)
    expect(peers.commits).toHaveLength(1)
  })

  test('of one-shots too, after an abort that the group has recorded', async () => {
    const peers = new ScriptedPeers()
    peers.onCommit = (_, nth) =>
      nth === 0 ? { kind: 'aborted', reason: locked } : { kind: 'committed', applied: true, hazards: [] }
    await peers.run((verdict) => verdict.submit(twoCalls(verdict), { retry: 'contention' }))
    const [first, second] = peers.commits
    expect(peers.commits).toHaveLength(2)
    expect(first?.id).not.toBe(second?.id)
    expect([first?.ageMs, (second?.ageMs ?? 0) > 20]).toEqual([0, true])
  })

  test('orders every attempt of a one-shot that follows a deadlock, and none before it', async () => {
    const peers = new ScriptedPeers()
    peers.onCommit = (_, nth) => {
      const reason = [locked, deadlock, locked][nth]
      return reason ? { kind: 'aborted', reason } : { kind: 'committed', applied: true, hazards: [] }
    }
    await peers.run((verdict) => verdict.submit(twoCalls(verdict), { retry: 'contention' }))
    expect(peers.commits.map(({ ordered }) => ordered)).toEqual([undefined, undefined, true, true])
  })

  test('gives up with the last reason when the budget is nearly spent, and not later', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', () => refusal(locked))
    const before = peers.simulation.nowMs
    const failure = await peers.run((verdict) =>
      verdict
        .transaction((tx) => tx.on<Payments>('payments').debit(input), { retry: 'contention', budgetMs: 1_000 })
        .catch((error: unknown) => error),
    )
    expect(failure).toBeInstanceOf(TransactionAborted)
    expect(failure).toMatchObject({ reason: { code: 'lock-timeout' } })
    expect(peers.calls.length).toBeGreaterThan(2)
    expect(peers.simulation.nowMs - before).toBeLessThanOrEqual(1_500)
  })

  test('does not run again if it is in doubt', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.participant('stock')
    peers.onCommit = () => 'silence'
    const failure = await peers.run((verdict) =>
      verdict.transaction(atTwo, { retry: 'retryable', budgetMs: 500 }).catch((error: unknown) => error),
    )
    expect(failure).toBeInstanceOf(InDoubt)
    expect(new Set(peers.calls.map(({ call }) => call.id)).size).toBe(1)
  })

  test('is refused with a kept id, which has one attempt (R17)', async () => {
    const peers = new ScriptedPeers()
    const options = { retry: 'contention' } as object
    const failure = await peers.run((verdict) =>
      verdict
        .transaction((tx) => tx.on<Payments>('payments').debit(input), { ...options, id: verdict.newId() })
        .catch((error: unknown) => error),
    )
    expect(failure).toMatchObject({ code: 'bad-option' })
    expect(peers.calls).toEqual([])
  })

  test('ends with its signal, in a pause too', async () => {
    const peers = new ScriptedPeers()
    const ending = new AbortController()
    peers.participant('payments', () => {
      peers.simulation.plan(10, () => ending.abort())
      return refusal(locked)
    })
    const failure = await peers.run((verdict) =>
      verdict
        .transaction((tx) => tx.on<Payments>('payments').debit(input), { retry: 'contention', signal: ending.signal })
        .catch((error: unknown) => error),
    )
    expect(failure).toMatchObject({ reason: { code: 'lock-timeout' } })
    expect(peers.calls).toHaveLength(1)
  })
})

describe("the client's option retry", () => {
  /** Returns how often a transaction calls a participant whose first call times out on a lock. */
  async function countCalls(options: (verdict: Verdict) => object): Promise<number> {
    const peers = new ScriptedPeers()
    peers.participant('payments', (_, nth) => (nth === 0 ? refusal(locked) : { value: 'done' }))
    await peers.run(async (_, world) => {
      const verdict = await connect({ world, owner: 'checkout', retry: 'contention' })
      await verdict.transaction((tx) => tx.on<Payments>('payments').debit(input), options(verdict)).catch(String)
    })
    return peers.calls.length
  }

  test('is the default of a transaction, unless that has its own or an id', async () => {
    expect(await countCalls(() => ({}))).toBe(2)
    expect(await countCalls(() => ({ retry: 'never' }))).toBe(1)
    expect(await countCalls((verdict) => ({ id: verdict.newId() }))).toBe(1)
  })

  test('is checked at the start', async () => {
    const starting = new ScriptedPeers().run((_, world) => connect({ world, owner: 'checkout', retry: true as never }))
    await expect(starting).rejects.toThrow("retry is true: expected 'never', 'contention' or 'retryable'.")
  })
})

test('isolationLevel retries a one-shot, which has no callback', async () => {
  const peers = new ScriptedPeers()
  peers.onCommit = (_, nth) =>
    nth === 0 ? { kind: 'aborted', reason: locked } : { kind: 'committed', applied: true, hazards: [] }
  await peers.run((verdict) => verdict.submit(twoCalls(verdict), { isolationLevel: 'serializable' }))
  expect(peers.commits).toHaveLength(2)
})

describe('a serializable callback that goes on after its conflict', () => {
  const options = { isolationLevel: 'serializable', retry: 'contention', budgetMs: 10_000 } as const

  /** Returns the result, and when the runs of a callback begin whose first run goes on for this long. */
  async function lingerFor(lingerMs: number, signal?: (peers: ScriptedPeers) => AbortSignal) {
    const peers = new ScriptedPeers()
    peers.participant('payments', (_, nth) => (nth === 0 ? refusal(deadlock) : { value: 'done' }))
    const begunAtMs: number[] = []
    const work = async (tx: Transaction): Promise<void> => {
      begunAtMs.push(peers.simulation.nowMs)
      const linger = () => new Promise<void>((resolve) => peers.simulation.plan(lingerMs, resolve))
      await tx.on<Payments>('payments').debit(input).catch(linger)
    }
    return await peers.run(async (verdict) => {
      const result = await verdict
        .transaction(work, { ...options, ...(signal && { signal: signal(peers) }) })
        .catch(String)
      const [firstMs = 0] = begunAtMs
      return { result, runs: begunAtMs.map((ms) => ms - firstMs), tookMs: peers.simulation.nowMs - firstMs }
    })
  }

  test('is retried when it has ended', async () => {
    const { result, runs } = await lingerFor(4_000)
    expect(result).toMatchObject({ outcome: 'committed' })
    expect(runs).toEqual([0, expect.closeTo(4_000, -2)])
  })

  test('is not retried after half of the remaining budget', async () => {
    const { result, runs, tookMs } = await lingerFor(7_000)
    expect(result).toMatch(/the callback is still running.*deadlock/s)
    expect([runs, tookMs]).toEqual([[0], expect.closeTo(5_500, -3)])
  })

  test("is not awaited after the caller's signal has aborted", async () => {
    const { runs, tookMs } = await lingerFor(7_000, ({ simulation }) => {
      const ending = new AbortController()
      simulation.plan(2_000, () => ending.abort())
      return ending.signal
    })
    expect([runs, tookMs]).toEqual([[0], expect.closeTo(2_000, -2)])
  })
})

test('the error of a lost lock recommends a policy, if one is possible', async () => {
  const messageFor = async (reason: Reason, run: (verdict: Verdict) => Promise<unknown>): Promise<unknown> => {
    const peers = new ScriptedPeers()
    peers.participant('payments', () => refusal(reason))
    return peers.run((verdict) =>
      run(verdict).catch((error: unknown) => (error instanceof TransactionAborted ? error.message : error)),
    )
  }
  const pay = (tx: Transaction): Promise<string> => tx.on<Payments>('payments').debit(input)
  const advice = "Waited too long. Set the option retry: 'contention' to retry such transactions automatically."
  expect(await messageFor(locked, (verdict) => verdict.transaction(pay))).toContain(advice)
  expect(await messageFor(locked, (verdict) => verdict.transaction(pay, { id: verdict.newId() }))).not.toContain(
    'retry',
  )
  const unreachable = { ...locked, code: reasonCodes.unreachable }
  expect(await messageFor(unreachable, (verdict) => verdict.transaction(pay))).not.toContain('retry')
})

test('a one-shot sends the options of its run', async () => {
  const peers = new ScriptedPeers()
  peers.onCommit = () => ({ kind: 'committed', applied: true, hazards: [] })
  await peers.run(async (verdict) => {
    const calls = twoCalls(verdict)
    await verdict.submit(calls, { ordered: true, isolation: 'serializable' })
    await verdict.submit(calls)
  })
  const [first, second] = peers.commits
  expect(first).toMatchObject({ ordered: true, isolation: 'serializable' })
  expect([second?.ordered, second?.isolation]).toEqual([undefined, undefined])
})
