import { InDoubt, TransactionAborted } from '@verdict/client'
import { type Epoch, makeId, ownerName, parseGroupId, parseId, type Reason } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { group, type Payments, recorded, ScriptedPeers } from './scripted-peers.ts'

const input = { account: 'ada', cents: 5 }
const reason: Reason = {
  code: 'insufficient-funds',
  message: 'Ada has nothing.',
  retryable: false,
  participant: 'payments',
}

/** Runs a payment with a new kept id. */
function payWithKey(verdict: Parameters<Parameters<ScriptedPeers['run']>[0]>[0], options = {}) {
  return verdict.transaction((tx) => tx.on<Payments>('payments').debit(input), { id: verdict.newId(), ...options })
}

describe('a run with a kept id', () => {
  test('reads the record first, and runs if there is none', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const result = await peers.run((verdict) => payWithKey(verdict))
    expect(result).toMatchObject({ outcome: 'committed', replayed: false, value: 'done' })
    expect(peers.requests.map(({ type }) => type)).toEqual(['hello', 'look', 'commit'])
    expect(parseId(result.receipt.id).mark).toBe('kept')
  })

  test('that was committed before returns that, and runs nothing', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onLook = () => recorded('committed')
    const result = await peers.run((verdict) => payWithKey(verdict))
    expect(result).toMatchObject({
      outcome: 'committed',
      replayed: true,
      receipt: { applied: true, participants: ['payments'] },
    })
    expect([...peers.calls, ...peers.commits]).toEqual([])
  })

  test('that was committed before waits until all branches have applied it, if the caller waits for that', async () => {
    const peers = new ScriptedPeers()
    peers.onLook = (_, nth) => recorded('committed', { settled: nth === 3 })
    const result = await peers.run((verdict) => payWithKey(verdict, { wait: 'applied' }))
    expect(result).toMatchObject({ replayed: true, receipt: { applied: true } })
    expect(peers.requests.filter(({ type }) => type === 'look')).toHaveLength(4)
  })

  test.each([
    ['there is no reply any more', 'silence'],
    ['its record is forgotten', { kind: 'expired' }],
    ['it stays unapplied', recorded('committed', { settled: false })],
  ] as const)('that was committed reports the commit even when %s while it waits', async (_, later) => {
    const peers = new ScriptedPeers()
    peers.onLook = (__, nth) => (nth === 0 ? recorded('committed', { settled: false }) : later)
    const result = await peers.run((verdict) => payWithKey(verdict, { wait: 'applied', budgetMs: 2_000 }))
    expect(result).toMatchObject({ replayed: true, receipt: { applied: false } })
  })

  test('that was aborted before throws that, and runs nothing', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onLook = () => recorded('aborted', { reason })
    const error = await peers.runToError((verdict) => payWithKey(verdict))
    expect(error).toBeInstanceOf(TransactionAborted)
    expect(error).toMatchObject({ reason, recorded: true })
    expect([...peers.calls, ...peers.commits]).toEqual([])
  })

  test('whose record is deleted is in doubt for good', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onLook = () => ({ kind: 'expired' })
    const error = await peers.runToError((verdict) => payWithKey(verdict))
    expect(error).toBeInstanceOf(InDoubt)
    expect(error).toMatchObject({ expired: true, retryable: false })
    expect([...peers.calls, ...peers.commits]).toEqual([])
  })

  test('that was committed with hazards is no success', async () => {
    const peers = new ScriptedPeers()
    const hazards = [{ participant: 'payments' as never, kind: 'effects-lost' as const, note: 'lost' }]
    peers.onLook = () => recorded('committed', { hazards })
    expect(await peers.runToError((verdict) => payWithKey(verdict))).toMatchObject({
      code: 'committed-with-hazards',
      hazards,
    })
  })

  test('runs nothing until the record is read', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onLook = () => 'silence'
    const error = await peers.runToError((verdict) => payWithKey(verdict, { budgetMs: 2_000 }))
    expect(error).toBeInstanceOf(InDoubt)
    expect(error).toMatchObject({ expired: false, retryable: true })
    expect([...peers.calls, ...peers.commits]).toEqual([])
  })

  test('that failed waits for the group as long as its budget lasts, before it reports the failure', async () => {
    const peers = new ScriptedPeers()
    peers.onLook = (_, nth) => (nth > 0 && peers.simulation.nowMs < 20_000 ? 'silence' : { kind: 'none' })
    const error = await peers.runToError((verdict) =>
      verdict.transaction(() => Promise.reject(new Error('no')), { id: verdict.newId(), budgetMs: 60_000 }),
    )
    expect(error).toBeInstanceOf(TransactionAborted)
    expect(peers.simulation.nowMs).toBeGreaterThanOrEqual(20_000)
  })

  test('whose commit gets the reply conflict returns the outcome of the other run', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onCommit = () => ({ kind: 'conflict', recorded: 'b'.repeat(26) as never, outcome: 'committed' })
    peers.onLook = (_, nth) => (nth === 0 ? { kind: 'none' } : recorded('committed'))
    const result = await peers.run((verdict) => payWithKey(verdict))
    expect(result).toMatchObject({ replayed: true })
    expect(result).not.toHaveProperty('value')
  })

  test('whose commit gets the reply conflict is aborted if the other run was', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onCommit = () => ({ kind: 'conflict', recorded: 'b'.repeat(26) as never, outcome: 'aborted' })
    peers.onLook = (_, nth) => (nth === 0 ? { kind: 'none' } : recorded('aborted', { reason }))
    expect(await peers.runToError((verdict) => payWithKey(verdict))).toMatchObject({
      code: 'transaction-aborted',
      reason,
      recorded: true,
    })
  })

  test('whose call finds another run reads the record again until that is decided', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', () => ({ kind: 'busy' }))
    peers.onLook = (_, nth) => (nth < 3 ? { kind: 'none' } : recorded('committed'))
    expect(await peers.run((verdict) => payWithKey(verdict))).toMatchObject({ replayed: true })
    expect(peers.commits).toEqual([])
  })

  test('whose call finds another run that stays undecided is in doubt, and never aborted', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', () => ({ kind: 'busy' }))
    const error = await peers.runToError((verdict) => payWithKey(verdict))
    expect(error).toBeInstanceOf(InDoubt)
    expect(error).toMatchObject({ retryable: true, expired: false })
    expect(peers.requests.filter(({ type }) => type === 'look').length).toBeLessThan(10)
  })

  test('whose caller cancels during another run is in doubt: under a new id it could take effect twice', async () => {
    const peers = new ScriptedPeers()
    const controller = new AbortController()
    peers.participant('payments', () => ({ kind: 'busy' }))
    const error = await peers.runToError((verdict) =>
      verdict.transaction(
        (tx) =>
          tx
            .on<Payments>('payments')
            .debit(input)
            .finally(() => controller.abort()),
        {
          id: verdict.newId(),
          signal: controller.signal,
        },
      ),
    )
    expect(error).toMatchObject({ name: 'InDoubt', retryable: true })
  })

  test('that fails returns the commit of another run', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', () => ({ kind: 'refused', reason }))
    peers.onLook = (_, nth) => (nth === 0 ? { kind: 'none' } : recorded('committed'))
    expect(await peers.run((verdict) => payWithKey(verdict))).toMatchObject({ replayed: true })
  })

  test('that fails by itself may be run again under the same id', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', (_, nth) => (nth === 0 ? { kind: 'refused', reason } : { value: 'paid' }))
    const result = await peers.run(async (verdict) => {
      const id = verdict.newId()
      const pay = () => verdict.transaction((tx) => tx.on<Payments>('payments').debit(input), { id })
      await expect(pay()).rejects.toMatchObject({ reason, recorded: false })
      return await pay()
    })
    expect(result).toMatchObject({ replayed: false, value: 'paid' })
    const [first, second] = peers.calls
    expect(first?.call.id).toBe(second?.call.id)
    expect(first?.call.nonce).not.toBe(second?.call.nonce)
  })

  test('that fails by itself names the id to run again', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', () => ({ kind: 'refused', reason }))
    expect(String(await peers.runToError((verdict) => payWithKey(verdict)))).toContain('Retry only with the same id')
    expect(String(await peers.runToError((verdict) => verdict.transaction((tx) => tx.abort())))).not.toContain(
      'same id',
    )
  })

  test('in doubt can be run again', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onCommit = () => 'silence'
    const error = await peers.runToError((verdict) => payWithKey(verdict, { budgetMs: 100 }))
    expect(error).toMatchObject({ code: 'in-doubt', retryable: true, id: peers.commits[0]?.id })
  })
})

describe('an id', () => {
  test('of another group, another owner or for one run only is refused before anything is sent', async () => {
    const peers = new ScriptedPeers()
    const { name, incarnation } = parseGroupId(group)
    const parts = { group: name, incarnation, epoch: 1 as Epoch, owner: ownerName('checkout'), mark: 'kept' as const }
    const random = new Uint8Array(12)
    const foreign = [
      makeId({ ...parts, incarnation: 'aaaaaaaaaaaaa' as never }, random),
      makeId({ ...parts, owner: ownerName('another') }, random),
      makeId({ ...parts, mark: 'once' }, random),
    ]
    await peers.run(async (verdict) => {
      for (const id of foreign) {
        await expect(verdict.transaction(() => 1, { id })).rejects.toMatchObject({ code: 'foreign-id' })
        await expect(verdict.submit([verdict.call<Payments>('payments').audit()], { id })).rejects.toMatchObject({
          code: 'foreign-id',
        })
      }
      await expect(verdict.transaction(() => 1, { id: 'order-7' })).rejects.toMatchObject({ code: 'bad-id' })
    })
    expect(peers.requests.map(({ type }) => type)).toEqual(['hello'])
  })

  test('has the newest epoch that the group has sent', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const epochs = await peers.run(async (verdict, { clock }) => {
      const epoch = () => parseId(verdict.newId()).epoch
      const epochs = [epoch()]
      peers.epoch = 8 as Epoch
      await payWithKey(verdict)
      epochs.push(epoch())
      peers.epoch = 6 as Epoch
      await payWithKey(verdict)
      epochs.push(epoch())
      peers.epoch = 9 as Epoch
      await new Promise<void>((resolve) => clock.after(61_000, resolve))
      return [...epochs, epoch()]
    })
    expect(epochs).toEqual([5, 8, 8, 9])
  })
})
