import { ClientError, isTransactionAborted, type Transaction, TransactionAborted } from '@verdict/client'
import { digestOf, maxBranches, parseId, type Reason } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { type Inventory, type Payments, ScriptedPeers } from './scripted-peers.ts'

const input = { account: 'ada', cents: 5 }
const insufficient: Reason = { code: 'insufficient-funds', message: 'Ada has nothing.', retryable: false }

/** Calls two participants, so that the group decides. */
async function both(tx: Transaction): Promise<void> {
  await tx.on<Payments>('payments').debit(input)
  await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
}

describe('the option about', () => {
  const about = 'order "4711"\n<b>'

  test('goes with the commit, and stands beside the id in errors', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.participant('inventory')
    peers.onCommit = () => ({ kind: 'aborted', reason: insufficient })
    const error = await peers.runToError((verdict) => verdict.transaction(both, { about }))
    if (!isTransactionAborted(error)) throw error
    expect(error.about).toBe(about)
    expect(error.message).toMatch(/ \[aborted \S+, transaction \S+ \("order \\"4711\\"\\n<b>"\)\]$/)
    expect(error.message).toContain(error.id)
    expect(error.stack).toContain(error.message)
    expect(peers.commits.map((commit) => commit.about)).toEqual([about])
  })

  test('goes with the commit of a submit', async () => {
    const peers = new ScriptedPeers()
    await peers.run((verdict) => {
      const debit = verdict.call<Payments>('payments').debit(input)
      const reserve = verdict.call<Inventory>('inventory').reserve({ sku: 'tea' })
      return verdict.submit([debit, reserve], { about })
    })
    expect(peers.commits.map((commit) => commit.about)).toEqual([about])
  })

  test.each([[''], ['x'.repeat(65)], [4711]])('refuses %j before anything is sent', async (wrong) => {
    const peers = new ScriptedPeers()
    const options = { about: wrong } as object
    const error = await peers.runToError((verdict) => verdict.transaction(both, options))
    expect(error).toMatchObject({
      code: 'bad-option',
      message: expect.stringMatching(/^about is .*1 to 64 characters/),
    })
    expect(peers.commits).toEqual([])
  })
})

describe('a transaction whose calls succeed', () => {
  test('requests the commit of the sealed list of all its branches, and returns value and receipt', async () => {
    const peers = new ScriptedPeers()
    const payments = peers.participant('payments')
    const inventory = peers.participant('inventory')
    const result = await peers.run((verdict) =>
      verdict.transaction(async (tx) => {
        const first = await tx.on<Payments>('payments').debit(input)
        await tx.on<Payments>('payments').debit(input)
        await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
        return first
      }),
    )
    const [commit] = peers.commits
    expect(commit?.list).toMatchObject([
      { kind: 'called', participant: 'inventory', instance: inventory.instance, calls: 1 },
      { kind: 'called', participant: 'payments', instance: payments.instance, calls: 2 },
    ])
    expect(commit?.digest).toBe(commit && digestOf(commit.id, commit.list))
    expect(result).toMatchObject({ outcome: 'committed', replayed: false, value: 'done' })
    expect(result.receipt).toEqual({
      id: commit?.id,
      path: 'logged',
      participants: ['inventory', 'payments'],
      digest: commit?.digest,
      applied: true,
      cost: expect.objectContaining({ hops: 6, logEntries: 1 }),
      why: 'inventory, payments may have done more than read',
    })
    expect(parseId(result.receipt.id)).toMatchObject({ mark: 'once', owner: 'checkout', epoch: 5 })
    expect(peers.releases).toEqual([])
  })

  test('that only read has a receipt that says so', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.participant('inventory')
    peers.onCommit = () => ({ kind: 'read-only' })
    const { receipt } = await peers.run((verdict) => verdict.transaction(both))
    expect(receipt).toMatchObject({ path: 'read-only', applied: true })
  })

  test('reports the commit even if its callback has frozen tx', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const result = await peers.run((verdict) =>
      verdict.transaction(async (tx) => {
        await Object.freeze(tx).on<Payments>('payments').audit()
        return tx.id
      }),
    )
    expect(result).toMatchObject({ outcome: 'committed', value: result.receipt.id })
  })

  test('that made no call has nothing to commit', async () => {
    const peers = new ScriptedPeers()
    const { value, receipt } = await peers.run((verdict) => verdict.transaction(() => 7))
    expect(value).toBe(7)
    expect(receipt).toMatchObject({ path: 'read-only', participants: [], digest: undefined })
    expect(peers.commits).toEqual([])
  })

  test('waits for calls that its callback did not await', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    await peers.run((verdict) =>
      verdict.transaction((tx) => {
        const { debit } = tx.on<Payments>('payments')
        void debit(input).then(() => debit(input))
      }),
    )
    expect(peers.alones[0]?.alone.list).toMatchObject([{ participant: 'payments', calls: 2 }])
  })

  test('waits until every branch has applied it, if the caller wants that', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.participant('inventory')
    peers.onCommit = (_, nth) => ({ kind: 'committed', applied: nth > 0, hazards: [] })
    const { receipt } = await peers.run((verdict) => verdict.transaction(both, { wait: 'applied' }))
    expect(receipt.applied).toBe(true)
    expect(peers.commits.map(({ wait }) => wait)).toEqual(['applied', 'applied'])
  })

  test('returns what is known if a branch has not applied it in time', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    peers.participant('inventory')
    peers.onCommit = () => ({ kind: 'committed', applied: false, hazards: [] })
    const { receipt } = await peers.run((verdict) => verdict.transaction(both, { wait: 'applied', budgetMs: 1_000 }))
    expect(receipt.applied).toBe(false)
  })
})

describe('a transaction that gives up before the commit request', () => {
  test('because a call was refused names the participant and its reason, releases its branches, and logs nothing', async () => {
    const peers = new ScriptedPeers()
    peers.participant('inventory')
    peers.participant('payments', () => ({ kind: 'refused', reason: insufficient }))
    const error = await peers.runToError((verdict) =>
      verdict.transaction(async (tx) => {
        await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
        await tx.on<Payments>('payments').debit(input)
      }),
    )
    expect(error).toBeInstanceOf(TransactionAborted)
    expect(error).toMatchObject({
      reason: { ...insufficient, participant: 'payments' },
      retryable: false,
      recorded: false,
    })
    await peers.simulation.run({ untilMs: peers.simulation.nowMs + 100 })
    expect(peers.releases).toHaveLength(1)
    expect(peers.releases[0]).toMatchObject({ participant: 'inventory' })
    expect([...peers.commits, ...peers.aborts]).toEqual([])
  })

  test('can only roll back although its callback catches the refusal', async () => {
    const peers = new ScriptedPeers()
    peers.participant('inventory')
    peers.participant('payments', () => ({ kind: 'refused', reason: insufficient }))
    const error = await peers.runToError((verdict) =>
      verdict.transaction(async (tx) => {
        await tx
          .on<Payments>('payments')
          .debit(input)
          .catch(() => undefined)
        await tx
          .on<Inventory>('inventory')
          .reserve({ sku: 'tea' })
          .catch(() => undefined)
        return 'as if nothing had happened'
      }),
    )
    expect(error).toMatchObject({ reason: insufficient })
    expect(peers.calls.map(({ participant }) => participant)).toEqual(['payments'])
    expect(peers.commits).toEqual([])
  })

  test('can only roll back although its callback did not await the failed call', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', () => ({ kind: 'refused', reason: insufficient }))
    const error = await peers.runToError((verdict) =>
      verdict.transaction((tx) => {
        void tx.on<Payments>('payments').debit(input)
      }),
    )
    expect(error).toMatchObject({ reason: insufficient })
    expect(peers.commits).toEqual([])
  })

  test('because a call had no reply until the budget was spent', async () => {
    const peers = new ScriptedPeers()
    peers.participant('inventory')
    peers.participant('payments', () => 'silence')
    const error = await peers.runToError((verdict) =>
      verdict.transaction(
        async (tx) => {
          await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
          await tx.on<Payments>('payments').debit(input)
        },
        { budgetMs: 3_000 },
      ),
    )
    expect(error).toMatchObject({ reason: { code: 'budget-spent' }, retryable: true })
    expect(peers.simulation.nowMs).toBeLessThan(3_100)
    expect(peers.commits).toEqual([])
  })

  test('because its callback threw carries that error', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const cause = new RangeError('a bug')
    const error = await peers.runToError((verdict) =>
      verdict.transaction(async (tx) => {
        await tx.on<Payments>('payments').debit(input)
        throw cause
      }),
    )
    expect(error).toMatchObject({ reason: { code: 'client-aborted' }, cause })
    await peers.simulation.run({ untilMs: peers.simulation.nowMs + 100 })
    expect(peers.releases).toHaveLength(1)
    expect([...peers.commits, ...peers.aborts]).toEqual([])
  })

  test('because its callback called abort', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const error = await peers.runToError((verdict) =>
      verdict.transaction(async (tx) => {
        await tx.on<Payments>('payments').debit(input)
        tx.abort('Changed my mind.')
      }),
    )
    expect(error).toMatchObject({ reason: { code: 'client-aborted', message: 'Changed my mind.' } })
    expect(error).not.toHaveProperty('cause')
    expect(peers.commits).toEqual([])
  })

  test('because its callback does not end, though it makes no call', async () => {
    const peers = new ScriptedPeers()
    const error = await peers.runToError((verdict) =>
      verdict.transaction(() => new Promise(() => undefined), { budgetMs: 500 }),
    )
    expect(error).toMatchObject({ reason: { code: 'budget-spent' } })
  })

  test('because its caller cancelled it', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments', () => 'silence')
    const error = await peers.runToError((verdict, { clock }) => {
      const controller = new AbortController()
      clock.after(100, () => controller.abort())
      return verdict.transaction((tx) => tx.on<Payments>('payments').debit(input), { signal: controller.signal })
    })
    expect(error).toMatchObject({ reason: { code: 'client-aborted' } })
    expect(peers.simulation.nowMs).toBeLessThan(1_000)
  })

  test('because an argument cannot be encoded', async () => {
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const error = await peers.runToError((verdict) =>
      verdict.transaction((tx) => tx.on<Payments>('payments').debit({ account: 'x'.repeat(70_000), cents: 1 })),
    )
    expect(error).toMatchObject({ reason: { code: 'client-aborted' }, cause: { code: 'payload-too-large' } })
    expect(peers.calls).toEqual([])
  })

  test('because it called more participants than a list may name', async () => {
    const peers = new ScriptedPeers()
    for (let nth = 0; nth < maxBranches; nth += 1) peers.participant(`p${nth}`)
    const error = await peers.runToError((verdict) =>
      verdict.transaction(async (tx) => {
        for (let nth = 0; nth <= maxBranches; nth += 1) await tx.on(`p${nth}` as string)['run']?.(1)
      }),
    )
    expect(error).toMatchObject({ cause: { code: 'too-many-branches' } })
    expect(peers.calls).toHaveLength(maxBranches)
  })

  test('refuses later calls, and warns of a call that was not awaited', async () => {
    using warn = collectWarnings()
    const peers = new ScriptedPeers()
    peers.participant('payments')
    const error = await peers.runToError(async (verdict) => {
      let later: () => Promise<unknown> = () => Promise.resolve()
      await verdict.transaction(async (tx) => {
        await tx.on<Payments>('payments').debit(input)
        later = () => tx.on<Payments>('payments').debit(input)
      })
      await later()
    })
    expect(error).toBeInstanceOf(ClientError)
    expect(error).toMatchObject({ code: 'transaction-over' })
    expect(peers.calls).toHaveLength(1)
    const seen = expect.stringMatching(/payments was called after .* without this call/)
    expect(warn.mock.calls).toEqual([[seen, { code: 'VERDICT_LEFTOVER_STOPPED' }]])
  })
})
