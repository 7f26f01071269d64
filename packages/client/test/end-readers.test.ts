import { inspect } from 'node:util'
import { afterCommit, explain, type Receipt, type Transaction, TransactionAborted, type Verdict } from '@verdict/client'
import {
  type CallResult,
  type Epoch,
  groupName,
  type IdKind,
  makeId,
  makeIncarnation,
  ownerName,
  participantName,
  type TransactionId,
} from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { beginCall, newEnlistedBranches, noteAnswer } from '../src/core/enlisted-branches.ts'
import { branchesToEnd } from '../src/core/read-only-branches.ts'
import { maxWaitingForSilent, silentMs } from '../src/requests/wait-limit.ts'
import { type Inventory, type Payments, ScriptedPeers, value } from './scripted-peers.ts'

const answering = (written: boolean | undefined) => (): CallResult['result'] => ({
  kind: 'value',
  value: value('done'),
  ...(written !== undefined && { written }),
})

/** Participants of which the second one has written. */
function readerAndWriter(): ScriptedPeers {
  const peers = new ScriptedPeers()
  peers.participant('inventory', answering(false))
  peers.participant('payments', answering(true))
  return peers
}

async function callBoth(tx: Transaction): Promise<void> {
  await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
  await tx.on<Payments>('payments').debit({ account: 'ada', cents: 5 })
}

describe('a transaction of which one branch has written', () => {
  test('ends the read-only branches first, and lists them in the receipt', async () => {
    const peers = readerAndWriter()
    const { receipt } = await peers.run((verdict) => verdict.transaction(callBoth))
    expect(peers.endRequests).toMatchObject([{ participant: 'inventory', finish: { calls: 1 } }])
    expect(peers.alones[0]?.alone.list).toMatchObject([{ participant: 'payments' }])
    expect(peers.commits).toEqual([])
    expect(receipt).toMatchObject({ participants: ['payments', 'inventory'], readOnly: ['inventory'] })
    expect(explain(receipt)).toMatch(
      /^lone at payments: 8 messages \(4 in series .*\), 1 flush, no log entry.*\npayments decided it, because inventory had only read\.$/s,
    )
  })

  test('requests no commit before each of them has replied', async () => {
    const peers = readerAndWriter()
    peers.onEndReadOnly = (_, nth) => (nth === 0 ? 'silence' : { kind: 'read-only' })
    let requests = -1
    peers.onAlone = () => {
      requests = peers.endRequests.length
      return { kind: 'committed' }
    }
    await peers.run((verdict) => verdict.transaction(callBoth))
    expect(requests).toBe(2)
  })

  test('is logged if one of them has written after all', async () => {
    const peers = readerAndWriter()
    peers.onEndReadOnly = () => ({ kind: 'written' })
    const { receipt } = await peers.run((verdict) => verdict.transaction(callBoth))
    expect(receipt.path).toBe('logged')
    expect(peers.commits[0]?.list).toMatchObject([{ participant: 'inventory' }, { participant: 'payments' }])
    expect(receipt.why).toBe('inventory, payments have done more than read')
  })

  test('is aborted, and releases all branches, if one of them is gone', async () => {
    const peers = readerAndWriter()
    const reason = { code: 'unknown-branch', message: 'It ended.', retryable: true }
    peers.onEndReadOnly = () => ({ kind: 'refused', reason })
    const error = await peers.runToError((verdict) => verdict.transaction(callBoth))
    expect(error).toBeInstanceOf(TransactionAborted)
    expect(error).toMatchObject({ reason: { ...reason, participant: 'inventory' }, recorded: false, retryable: true })
    await peers.simulation.run({ untilMs: peers.simulation.nowMs + 100 })
    expect(peers.releases.map(({ participant }) => participant).toSorted()).toEqual(['inventory', 'payments'])
    expect([peers.alones, peers.commits]).toEqual([[], []])
  })

  test('is aborted if the caller cancels it meanwhile', async () => {
    const peers = readerAndWriter()
    const controller = new AbortController()
    peers.onEndReadOnly = () => {
      controller.abort()
      return 'silence'
    }
    const { signal } = controller
    const error = await peers.runToError((verdict) => verdict.transaction(callBoth, { signal }))
    expect(error).toMatchObject({ reason: { code: 'client-aborted' }, recorded: false })
    expect(peers.alones).toEqual([])
  })
})

test('a transaction whose work is done ends its readers, though the limit of waiting calls is reached', async () => {
  const peers = new ScriptedPeers()
  peers.participant('inventory', (_, nth) => (nth === 0 ? answering(false)() : 'silence'))
  peers.participant('payments', answering(true))
  const { receipt } = await peers.run(async (verdict) => {
    const [called, crowded] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const finished = verdict.transaction(
      async (tx) => {
        await callBoth(tx)
        called.resolve()
        await crowded.promise
      },
      { budgetMs: 4 * silentMs },
    )
    await called.promise
    const callFor = (budgetMs: number) =>
      verdict.transaction((tx) => tx.on<Inventory>('inventory').reserve({ sku: 'tea' }), { budgetMs })
    const waiting = Promise.allSettled(Array.from({ length: maxWaitingForSilent }, () => callFor(3 * silentMs)))
    await expect(callFor(silentMs + 500)).rejects.toBeInstanceOf(TransactionAborted) // silent for long enough by now
    crowded.resolve()
    const committed = await finished
    await waiting
    return committed
  })
  expect(receipt.path).toBe('lone')
})

test('a single participant decides, and the group has no record, even if the callback has read the id', async () => {
  const peers = readerAndWriter()
  const { receipt } = await peers.run((verdict) =>
    verdict.transaction(async (tx) => {
      await tx.on<Payments>('payments').debit({ account: tx.id, cents: 5 })
    }),
  )
  expect([receipt.path, peers.commits]).toEqual(['lone', []])
})

test.each<[string, (tx: Transaction) => void]>([
  ['is first read after the commit', (tx) => afterCommit(() => void tx.id)],
  ['is printed', (tx) => expect(inspect(tx)).toMatch(/ id: 'main.*'/)],
])('an id that %s does not make the log decide', async (_, use) => {
  const { receipt } = await readerAndWriter().run((verdict) =>
    verdict.transaction(async (tx) => {
      use(tx)
      await callBoth(tx)
    }),
  )
  expect(receipt.path).toBe('lone')
})

describe('a receipt of the log says why no participant decided', () => {
  test.each<[string, string, (verdict: Verdict) => Promise<{ readonly receipt: Receipt }>]>([
    ['a kept id', 'its id is an idempotency key', (verdict) => verdict.transaction(callBoth, { id: verdict.newId() })],
    [
      'an id that the callback has read',
      'its callback read tx.id',
      (verdict) => verdict.transaction((tx) => callBoth(tx).then(() => tx.id)),
    ],
    [
      'a submit',
      'the participants of a submit take their locks at different times',
      (verdict) =>
        verdict.submit([
          verdict.call<Inventory>('inventory').reserve({ sku: 'tea' }),
          verdict.call<Payments>('payments').debit({ account: 'ada', cents: 5 }),
        ]),
    ],
  ])('%s', async (_, why, run) => {
    const { receipt } = await readerAndWriter().run(run)
    expect(explain(receipt)).toMatch(
      new RegExp(`^logged at inventory, payments: .*\\nThe log decided it, because ${why}\\.$`, 's'),
    )
  })

  test('a participant that does not say what its branch has done', async () => {
    const peers = new ScriptedPeers()
    peers.participant('inventory', answering(undefined))
    peers.participant('payments', answering(true))
    const { receipt } = await peers.run((verdict) => verdict.transaction(callBoth))
    expect(receipt.why).toBe('inventory, payments may have done more than read')
  })
})

describe('the branches that end before the commit', () => {
  const idOf = (mark: IdKind): TransactionId => {
    const [group, incarnation] = [groupName('main'), makeIncarnation(new Uint8Array(8))]
    return makeId({ group, incarnation, epoch: 1 as Epoch, owner: ownerName('checkout'), mark }, new Uint8Array(12))
  }

  /** Branches by name, with whether each has written. */
  const branches = (written: Readonly<Record<string, boolean>>) => {
    const all = newEnlistedBranches()
    for (const [name, hasWritten] of Object.entries(written)) {
      const { branch } = beginCall(all, participantName(name))
      noteAnswer(branch, { instance: 'a'.repeat(20) as never, token: 'b'.repeat(20) as never }, { written: hasWritten })
    }
    return all
  }

  test.each([
    ['the readers, if one has written', { a: false, b: true, c: false }, ['a', 'c']],
    ['all, if none has written', { a: false, b: false }, ['a', 'b']],
    ['none, if two have written', { a: true, b: true, c: false }, []],
    ['none, if there is one branch: that is asked to commit', { a: false }, []],
  ])('are %s', (_, written, expected) => {
    const use = { hasLogOperations: false, hasReadId: false }
    const names = (mark: IdKind, used: Partial<typeof use> = {}): readonly string[] =>
      branchesToEnd(idOf(mark), branches(written), { ...use, ...used }).map(({ participant }) => participant)
    expect(names('once')).toEqual(expected)
    // The log decides in any case under a kept id, with leases or settings, and if the callback knew the id.
    expect([names('kept'), names('once', { hasLogOperations: true }), names('once', { hasReadId: true })]).toEqual([
      [],
      [],
      [],
    ])
  })
})
