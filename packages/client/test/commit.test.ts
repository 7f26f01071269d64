import { afterCommit, InDoubt, type Transaction, TransactionAborted } from '@verdict/client'
import type { Reason, TransactionId } from '@verdict/protocol'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { type Inventory, type Payments, ScriptedPeers } from './scripted-peers.ts'

const input = { account: 'ada', cents: 5 }
const insufficient: Reason = { code: 'insufficient-funds', message: 'Ada has nothing.', retryable: false }

/** Scripted peers with one of the two participants. The test adds the other one. */
function newPeers(): ScriptedPeers {
  const peers = new ScriptedPeers()
  peers.participant('inventory')
  return peers
}

describe('a commit', () => {
  const pay = (verdict: Parameters<Parameters<ScriptedPeers['run']>[0]>[0], options = {}) =>
    verdict.transaction(async (tx) => {
      await tx.on<Payments>('payments').debit(input)
      await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
    }, options)

  test('that was aborted names the participant that refused, and its reason', async () => {
    const peers = newPeers()
    peers.participant('payments')
    peers.onCommit = () => ({ kind: 'aborted', reason: { ...insufficient, participant: 'payments' } })
    const error = await peers.runToError((verdict) => pay(verdict))
    expect(error).toBeInstanceOf(TransactionAborted)
    expect(error).toMatchObject({ reason: { ...insufficient, participant: 'payments' }, recorded: true })
  })

  test('is requested again until there is a reply', async () => {
    const peers = newPeers()
    peers.participant('payments')
    peers.onCommit = (_, nth) => (nth < 3 ? 'silence' : { kind: 'committed', applied: true, hazards: [] })
    const { receipt } = await peers.run((verdict) => pay(verdict))
    expect(receipt.path).toBe('logged')
    expect(peers.commits).toHaveLength(4)
    expect(new Set(peers.commits.map(({ digest }) => digest)).size).toBe(1)
    const left = peers.commits.map(({ leftMs }) => leftMs)
    expect(left).toEqual(left.toSorted((a, b) => b - a))
  })

  test.each([
    { kind: 'pending' },
    { kind: 'refused', reason: { code: 'overloaded', message: 'Too much.', retryable: true } },
  ] as const)('that is answered %j is requested again', async (answer) => {
    const peers = newPeers()
    peers.participant('payments')
    peers.onCommit = (_, nth) => (nth === 0 ? answer : { kind: 'committed', applied: true, hazards: [] })
    expect((await peers.run((verdict) => pay(verdict))).outcome).toBe('committed')
    expect(peers.commits).toHaveLength(2)
  })

  test('waits for a leader', async () => {
    const peers = newPeers()
    peers.participant('payments', () => {
      peers.groupProcess.crash()
      peers.simulation.plan(3_000, () => peers.groupProcess.start())
      return { value: 'done' }
    })
    expect((await peers.run((verdict) => pay(verdict))).outcome).toBe('committed')
  })

  test('without a reply is in doubt, never aborted, and only after the budget and 5 s more', async () => {
    const peers = newPeers()
    peers.participant('payments')
    peers.onCommit = () => 'silence'
    const error = await peers.runToError((verdict) => pay(verdict, { budgetMs: 2_000 }))
    expect(error).toBeInstanceOf(InDoubt)
    expect(error).toMatchObject({ id: peers.commits[0]?.id, expired: false, retryable: false })
    expect(peers.simulation.nowMs).toBeGreaterThan(7_000)
    expect(peers.releases).toEqual([])
  })

  test('in doubt only requests the outcome once the budget is spent', async () => {
    const peers = newPeers()
    peers.participant('payments')
    peers.onCommit = ({ wait }) => (wait === 'applied' ? 'silence' : { kind: 'committed', applied: false, hazards: [] })
    const { receipt } = await peers.run((verdict) => pay(verdict, { wait: 'applied', budgetMs: 1_000 }))
    expect(receipt.applied).toBe(false)
  })

  test('whose caller cancels is in doubt', async () => {
    const peers = newPeers()
    peers.participant('payments')
    const controller = new AbortController()
    peers.onCommit = () => {
      peers.simulation.plan(10, () => controller.abort())
      return 'silence'
    }
    const error = await peers.runToError((verdict) => pay(verdict, { signal: controller.signal }))
    expect(error).toBeInstanceOf(InDoubt)
    expect(peers.aborts).toEqual([])
  })

  describe.each(['logged', 'lone'])('that is %s, has afterCommit callbacks and is cancelled', (path) => {
    /** Cancels when the commit request arrives. */
    async function cancel(isAnswered: boolean, register = afterCommit) {
      const peers = newPeers()
      peers.participant('payments')
      const controller = new AbortController()
      const confirm = vi.fn()
      const result = await peers.run(async (verdict, { clock }) => {
        let cancelledAtMs = Number.NaN
        controller.signal.addEventListener('abort', () => {
          cancelledAtMs = clock.nowMs()
        })
        const answer = () => {
          controller.abort(new Error('left'))
          return isAnswered ? ({ kind: 'committed', applied: true, hazards: [] } as const) : 'silence'
        }
        peers.onCommit = answer
        peers.onAlone = answer
        const work = async (tx: Transaction) => {
          await tx.on<Payments>('payments').debit(input)
          if (path === 'logged') await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
          register(confirm)
        }
        const end = await verdict.transaction(work, { signal: controller.signal }).catch((error) => error)
        return { end, waitedMs: clock.nowMs() - cancelledAtMs }
      })
      return { ...result, confirm }
    }

    test('runs them if the outcome follows soon', async () => {
      const { end, confirm } = await cancel(true)
      expect(end).toMatchObject({ outcome: 'committed', receipt: { path } })
      expect(confirm).toHaveBeenCalledOnce()
    })

    test('is in doubt after half a second, and warns once that they are dropped', async () => {
      const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
      onTestFinished(() => warn.mockRestore())
      const { end, waitedMs, confirm } = await cancel(false)
      expect(end).toBeInstanceOf(InDoubt)
      expect(end.cause).toMatchObject({ message: 'left' })
      expect(waitedMs).toBeGreaterThanOrEqual(500)
      expect(waitedMs).toBeLessThan(520)
      expect(confirm).not.toHaveBeenCalled()
      const dropped = [expect.stringContaining(`${end.id} threw InDoubt`), { code: 'VERDICT_AFTER_COMMIT' }]
      expect(warn.mock.calls).toEqual(path === 'logged' ? [dropped] : [])
    })

    test('does not wait without them', async () => {
      const { end, waitedMs } = await cancel(true, () => undefined)
      expect(end).toBeInstanceOf(InDoubt)
      expect(waitedMs).toBe(0)
    })
  })

  test.each([
    { kind: 'expired' },
    { kind: 'conflict', recorded: 'a'.repeat(26) as never, outcome: 'committed' },
    { kind: 'refused', reason: { code: 'future-epoch', message: 'No.', retryable: false } },
  ] as const)('that is known to be committed stays so, whatever reply comes while it is applied: %j', async (later) => {
    const peers = newPeers()
    peers.participant('payments')
    peers.onCommit = (_, nth) => (nth === 0 ? { kind: 'committed', applied: false, hazards: [] } : later)
    const { receipt } = await peers.run((verdict) => pay(verdict, { wait: 'applied' }))
    expect(receipt).toMatchObject({ path: 'logged', applied: false })
  })

  test('that was never requested is aborted, not in doubt, and its branches are released', async () => {
    const peers = newPeers()
    peers.participant('payments')
    const controller = new AbortController()
    const shots = peers.runToError((verdict) => {
      controller.abort()
      const calls = [
        verdict.call<Payments>('payments').debit(input),
        verdict.call<Inventory>('inventory').reserve({ sku: 'tea' }),
      ]
      return verdict.submit(calls, { signal: controller.signal })
    })
    expect(await shots).toMatchObject({ name: 'TransactionAborted', recorded: false, retryable: true })
    expect([...peers.commits, ...peers.alones]).toEqual([])
  })

  test.each([
    [{ kind: 'expired' }, { name: 'InDoubt', expired: true, retryable: false }],
    [
      { kind: 'refused', reason: { code: 'future-epoch', message: 'No.', retryable: false } },
      { name: 'InDoubt', expired: false },
    ],
    [
      { kind: 'conflict', recorded: 'a'.repeat(26) as never, outcome: 'committed' },
      { name: 'TransactionAborted', recorded: true },
    ],
  ] as const)('that is answered %j is no success', async (answer, expected) => {
    const peers = newPeers()
    peers.participant('payments')
    peers.onCommit = () => answer
    expect(await peers.runToError((verdict) => pay(verdict))).toMatchObject(expected)
  })

  test('with hazards is never reported as success', async () => {
    const peers = newPeers()
    peers.participant('payments')
    const hazards = [
      { participant: 'payments' as never, kind: 'effects-lost' as const, note: 'restored from a backup' },
    ]
    peers.onCommit = () => ({ kind: 'committed', applied: true, hazards })
    const error = await peers.runToError((verdict) => pay(verdict))
    expect(error).toMatchObject({ code: 'committed-with-hazards', hazards, retryable: false })
  })

  test('ignores replies of another group, of a participant, and for another branch list', async () => {
    const peers = newPeers()
    peers.participant('payments')
    const aborted = { kind: 'aborted', reason: insufficient } as const
    peers.onCommit = (commit, nth) => {
      if (nth > 0) return { kind: 'committed', applied: true, hazards: [] }
      const { world } = peers.groupProcess
      const scripted = {
        type: 'decided',
        id: commit.id,
        digest: commit.digest,
        epoch: peers.epoch,
        answer: aborted,
      } as const
      const stranger = 'main_aaaaaaaaaaaaa' as never
      peers.reply(world, scripted, peers.lastRequest, peers.lastInbox, stranger)
      peers.reply(world, { ...scripted, digest: 'b'.repeat(26) as never })
      peers.reply(world, { ...scripted, id: scripted.id.replace(/_o.*/, `_o${'a'.repeat(20)}`) as TransactionId })
      peers.publish(world, scripted, { kind: 'participant', participant: 'payments' as never })
      return 'silence'
    }
    const counters = await peers.run(async (verdict) => {
      expect((await pay(verdict)).outcome).toBe('committed')
      return { ...verdict.counters }
    })
    expect(counters).toEqual({ malformed: 0, foreign: 4, late: 0 })
  })

  test('counts replies that cannot be read, and late ones', async () => {
    const peers = newPeers()
    peers.participant('payments')
    peers.onCommit = ({ id, digest }) => {
      const { world } = peers.groupProcess
      world.bus.publish(`${peers.lastInbox}.g.main_aaaaaaaaaaaaa.n1`, new Uint8Array([1, 2, 3]))
      world.bus.publish(`${peers.lastInbox}.unknown.sender`, new Uint8Array(20))
      const answer = { kind: 'committed', applied: true, hazards: [] } as const
      peers.reply(world, { type: 'decided', id, digest, epoch: peers.epoch, answer })
      return answer
    }
    const counters = await peers.run(async (verdict, { clock }) => {
      await pay(verdict)
      await new Promise<void>((resolve) => clock.after(100, resolve))
      return { ...verdict.counters }
    })
    expect(counters).toEqual({ malformed: 2, foreign: 0, late: 1 })
  })

  test('has the same outcome on a network that loses, duplicates and reorders messages', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', ({ n }) => ({ value: n }))
    peers.participant('inventory', ({ n }) => ({ value: n }))
    peers.simulation.network.set({ lossProbability: 0.2, duplicateProbability: 0.2, reorderProbability: 0.3 })
    await peers.run(async (verdict) => {
      for (let round = 0; round < 20; round += 1) {
        const { value } = await verdict.transaction(
          async (tx) => [
            await tx.on<Payments>('payments').debit(input),
            await tx.on<Inventory>('inventory').reserve({ sku: 'tea' }),
            await tx.on<Payments>('payments').debit(input),
          ],
          { budgetMs: 60_000 },
        )
        expect(value).toEqual([1, 1, 2])
      }
    })
  })
})
