import { ClientError, connect, type Doubt, explain, InDoubt, TransactionAborted } from '@verdict/client'
import { digestOf, makeId, ownerName, parseGroupId, type Reason } from '@verdict/protocol'
import type { Bus } from '@verdict/runtime'
import { describe, expect, test } from 'vitest'
import { group, type Inventory, type Payments, recorded, ScriptedPeers, value } from './scripted-peers.ts'

const input = { account: 'ada', cents: 5 }
const insufficient: Reason = { code: 'insufficient-funds', message: 'Ada has nothing.', retryable: false }
type Client = Parameters<Parameters<ScriptedPeers['run']>[0]>[0]

const pay = (verdict: Client, options = {}) =>
  verdict.transaction((tx) => tx.on<Payments>('payments').debit(input), options)

const submit = (verdict: Client, options = {}) =>
  verdict.submit([verdict.call<Payments>('payments').debit(input), verdict.call<Payments>('payments').audit()], options)

function inDoubt(error: unknown): InDoubt {
  if (error instanceof InDoubt) return error
  throw error
}

describe('a transaction of one branch', () => {
  test('is decided by its participant, without the group', async () => {
    const peers = new ScriptedPeers()
    const payments = peers.participant('payments')
    const took = { runMs: 0.5, commitMs: 2 }
    peers.onAlone = () => ({ kind: 'committed', took })
    const { value: returned, receipt } = await peers.run((verdict) => pay(verdict))
    expect(returned).toBe('done')
    const [requests] = peers.alones
    const { instance } = payments
    expect(requests?.subject).toBe(`verdict.v1.call.payments.${instance}.checkout`)
    expect(requests?.alone).toMatchObject({ list: [{ participant: 'payments', instance, calls: 1 }], again: false })
    expect(requests?.alone.digest).toBe(requests && digestOf(requests.alone.id, requests.alone.list))
    expect(receipt).toMatchObject({ path: 'lone', participants: ['payments'], applied: true })
    expect(receipt.cost).toMatchObject({ messages: 4, hops: 2, flushes: 1, logEntries: 0 })
    expect(peers.requests.map(({ type }) => type)).toEqual(['hello'])
  })

  test('as a one-shot goes to any instance with its operations, and returns their values', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onAlone = () => ({ kind: 'committed', results: [value('paid'), value(7)] })
    const { values, receipt } = await peers.run((verdict) => submit(verdict))
    expect(values).toEqual(['paid', 7])
    expect(receipt).toMatchObject({ path: 'lone', cost: { messages: 2, hops: 2, flushes: 1 } })
    expect(peers.alones[0]?.subject).toBe('verdict.v1.call.payments.checkout')
    expect(peers.alones[0]?.alone.operations?.map(({ name }) => name)).toEqual(['debit', 'audit'])
    expect(peers.commits).toEqual([])
  })

  test('that only read leaves no record', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onAlone = () => ({ kind: 'read-only' })
    const { receipt } = await peers.run((verdict) => pay(verdict))
    expect(receipt).toMatchObject({ path: 'read-only', cost: { hops: 2, flushes: 0, logEntries: 0 } })
  })

  test('that is aborted names the participant that refused, and its reason', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onAlone = () => ({ kind: 'aborted', reason: insufficient })
    const error = await peers.runToError((verdict) => pay(verdict))
    expect(error).toBeInstanceOf(TransactionAborted)
    expect(error).toMatchObject({ reason: { ...insufficient, participant: 'payments' }, recorded: true })
  })

  test('with a kept id is logged', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const { receipt } = await peers.run((verdict) => pay(verdict, { id: verdict.newId() }))
    expect(receipt).toMatchObject({ path: 'logged', cost: { logEntries: 1 } })
    expect(peers.commits).toHaveLength(1)
    expect(peers.alones).toEqual([])
  })

  test('is requested again from the instance with the branch while that does not know the outcome', async () => {
    const peers = new ScriptedPeers()
    const payments = peers.participant('payments')
    peers.onAlone = (_, nth) => (nth === 0 ? 'silence' : nth === 1 ? { kind: 'busy' } : { kind: 'committed' })
    const { receipt } = await peers.run((verdict) => pay(verdict))
    expect(receipt.path).toBe('lone')
    expect(peers.alones.map(({ alone }) => alone.again)).toEqual([false, true, true])
    expect(peers.alones[1]?.subject).toBe(`verdict.v1.call.payments.${payments.instance}.checkout`)
  })

  test('is requested from any instance once the one with the branch is gone', async () => {
    const peers = new ScriptedPeers()
    const { crash } = peers.participant('payments', () => {
      peers.simulation.plan(5, () => {
        crash()
        peers.participant('payments', undefined, 'another')
      })
      return { value: 'done' }
    })
    peers.onAlone = () => ({ kind: 'aborted', reason: insufficient })
    const error = await peers.runToError((verdict) =>
      verdict.transaction(async (tx) => {
        await tx.on<Payments>('payments').debit(input)
        await new Promise<void>((resolve) => peers.simulation.plan(20, resolve))
      }),
    )
    expect(error).toBeInstanceOf(TransactionAborted)
    expect(peers.alones.map(({ subject }) => subject)).toEqual(['verdict.v1.call.payments.checkout'])
  })

  test('is requested from the instance with the branch while that moves to another NATS server', async () => {
    const peers = new ScriptedPeers()
    const payments = peers.participant('payments')
    peers.participant('payments', undefined, 'another')
    let hasNoResponders = 0
    const returned = await peers.run(async (_, world) => {
      const publish: Bus['publish'] = (subject, payload, options) => {
        const isMoving = subject.includes(payments.instance) && hasNoResponders < 4
        if (!isMoving) return world.bus.publish(subject, payload, options)
        hasNoResponders += 1
        world.clock.after(1, () => options?.onNoResponders?.())
      }
      const bus: Bus = {
        maxPayloadBytes: world.bus.maxPayloadBytes,
        publish,
        subscribe: (...args) => world.bus.subscribe(...args),
        flush: () => world.bus.flush(),
        close: () => world.bus.close(),
        [Symbol.asyncDispose]: () => world.bus.close(),
      }
      peers.simulation.network.cutOneWay('client', 'another')
      await using verdict = await connect({ world: { ...world, bus }, owner: 'checkout' })
      return await pay(verdict)
    })
    expect(returned.outcome).toBe('committed')
    expect(hasNoResponders).toBe(4)
    expect(peers.alones.map(({ subject }) => subject)).toEqual([
      `verdict.v1.call.payments.${payments.instance}.checkout`,
    ])
  })

  test('without a reply is in doubt, never aborted, and has a doubt for verdict.outcome', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onAlone = () => 'silence'
    const error = inDoubt(await peers.runToError((verdict) => pay(verdict, { budgetMs: 2_000 })))
    const list = peers.alones[0]?.alone.list
    expect(error).toMatchObject({ doubt: { id: peers.alones[0]?.alone.id, lone: list }, retryable: false })
    expect(peers.simulation.nowMs).toBeGreaterThan(7_000)
    expect(peers.releases).toEqual([])
  })

  test('without any instance is in doubt too: an earlier attempt may have been delivered', async () => {
    const peers = new ScriptedPeers()
    const error = inDoubt(await peers.runToError((verdict) => submit(verdict, { budgetMs: 1_000 })))
    expect(error.message).toContain('payments')
  })

  test('is requested without its operations once the budget is spent', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onAlone = ({ operations }) => (operations ? { kind: 'busy' } : { kind: 'aborted', reason: insufficient })
    expect(await peers.runToError((verdict) => submit(verdict, { budgetMs: 2_000 }))).toBeInstanceOf(TransactionAborted)
  })

  test.each([
    [{ kind: 'expired' }, { name: 'InDoubt', expired: true }],
    [{ kind: 'conflict' }, { name: 'InDoubt', expired: false }],
  ] as const)('that is answered %j is neither committed nor aborted', async (answer, expected) => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onAlone = () => answer
    expect(await peers.runToError((verdict) => pay(verdict))).toMatchObject(expected)
  })

  test('ignores replies for another branch list, and of a group', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onAlone = ({ id, digest }, nth) => {
      const { world } = peers.groupProcess
      if (nth > 0) return { kind: 'committed' }
      const scripted = { type: 'loneDecided', id, digest, instance: 'b'.repeat(20) as never } as const
      const answer = { kind: 'aborted', reason: insufficient } as const
      peers.reply(world, { ...scripted, answer }, peers.lastAlone.request, peers.lastAlone.inbox)
      peers.lastInbox = peers.lastAlone.inbox
      peers.lastRequest = peers.lastAlone.request
      const by = { kind: 'participant', participant: 'payments' as never } as const
      peers.publish(world, { ...scripted, answer, digest: 'b'.repeat(26) as never }, by)
      peers.publish(world, { ...scripted, answer }, { ...by, participant: 'inventory' as never })
      return 'silence'
    }
    const counters = await peers.run(async (verdict) => {
      expect((await pay(verdict)).receipt.path).toBe('lone')
      return { ...verdict.counters }
    })
    expect(counters).toMatchObject({ foreign: 3 })
  })
})

describe('a deferred call of a participant that takes part alone', () => {
  const payLater = (verdict: Client, options = {}) =>
    verdict.transaction(async (tx) => {
      tx.after<Payments>('payments').audit()
      return await tx.on<Payments>('payments').debit(input)
    }, options)

  test('is sent with the commit request, and costs no message', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const { receipt } = await peers.run((verdict) => payLater(verdict))
    expect(peers.calls.map(({ call }) => call.operation)).toEqual(['debit'])
    expect(peers.alones).toMatchObject([{ alone: { list: [{ calls: 2 }], lastCall: { name: '(defer)' } } }])
    expect(receipt.cost).toMatchObject({ messages: 4, hops: 2 })
  })

  test('is sent before the commit under a kept id, which the group decides', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    await peers.run((verdict) => payLater(verdict, { id: verdict.newId() }))
    expect(peers.calls.map(({ call }) => call.operation)).toEqual(['debit', '(defer)'])
    expect(peers.commits).toMatchObject([{ list: [{ calls: 2 }] }])
  })

  test('is sent before it if code that was not awaited has called another participant meanwhile', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.participant('inventory')
    await peers.run((verdict) =>
      verdict.transaction(async (tx) => {
        tx.after<Payments>('payments').audit()
        const debited = tx.on<Payments>('payments').debit(input)
        void debited.then(() => tx.on<Inventory>('inventory').reserve({ sku: 'tea' }))
        await debited
      }),
    )
    expect(peers.calls.map(({ call }) => call.operation).toSorted()).toEqual(['(defer)', 'debit', 'reserve'])
    expect(peers.commits).toMatchObject([{ list: [{ calls: 1 }, { calls: 2 }] }])
  })

  test('is not stored once the budget is spent', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onAlone = ({ lastCall }) => (lastCall ? { kind: 'busy' } : { kind: 'aborted', reason: insufficient })
    const error = await peers.runToError((verdict) => payLater(verdict, { budgetMs: 2_000 }))
    expect(error).toBeInstanceOf(TransactionAborted)
  })
})

describe('a transaction in doubt', () => {
  test('gets its outcome from the doubt of the error, even after the doubt was stored as text', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    let silent = true
    peers.onAlone = () => (silent ? 'silence' : { kind: 'committed' })
    const outcome = await peers.run(async (verdict) => {
      const error = inDoubt(await submit(verdict, { budgetMs: 100 }).catch((thrown: unknown) => thrown))
      silent = false
      return await verdict.outcome(JSON.parse(JSON.stringify(error.doubt)))
    })
    expect(outcome).toMatchObject({ outcome: 'committed', receipt: { path: 'lone', participants: ['payments'] } })
    expect(peers.alones.at(-1)?.alone.operations).toBeUndefined()
  })

  test('with one branch is aborted if its participant has written a tombstone', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    let silent = true
    peers.onAlone = () => (silent ? 'silence' : { kind: 'aborted', reason: insufficient })
    const outcome = await peers.run(async (verdict) => {
      const error = inDoubt(await pay(verdict, { budgetMs: 100 }).catch((thrown: unknown) => thrown))
      silent = false
      return await verdict.outcome(error.doubt)
    })
    expect(outcome).toMatchObject({ outcome: 'aborted', reason: insufficient })
  })

  test('with several branches is looked up in the records of the group', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.participant('inventory')
    peers.onCommit = () => 'silence'
    peers.onLook = (_, nth) => (nth === 0 ? { kind: 'none' } : recorded('committed'))
    await peers.run(async (verdict) => {
      const work = verdict.transaction(
        async (tx) => {
          await tx.on<Payments>('payments').debit(input)
          await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
        },
        { budgetMs: 100 },
      )
      const { doubt } = inDoubt(await work.catch((thrown: unknown) => thrown))
      await expect(verdict.outcome({ id: doubt.id })).rejects.toBeInstanceOf(InDoubt)
      expect(await verdict.outcome(doubt)).toMatchObject({ outcome: 'committed', receipt: { path: 'logged' } })
    })
    expect(peers.aborts).toEqual([])
  })

  test('with several branches and no record is aborted by its owner, with the list of its commit request', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.participant('inventory')
    peers.onCommit = () => 'silence'
    peers.onAbort = () => ({ kind: 'aborted', reason: insufficient })
    const outcome = await peers.run(async (verdict) => {
      const calls = [
        verdict.call<Payments>('payments').debit(input),
        verdict.call<Inventory>('inventory').reserve({ sku: 'tea' }),
      ]
      const { doubt } = inDoubt(await verdict.submit(calls, { budgetMs: 100 }).catch((thrown: unknown) => thrown))
      return await verdict.outcome(JSON.parse(JSON.stringify(doubt)))
    })
    expect(outcome).toMatchObject({ outcome: 'aborted' })
    const [requests] = peers.commits
    expect(peers.aborts).toMatchObject([{ id: requests?.id, digest: requests?.digest, list: requests?.list }])
  })

  test('is consistent: a branch of another transaction is refused before anything is sent', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onAlone = () => 'silence'
    await peers.run(async (verdict) => {
      const doubts = await Promise.all(
        [1, 2].map(async () => inDoubt(await pay(verdict, { budgetMs: 100 }).catch((thrown: unknown) => thrown)).doubt),
      )
      const [one, two] = doubts.map((doubt) => JSON.parse(JSON.stringify(doubt)) as Doubt)
      if (one === undefined || two?.lone === undefined) throw new Error('they are not in doubt')
      const requests = peers.alones.length
      await expect(verdict.outcome({ id: one.id, lone: two.lone })).rejects.toMatchObject({ code: 'bad-option' })
      expect(peers.alones).toHaveLength(requests)
    })
  })

  test('of 0.1.0, whose branch has no digest, still gets its outcome', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    let silent = true
    peers.onAlone = () => (silent ? 'silence' : { kind: 'committed' })
    const outcome = await peers.run(async (verdict) => {
      await expect(pay(verdict, { budgetMs: 100 })).rejects.toBeInstanceOf(InDoubt)
      silent = false
      const { id, list } = peers.alones[0]?.alone ?? expect.fail('nothing was requested')
      return await verdict.outcome({ id, lone: list })
    })
    expect(outcome.outcome).toBe('committed')
  })

  test('without a reply says that it cannot run again, since its id was made for one run', async () => {
    const peers = new ScriptedPeers()
    peers.onLook = () => 'silence'
    const error = await peers.runToError((verdict) => {
      const { name, incarnation } = parseGroupId(group)
      const parts = {
        group: name,
        incarnation,
        epoch: peers.epoch,
        owner: ownerName('checkout'),
        mark: 'once',
      } as const
      return verdict.outcome({ id: makeId(parts, new Uint8Array(12)) }, { budgetMs: 100 })
    })
    expect(inDoubt(error)).toMatchObject({ retryable: false })
    expect(inDoubt(error).message).toContain('could apply the changes twice')
  })

  test('is refused if another owner began it, or if it names several branches for one participant', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.onAlone = () => 'silence'
    await peers.run(async (verdict) => {
      const { doubt } = inDoubt(await pay(verdict, { budgetMs: 100 }).catch((thrown: unknown) => thrown))
      const foreign = doubt.id.replace('_checkout_', '_stranger_') as never
      await expect(verdict.outcome({ ...doubt, id: foreign })).rejects.toMatchObject({ code: 'foreign-id' })
      const [branch] = doubt.lone ?? []
      const two = [branch, { ...branch, participant: 'stock' }] as never
      await expect(verdict.outcome({ ...doubt, lone: two })).rejects.toBeInstanceOf(ClientError)
    })
  })
})

test('a receipt explains in words which path was taken, what it cost, and where the time went', async () => {
  const peers = new ScriptedPeers()
  peers.participant('payments')
  peers.simulation.network.set({ minDelayMs: 1, maxDelayMs: 1 })
  peers.onAlone = () => ({ kind: 'committed', took: { runMs: 0.25, commitMs: 0.5 } })
  const { receipt } = await peers.run((verdict) => pay(verdict))
  expect(explain(receipt).split('\n')).toEqual([
    'lone at payments: 4 messages (2 in series after the commit request), 1 flush, no log entry, 4.0 ms',
    '  calls       2.0 ms',
    '  commit      0.5 ms',
    '  on the way  1.5 ms',
  ])
  const { totalMs, steps } = receipt.cost ?? { totalMs: 0, steps: [] }
  expect(steps.reduce((sum, { ms }) => sum + ms, 0)).toBeCloseTo(totalMs)
  expect(explain({ ...receipt, cost: undefined })).toContain('an earlier run')
})
