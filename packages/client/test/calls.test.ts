import { connect, type Transaction, TransactionAborted } from '@verdict/client'
import { operationScope } from '@verdict/context'
import { encodePacket } from '@verdict/protocol'
import type { Bus } from '@verdict/runtime'
import { describe, expect, test } from 'vitest'
import { type Inventory, type Payments, ScriptedPeers, value } from './scripted-peers.ts'

const input = { account: 'ada', cents: 5 }

/** A bus that delivers each message twice in one event-loop turn. */
function deliveringTwice(bus: Bus): Bus {
  return {
    maxPayloadBytes: bus.maxPayloadBytes,
    publish: (...args) => bus.publish(...args),
    subscribe: (subject, handler, options) =>
      bus.subscribe(
        subject,
        (message) => {
          handler(message)
          handler(message)
        },
        options,
      ),
    flush: () => bus.flush(),
    close: () => bus.close(),
    [Symbol.asyncDispose]: () => bus.close(),
  }
}

describe('calls', () => {
  test('to one participant run in order, on the instance with the branch', async () => {
    const peers = new ScriptedPeers()
    const payments = peers.participant('payments')
    await peers.run((verdict) =>
      verdict.transaction(async (tx) => {
        const { debit } = tx.on<Payments>('payments')
        await Promise.all([debit(input), debit(input), debit(input)])
      }),
    )
    expect(peers.calls.map(({ call }) => call.n)).toEqual([1, 2, 3])
    const [first, ...later] = peers.calls
    expect(first?.subject).toBe('verdict.v1.call.payments.checkout')
    expect(first?.call.token).toBeUndefined()
    for (const { subject, call } of later) {
      expect(subject).toBe(`verdict.v1.call.payments.${payments.instance}.checkout`)
      expect(call.token).toBe(peers.alones[0]?.alone.list.map((branch) => 'token' in branch && branch.token)[0])
    }
  })

  test.each([
    ['retryable if another copy of the first call may hold it', 2],
    ['final if the first call was sent once', 1],
  ])('that wait for a lock of their own transaction are %s', async (_, copies) => {
    const peers = new ScriptedPeers()
    peers.participant('payments', ({ id, n }, nth) => {
      if (n === 1) return nth + 1 < copies ? 'silence' : { value: 'done' }
      const heldBy = [{ what: 'accounts', transaction: id }]
      return { kind: 'refused', reason: { code: 'lock-timeout', message: 'It is locked.', retryable: false, heldBy } }
    })
    const error = await peers.runToError((verdict) =>
      verdict.transaction(async (tx) => {
        await tx.on<Payments>('payments').debit(input)
        await tx.on<Payments>('payments').debit(input)
      }),
    )
    expect(error).toMatchObject({ reason: { code: 'lock-timeout', retryable: copies > 1 } })
  })

  test('to different participants run at the same time', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.participant('inventory')
    peers.simulation.network.set({ minDelayMs: 100, maxDelayMs: 100 })
    const tookMs = await peers.run((verdict, { clock }) =>
      verdict.transaction(async (tx) => {
        const begunMs = clock.nowMs()
        await Promise.all([
          tx.on<Payments>('payments').debit(input),
          tx.on<Inventory>('inventory').reserve({ sku: 'tea' }),
        ])
        return clock.nowMs() - begunMs
      }),
    )
    expect(tookMs.value).toBeLessThan(300)
  })

  test('without a reply are sent again with the same nonce and number', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', (_, nth) => (nth % 2 === 0 ? 'silence' : { value: 'done' }))
    await peers.run((verdict) =>
      verdict.transaction(async (tx) => {
        await tx.on<Payments>('payments').debit(input)
        await tx.on<Payments>('payments').debit(input)
      }),
    )
    expect(peers.calls.map(({ call }) => call.n)).toEqual([1, 1, 2, 2])
    expect(new Set(peers.calls.map(({ call }) => call.nonce)).size).toBe(1)
  })

  test('are sent again as soon as a lost connection is restored', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const { network } = peers.simulation
    const waitedMs = await peers.run(async (verdict, { clock }) => {
      let backMs = 0
      network.disconnect('client')
      clock.after(4_500, () => {
        network.reconnect('client')
        backMs = clock.nowMs()
      })
      await verdict.transaction((tx) => tx.on<Payments>('payments').debit(input), { budgetMs: 30_000 })
      return clock.nowMs() - backMs
    })
    expect(waitedMs).toBeLessThan(500)
  })

  test('whose reply is lost get it from the instance that ran them', async () => {
    const peers = new ScriptedPeers()
    for (const name of ['one', 'two', 'three'])
      peers.participant('payments', (_, nth) => (nth === 0 ? 'lost' : { value: name }), name)
    const rounds = 5
    await peers.run(async (verdict) => {
      for (let round = 0; round < rounds; round += 1)
        await verdict.transaction((tx) => tx.on<Payments>('payments').debit(input))
    })
    expect(peers.calls.length).toBeGreaterThan(rounds)
    expect(peers.opened.size).toBe(rounds)
  })

  test('that take long are repeated about once a second, without their arguments', async () => {
    const peers = new ScriptedPeers()
    const atMs: number[] = []
    peers.participant('payments', (_, nth) => {
      atMs.push(peers.simulation.nowMs)
      if (nth === 0) return 'lost'
      return nth < 4 ? { kind: 'underway' } : { value: 'done' }
    })
    await peers.run((verdict) => verdict.transaction((tx) => tx.on<Payments>('payments').debit(input)))
    const pausesMs = atMs.slice(1).map((each, index) => each - (atMs[index] ?? 0))
    expect(pausesMs).toHaveLength(4)
    for (const pauseMs of pausesMs.slice(1)) expect(Math.round(pauseMs / 1_000)).toBe(1)
    expect(peers.calls.map(({ call }) => call.args)).toEqual([value(input), ...pausesMs.map(() => value(undefined))])
  })

  test('that opened a second branch release it', async () => {
    const peers = new ScriptedPeers()
    // One instance is so slow that the call is sent again, and reaches the other one.
    peers.participant('payments', undefined, 'slow')
    peers.participant('payments', undefined, 'quick')
    peers.simulation.network.intercept(({ from }) => (from === 'slow' ? { delayMs: 3_000 } : 'pass'))
    await peers.run(async (verdict, { clock }) => {
      for (let round = 0; round < 12; round += 1)
        await verdict.transaction((tx) => tx.on<Payments>('payments').debit(input))
      await new Promise<void>((resolve) => clock.after(5_000, resolve))
    })
    const committed = peers.alones.flatMap(({ alone }) =>
      alone.list.flatMap((branch) => ('token' in branch ? [branch.token] : [])),
    )
    const strays = [...peers.opened].filter((token) => !committed.includes(token))
    const released = peers.releases.map(({ release }) => release.token)
    expect(strays).not.toEqual([])
    expect(released).toEqual(expect.arrayContaining(strays))
  })

  test('with two replies in one event-loop turn keep their branch', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const seen = await peers.run(async (_, world) => {
      await using verdict = await connect({ world: { ...world, bus: deliveringTwice(world.bus) }, owner: 'checkout' })
      return await verdict.transaction((tx) => tx.on<Payments>('payments').debit(input))
    })
    expect(seen.outcome).toBe('committed')
    expect(peers.releases).toEqual([])
  })

  test('ignore replies of other senders, and to other calls', async () => {
    const peers = new ScriptedPeers()
    const forger = peers.simulation.process('forger')
    forger.start()
    const bus = () => forger.world.bus
    peers.participant('payments', (call, nth) => {
      // The correct replies come when the call is sent again, long after the forged ones.
      if (nth % 2 === 1) return { value: call.n }
      const { inbox, request } = peers.lastCall
      const forged = {
        type: 'result',
        id: call.id,
        n: call.n,
        instance: 'b'.repeat(20) as never,
        token: 'c'.repeat(20) as never,
        result: { kind: 'value', value: value('forged') },
      } as const
      const reply = (from: string, message: object): void =>
        bus().publish(`${inbox}.p.${from}`, encodePacket({ request, message: { ...forged, ...message } }))
      reply('inventory', {})
      reply('payments', { n: call.n + 1 })
      reply('payments', { id: call.id.replace(/_o.*/, `_o${'a'.repeat(20)}`) })
      if (call.n > 1) reply('payments', {})
      return 'silence'
    })
    const result = await peers.run(async (verdict) => {
      const { value: seen } = await verdict.transaction(async (tx) => [
        await tx.on<Payments>('payments').debit(input),
        await tx.on<Payments>('payments').debit(input),
      ])
      return { seen, foreign: verdict.counters.foreign }
    })
    expect(result.seen).toEqual([1, 2])
    expect(result.foreign).toBe(7)
  })

  test('without any instance fail soon, and a new attempt may succeed', async () => {
    const peers = new ScriptedPeers()
    const error = await peers.runToError((verdict) =>
      verdict.transaction((tx) => tx.on<Payments>('payments').debit(input)),
    )
    expect(error).toBeInstanceOf(TransactionAborted)
    expect(error).toMatchObject({ reason: { code: 'unreachable', participant: 'payments' }, retryable: true })
    expect(peers.simulation.nowMs).toBeLessThan(5_000)
  })

  test('to a participant that dies fail as soon', async () => {
    const peers = new ScriptedPeers()
    const { crash } = peers.participant('payments', () => 'lost')
    peers.simulation.plan(100, crash)
    const error = await peers.runToError((verdict) =>
      verdict.transaction((tx) => tx.on<Payments>('payments').debit(input)),
    )
    expect(error).toMatchObject({ reason: { code: 'unreachable', participant: 'payments' } })
    expect(peers.simulation.nowMs).toBeLessThan(6_000)
  })

  test('without any instance are reported as such if the budget ends first', async () => {
    const peers = new ScriptedPeers()
    const error = await peers.runToError((verdict) =>
      verdict.transaction((tx) => tx.on<Payments>('payments').debit(input), { budgetMs: 1_000 }),
    )
    const seen = 'was spent before payments.debit answered. No instance of payments was connected. Check that'
    expect(error).toMatchObject({ reason: { code: 'budget-spent', message: expect.stringContaining(seen) } })
  })

  test('to an instance that starts late and is slow are not reported as without an instance', async () => {
    const peers = new ScriptedPeers()
    peers.simulation.plan(300, () => void peers.participant('payments', () => 'silence'))
    const error = await peers.runToError((verdict) =>
      verdict.transaction((tx) => tx.on<Payments>('payments').debit(input), { budgetMs: 1_500 }),
    )
    const seen = 'was spent before payments.debit answered. Increase budgetMs'
    expect(error).toMatchObject({ reason: { code: 'budget-spent', message: expect.stringContaining(seen) } })
  })

  test('without an instance for a moment are sent again until one is running', async () => {
    const peers = new ScriptedPeers()
    peers.simulation.plan(500, () => void peers.participant('payments'))
    const { value } = await peers.run((verdict) =>
      verdict.transaction((tx) => tx.on<Payments>('payments').debit(input)),
    )
    expect(value).toBe('done')
  })

  test('to an instance that is gone fail: its branch is gone with it', async () => {
    const peers = new ScriptedPeers()
    const { crash } = peers.participant('payments')
    peers.participant('payments', undefined, 'another')
    const error = await peers.runToError((verdict) =>
      verdict.transaction(async (tx) => {
        peers.simulation.network.cutOneWay('client', 'another')
        await tx.on<Payments>('payments').debit(input)
        crash()
        await tx.on<Payments>('payments').debit(input)
      }),
    )
    expect(error).toMatchObject({ reason: { code: 'instance-gone' }, retryable: true, recorded: false })
  })

  test('to an instance that is gone are not reported as without an instance if the budget ends first', async () => {
    const peers = new ScriptedPeers()
    const { crash } = peers.participant('payments')
    const call = (tx: Transaction) => tx.on<Payments>('payments').debit(input)
    const run = async (tx: Transaction): Promise<void> => {
      await call(tx)
      crash()
      await call(tx)
    }
    const error = await peers.runToError((verdict) => verdict.transaction(run, { budgetMs: 500 }))
    expect(error).toMatchObject({ reason: { message: expect.stringContaining('answered. Increase budgetMs') } })
  })

  test('by code of an operation are refused before anything is sent', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const error = await peers.runToError((verdict) =>
      operationScope.run({ participant: 'orders', operation: 'place' }, () =>
        verdict.transaction((tx) => tx.on<Payments>('payments').debit(input)),
      ),
    )
    expect(error).toMatchObject({ code: 'nested-call' })
    expect(peers.calls).toEqual([])
  })
})
