import type { Transaction, Verdict } from '@verdict/client'
import { type Epoch, groupId, groupName, makeIncarnation, parseId, type TransactionId } from '@verdict/protocol'
import type { SimulatedWorld } from '@verdict/runtime/simulated'
import { describe, expect, test } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { type Payments, ScriptedPeers } from './scripted-peers.ts'

const minuteMs = 60_000

function pass({ clock }: SimulatedWorld, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve))
}

async function epochOfRun(verdict: Verdict): Promise<number> {
  const { receipt } = await verdict.transaction((tx) => tx.on<Payments>('payments').audit())
  return parseId(receipt.id).epoch
}

/** A transaction with two branches, which the group decides. */
async function callBoth(tx: Transaction): Promise<void> {
  await tx.on<Payments>('payments').audit()
  await tx.on<Payments>('ledger' as 'payments').audit()
}

function staged(): ScriptedPeers {
  const peers = new ScriptedPeers()
  peers.participant('payments')
  peers.participant('ledger')
  return peers
}

test('a client whose group was created anew warns once that it must be restarted', async () => {
  const peers = staged()
  using warned = collectWarnings()
  const anew = groupId(groupName('main'), makeIncarnation(new Uint8Array(8).fill(9)))
  await peers.run(async (_, world) => {
    peers.group = anew
    await pass(world, 5 * minuteMs)
  })
  expect(warned.mock.calls).toEqual([
    [expect.stringMatching(`^The group ${anew} replied, .* Restart this process`), { code: 'VERDICT_OTHER_GROUP' }],
  ])
})

const hellos = (peers: ScriptedPeers): number => peers.requests.filter(({ type }) => type === 'hello').length

describe('R11: the epoch of an id', () => {
  test('is not old, however long the client was idle', async () => {
    const peers = staged()
    const epoch = await peers.run(async (verdict, world) => {
      peers.epoch = 70 as Epoch
      await pass(world, 5 * minuteMs)
      return parseId(verdict.newId()).epoch
    })
    expect(epoch).toBe(70)
  })

  test('R42: does not delay each transaction while the group is silent', async () => {
    const peers = staged()
    peers.onHello = (nth) => nth === 0
    const tookMs = await peers.run(async (verdict, world) => {
      await pass(world, 5 * minuteMs)
      const beganAtMs = world.clock.nowMs()
      for (let runs = 0; runs < 10; runs += 1) await epochOfRun(verdict)
      return world.clock.nowMs() - beganAtMs
    })
    expect(tookMs).toBeLessThan(500)
  })

  test('is still awaited after a silence by a submit that needs the leader', async () => {
    const peers = staged()
    peers.onHello = (nth) => nth === 0
    await peers.run(async (verdict, world) => {
      await pass(world, 5 * minuteMs)
      world.clock.after(300, () => Object.assign(peers, { onHello: () => true, epoch: 70 }))
      const calls = ['payments', 'ledger'].map((name) => verdict.call<Payments>(name as 'payments').audit())
      await verdict.submit(calls, { budgetMs: 3_000 }).catch(() => undefined)
    })
    expect(parseId(peers.commits[0]?.id as TransactionId).epoch).toBe(70)
  })

  test('is requested before a transaction if the known one is old by the clock of the client', async () => {
    const peers = staged()
    peers.onHello = (nth) => nth === 0
    const epoch = await peers.run(async (verdict, world) => {
      await pass(world, 5 * minuteMs)
      peers.onHello = () => true
      peers.epoch = 70 as Epoch
      return await epochOfRun(verdict)
    })
    expect(epoch).toBe(70)
  })

  test('is requested once for all waiting transactions', async () => {
    const peers = staged()
    peers.onHello = (nth) => nth === 0
    const requests = await peers.run(async (verdict, world) => {
      await pass(world, 5 * minuteMs)
      peers.onHello = () => true
      const before = hellos(peers)
      await Promise.all(Array.from({ length: 20 }, () => epochOfRun(verdict)))
      return hellos(peers) - before
    })
    expect(requests).toBe(1)
  })

  test('is the known one if no reply has a newer one in time: at worst the id expires early', async () => {
    const peers = staged()
    peers.onHello = (nth) => nth === 0
    const [epoch, ms] = await peers.run(async (verdict, world) => {
      await pass(world, 5 * minuteMs)
      const beganMs = world.clock.nowMs()
      return [await epochOfRun(verdict), world.clock.nowMs() - beganMs]
    })
    expect(epoch).toBe(5)
    expect(ms).toBeLessThan(3_000)
  })

  test('is taken from the reply to a look as well, and then not requested', async () => {
    const peers = staged()
    const requests = await peers.run(async (verdict, world) => {
      for (let epoch = 6; epoch <= 20; epoch += 1) {
        await pass(world, minuteMs / 4)
        peers.epoch = epoch as Epoch
        await verdict.look(verdict.newId())
        expect(parseId(verdict.newId()).epoch).toBe(epoch)
      }
      return hellos(peers)
    })
    expect(requests).toBe(1)
  })
})

describe('R11: a budget', () => {
  test('is at most a third of the retention of the group', async () => {
    const peers = staged()
    peers.retentionMs = 30_000
    await peers.run(async (verdict) => {
      const run = (budgetMs: number) => verdict.transaction(() => 1, { budgetMs })
      await expect(run(10_001)).rejects.toMatchObject({ code: 'bad-option', message: /1 to 10000/ })
      await expect(run(10_000)).resolves.toMatchObject({ outcome: 'committed' })
    })
  })

  test('that is not given fits into the retention of the group', async () => {
    const peers = staged()
    peers.retentionMs = 3_000
    await peers.run((verdict) => verdict.transaction(callBoth))
    expect(peers.commits[0]?.leftMs).toBeLessThanOrEqual(1_000)
  })

  test('of 20 minutes is the longest, whatever the retention is', async () => {
    const peers = staged()
    peers.retentionMs = 24 * 60 * minuteMs
    await peers.run(async (verdict) => {
      const run = verdict.transaction(() => 1, { budgetMs: 20 * minuteMs + 1 })
      await expect(run).rejects.toMatchObject({ code: 'bad-option' })
    })
  })
})

describe('R11: expired', () => {
  test('before the commit request, nothing took effect, and a new attempt with a new id may succeed', async () => {
    const peers = new ScriptedPeers()
    const reason = { code: 'expired', message: 'Its epoch is behind the floor.', retryable: true }
    peers.participant('payments', () => ({ kind: 'refused', reason }))
    const error = await peers.runToError(epochOfRun)
    expect(error).toMatchObject({ code: 'transaction-aborted', retryable: true, recorded: false, reason })
  })

  test('before the commit request makes the client request the epoch, and the next attempt has a new one', async () => {
    const peers = new ScriptedPeers()
    const reason = { code: 'expired', message: 'Its epoch is behind the floor.', retryable: true }
    peers.participant('payments', (_, nth) => (nth === 0 ? { kind: 'refused', reason } : { value: 'done' }))
    const epoch = await peers.run(async (verdict) => {
      peers.epoch = 70 as Epoch
      await expect(epochOfRun(verdict)).rejects.toMatchObject({ reason })
      return await epochOfRun(verdict)
    })
    expect(epoch).toBe(70)
  })

  test.each(['once', 'kept'] as const)(
    'after it was requested under an id used %s is in doubt for good',
    async (mark) => {
      const peers = staged()
      peers.onCommit = () => ({ kind: 'expired' })
      const error = await peers.runToError((verdict) => {
        const id = mark === 'kept' ? { id: verdict.newId() } : {}
        return verdict.transaction(callBoth, id as { id: string })
      })
      expect(error).toMatchObject({ code: 'in-doubt', expired: true, retryable: false })
      expect(peers.commits).toHaveLength(1)
    },
  )
})
