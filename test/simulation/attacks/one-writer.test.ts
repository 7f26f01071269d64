import { InDoubt, type Receipt, type Transaction } from '@verdict/client'
import type { TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import type { ServiceContract } from './service.ts'
import { gate, Stage } from './stage.ts'
import type { Sent } from './wire.ts'

/** The messages that the group and its participants exchange when the log decides. */
const ofTheLog = ['commit', 'prepare', 'vote', 'outcome'] as const

/** Reads at alpha and takes 10 from beta. */
async function readThenWrite(tx: Transaction): Promise<void> {
  await tx.on<ServiceContract>('alpha').read({ key: 'a' })
  await tx.on<ServiceContract>('beta').add({ key: 'a', amount: -10 })
}

function logged(stage: Stage): readonly string[] {
  return ofTheLog.filter((kind) => stage.wire.has(kind))
}

function endReadOnlyReplies(stage: Stage): readonly string[] {
  return stage.wire.all('finished').map(({ message }: Sent) => (message.type === 'finished' ? message.answer.kind : ''))
}

test('R9: a reader ends first, and the one writer decides: four hops, one flush, and no message to the group', async () => {
  const stage = await Stage.set()
  const run = stage.client.begin((verdict) => verdict.transaction(readThenWrite))
  await stage.until(() => run.done)
  expect(run.result).toBe('committed')
  expect(run.value?.receipt).toMatchObject({
    path: 'lone',
    participants: ['beta', 'alpha'],
    readOnly: ['alpha'],
    cost: { messages: 8, hops: 4, flushes: 1, logEntries: 0 },
  })
  expect([logged(stage), endReadOnlyReplies(stage)]).toEqual([[], ['read-only']])
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 90 })
})

test('R10: if all branches have only read, none receives a commit request', async () => {
  const stage = await Stage.set()
  const run = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      for (const name of ['alpha', 'beta']) await tx.on<ServiceContract>(name).read({ key: 'a' })
    }),
  )
  await stage.until(() => run.done)
  expect(run.value?.receipt).toMatchObject({ path: 'read-only', cost: { hops: 2, flushes: 0, logEntries: 0 } })
  expect([logged(stage), stage.wire.has('alone')]).toEqual([[], false])
  await stage.rest()
})

// A reply reports what its instance has seen, but a trigger or a notifying function writes unseen. So the request
// `finish` checks the store, and a branch that has something to commit stays open. Otherwise the client would get
// `committed`, and these writes would be lost.
test("R9: writes that a branch's replies did not report are committed with the rest", async () => {
  const stage = await Stage.set()
  const run = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await tx.on<ServiceContract>('alpha').announce({ text: 'sold' })
      await tx.on<ServiceContract>('beta').read({ key: 'a' })
    }),
  )
  await stage.until(() => run.done)
  expect(run.result).toBe('committed')
  expect(endReadOnlyReplies(stage).toSorted()).toEqual(['read-only', 'written'])
  await stage.rest()
  expect(stage.alpha.database.effects().flatMap(({ notices }) => notices)).toEqual(['sold'])
})

// While the callback runs, the reader times out, and another transaction changes what was read. The writer must not
// commit on that. It gets its request only once each reader has replied, and a branch that is gone does not reply that
// it has only read.
test('R7, R9: nothing is committed on what was read in a branch whose locks were free meanwhile', async () => {
  const stage = await Stage.set({ services: { alpha: { settings: { idleMs: 500 } }, beta: {} } })
  const { passed, open } = gate()
  const run = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await tx.on<ServiceContract>('alpha').read({ key: 'a' })
      await passed
      await tx.on<ServiceContract>('beta').add({ key: 'a', amount: -10 })
    }),
  )
  await stage.pass(1_000)
  const other = stage.client.add('alpha', -100)
  await stage.until(() => other.done)
  open()
  await stage.until(() => run.done)
  expect([other.result, run.result, run.reason]).toEqual(['committed', 'given up', 'budget-spent'])
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 0, beta: 100 })
})

// Another instance of the reader would find no branch. That does not prove that the branch had only read, so only the
// instance that holds it gets the request.
test('R5, R9: no other instance replies for a reader whose instance is gone', async () => {
  const stage = await Stage.set({ services: { alpha: { instances: 2 }, beta: {} } })
  const { passed, open } = gate()
  const run = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await readThenWrite(tx)
      await passed
    }),
  )
  await stage.until(() => stage.beta.executed.length > 0)
  await stage.pass(100)
  stage.alpha.crash(stage.alpha.instances.findIndex(({ name }) => stage.alpha.executed[0]?.startsWith(name)) + 1)
  open()
  await stage.until(() => run.done)
  expect([run.result, run.reason]).toEqual(['given up', 'instance-gone'])
  expect([stage.wire.has('alone'), stage.wire.has('finished')]).toEqual([false, false])
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

// The client dies after the commit, and another process runs the stored id again. It looks for a record first. If the
// writer had decided by itself, there would be none, and the payment would be made twice. So the log decides under a
// kept id.
test('R9, R17: under a kept id the log decides, and a second run does not pay again', async () => {
  const stage = await Stage.set()
  const id = stage.client.verdict.newId()
  const first = stage.client.begin((verdict) => verdict.transaction(readThenWrite, { id }))
  await stage.until(() => stage.group.record(id) !== undefined)
  stage.client.process.crash()
  const successor = await stage.anotherClient('successor')
  const again = successor.begin((verdict) => verdict.transaction(readThenWrite, { id }))
  await stage.until(() => again.done)
  expect([first.done, again.value?.replayed]).toEqual([false, true])
  expect([stage.wire.has('finish'), stage.wire.has('alone')]).toEqual([false, false])
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 90 })
})

// The callback stores the id with its order, and its process dies. Another process
// can only look the id up. If one participant had decided, nothing would be recorded, as after a payment that was never
// requested, so the payment would be made again.
test('R9: a transaction whose callback has read the id gets a record', async () => {
  const stage = await Stage.set()
  let noted: TransactionId | undefined
  stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      noted = tx.id
      await readThenWrite(tx)
    }),
  )
  await stage.until(() => stage.beta.executed.length > 0)
  await stage.pass(1_000)
  stage.client.process.crash()
  const successor = await stage.anotherClient('successor')
  const looked = successor.begin((verdict) => verdict.look(noted ?? ''))
  await stage.until(() => looked.done)
  expect(looked.value).toMatchObject({ kind: 'recorded', outcome: 'committed' })
  // The look would also find a one-phase commit, but only while its writer runs.
  expect(noted && stage.group.record(noted)).toMatchObject({ outcome: 'committed' })
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 90 })
})

/** Commits a transaction with one reader and one writer, and returns its receipt. */
async function commitInOnePhase(stage: Stage): Promise<Receipt> {
  const run = stage.client.begin((verdict) => verdict.transaction(readThenWrite))
  await stage.until(() => run.done)
  return run.value?.receipt ?? expect.unreachable()
}

test('R9: look and outcome find a one-phase commit in the journal of its writer', async () => {
  const stage = await Stage.set()
  const { id, digest } = await commitInOnePhase(stage)
  const auditor = await stage.anotherClient('auditor')
  const looked = auditor.begin((verdict) => verdict.look(id))
  const lookup = stage.client.begin((verdict) => verdict.outcome({ id }))
  await stage.until(() => looked.done && lookup.done)
  const found = { kind: 'recorded', outcome: 'committed', settled: true, onePhase: true, digest }
  expect(looked.value).toMatchObject({ ...found, branches: [{ participant: 'beta' }] })
  expect(lookup.value).toMatchObject({ outcome: 'committed', receipt: { path: 'lone', digest } })
  expect(logged(stage)).toEqual([])
})

test('R9: a lookup reports no outcome while the writer is silent, and retries after a lost reply', async () => {
  const stage = await Stage.set()
  const { id } = await commitInOnePhase(stage)
  const end = stage.wire.lose('commitFound from beta')
  const silent = stage.client.begin((verdict) => verdict.look(id, { budgetMs: 400 }))
  await stage.until(() => silent.done)
  expect(silent.value).toEqual({ kind: 'none', id })
  const lost = stage.wire.all('commitFound').length
  const again = stage.client.begin((verdict) => verdict.look(id))
  await stage.until(() => stage.wire.all('commitFound').length > lost)
  end()
  await stage.until(() => again.done)
  expect(again.value).toMatchObject({ outcome: 'committed' })
})

test.each([400, 5_000])(
  'R9: more looks than the leader searches for are all answered within %i ms',
  async (budgetMs) => {
    const stage = await Stage.set()
    const run = stage.client.begin(async (verdict) => {
      const ids: string[] = []
      while (ids.length < 800) await verdict.transaction((tx) => ids.push(tx.id))
      const found = await Promise.all(ids.map((id) => verdict.look(id, { budgetMs })))
      return new Set(found.map(({ kind }) => kind))
    })
    await stage.until(() => run.done)
    expect(run.error ?? run.value).toEqual(new Set(['none']))
  },
)

test('R9: a look does not abort a running transaction', async () => {
  const stage = await Stage.set()
  const run = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await tx.on<ServiceContract>('beta').add({ key: 'a', amount: -10 })
      return await verdict.look(tx.id)
    }),
  )
  await stage.until(() => run.done)
  expect(run.value).toMatchObject({ value: { kind: 'none' }, receipt: { path: 'lone' } })
})

test('R9: a look does not report an aborted one-phase transaction as committed', async () => {
  const stage = await Stage.set()
  const end = stage.wire.lose('alone')
  const run = stage.client.begin((verdict) => verdict.transaction(readThenWrite, { budgetMs: 2_000 }))
  await stage.until(() => run.done)
  end()
  const { error } = run
  if (!(error instanceof InDoubt)) throw new Error('expected a doubt')
  const lookups = stage.client.begin(async (verdict) => [
    await verdict.outcome(error.doubt),
    await verdict.look(error.id),
  ])
  await stage.until(() => lookups.done)
  expect(lookups.value).toMatchObject([{ outcome: 'aborted' }, { kind: 'none' }])
})

// The writer has committed, and its reply is lost. Only its row shows the commit, so silence means a doubt and never an
// abort.
test('R9: a writer that does not reply leaves the transaction in doubt, and its row determines the outcome', async () => {
  const stage = await Stage.set()
  const end = stage.wire.lose('loneDecided from beta')
  const run = stage.client.begin((verdict) => verdict.transaction(readThenWrite, { budgetMs: 2_000 }))
  await stage.until(() => run.done)
  end()
  expect(run.result).toBe('in doubt')
  const { error } = run
  if (!(error instanceof InDoubt)) throw new Error('expected a doubt')
  const lookup = stage.client.begin((verdict) => verdict.outcome(error.doubt))
  await stage.until(() => lookup.done)
  expect(lookup.value).toMatchObject({ outcome: 'committed' })
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 90 })
})

// A branch that has written nothing is committed in one phase, since something waits for its commit, and that runs. The
// reply is lost, and the instance with it. Without a row another one would reply `aborted`, and the caller would run it
// again: the card would be charged twice.
test('R9: a commit that something has waited for leaves a row, though its branch had only read', async () => {
  const stage = await Stage.set()
  const end = stage.wire.lose('loneDecided from beta')
  const run = stage.client.begin((verdict) =>
    verdict.transaction(
      async (tx) => {
        await tx.on<ServiceContract>('alpha').read({ key: 'a' })
        await tx.on<ServiceContract>('beta').charge({ key: 'a' })
      },
      { budgetMs: 2_000 },
    ),
  )
  await stage.until(() => run.done)
  const { error } = run
  if (!(error instanceof InDoubt)) throw new Error('expected a doubt')
  stage.beta.restart()
  end()
  const lookup = stage.client.begin((verdict) => verdict.outcome(error.doubt))
  await stage.until(() => lookup.done)
  expect([lookup.value?.outcome, stage.beta.executed]).toEqual(['committed', ['beta-1 charge', 'beta-1 charged']])
  await stage.rest()
})

// Two branches have written, but one reports that only when it gets the request to end. The list has both, so both must
// vote. One has lost its branch.
test('R1, R9: all that have not ended vote: if one of two writers is gone, the other one does not commit', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: {}, gamma: {} } })
  const held = stage.wire.hold('commit from client')
  const run = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await readThenWrite(tx)
      await tx.on<ServiceContract>('gamma').reserve({ key: 'a' })
    }),
  )
  await stage.until(() => held.messages.length > 0)
  const [commitRequest] = held.messages
  expect(commitRequest?.message).toMatchObject({ list: [{ participant: 'beta' }, { participant: 'gamma' }] })
  expect(endReadOnlyReplies(stage).toSorted()).toEqual(['read-only', 'written'])
  stage.service('gamma').restart()
  held.release()
  await stage.until(() => run.done)
  expect(run.result).toBe('aborted')
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100, gamma: 100 })
})

// Once the commit was requested at the group, only the log can abort it, because the commit may have succeeded without
// a reply.
test('R3, R9: after a reader has ended, a commit of the log without a reply is in doubt, too', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: {}, gamma: {} } })
  const end = stage.wire.lose('decided')
  const run = stage.client.begin((verdict) =>
    verdict.transaction(
      async (tx) => {
        await readThenWrite(tx)
        await tx.on<ServiceContract>('gamma').reserve({ key: 'a' })
      },
      { budgetMs: 2_000 },
    ),
  )
  await stage.until(() => run.done)
  end()
  expect(run.result).toBe('in doubt')
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 90, gamma: 100 })
})

// The branches of a one-shot take their locks at different times. If a reader ended before the others had theirs, a
// transfer could pass between them.
test('R7, R9: the branches of a one-shot are never ended before the others', async () => {
  const stage = await Stage.set()
  const run = stage.client.begin((verdict) =>
    verdict.submit([
      verdict.call<ServiceContract>('alpha').read({ key: 'a' }),
      verdict.call<ServiceContract>('beta').add({ key: 'a', amount: -10 }),
    ]),
  )
  await stage.until(() => run.done)
  expect([run.result, stage.wire.has('finish'), stage.wire.has('alone')]).toEqual(['committed', false, false])
  expect(stage.group.record(run.id)).toMatchObject({ outcome: 'committed' })
  await stage.rest()
})

// A lock that was taken to write may guard what another branch writes. It stays until the outcome.
test('R7, R9: a branch that has locked a key to change it does not end first', async () => {
  const stage = await Stage.set()
  const held = stage.wire.hold('commit from client')
  const run = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await tx.on<ServiceContract>('alpha').reserve({ key: 'a' })
      await tx.on<ServiceContract>('beta').add({ key: 'a', amount: -10 })
    }),
  )
  await stage.until(() => held.messages.length > 0)
  expect(endReadOnlyReplies(stage)).toEqual(['written'])
  expect(stage.alpha.database.locks()).toHaveLength(1)
  held.release()
  await stage.until(() => run.done)
  expect(stage.group.record(run.id)).toMatchObject({ outcome: 'committed' })
  await stage.rest()
})

// Such a participant knows neither `finish` nor a new field of `alone`: it would drop the field, and
// commit. So it is sent nothing new. It does not report whether it has written, and counts as a writer.
test('R9: a participant without the optional parts receives no request that it does not know', async () => {
  const stage = await Stage.set({ services: { alpha: { endsReadOnly: false }, beta: {} } })
  const writing = stage.client.begin((verdict) => verdict.transaction(readThenWrite))
  await stage.until(() => writing.done)
  expect(stage.group.record(writing.id)).toMatchObject({ outcome: 'committed' })
  expect(stage.wire.has('finish')).toBe(false)
  const reading = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      for (const name of ['alpha', 'beta']) await tx.on<ServiceContract>(name).read({ key: 'a' })
    }),
  )
  await stage.until(() => reading.done)
  expect(stage.wire.all('finish').map(({ subject }) => subject.split('.').includes('beta'))).toEqual([true])
  const known = ['type', 'id', 'list', 'digest', 'leftMs', 'ageMs', 'again', 'trace']
  expect(Object.keys(stage.wire.first('alone to alpha').message).filter((key) => !known.includes(key))).toEqual([])
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 90 })
})

// The request to end, or its reply, is lost or comes twice. No commit was requested, so the worst that can happen is an
// abort.
test.each(['finish', 'finished'] as const)('R9: a lost %s is repeated, and changes nothing', async (kind) => {
  const stage = await Stage.set()
  const end = stage.wire.lose(kind)
  const run = stage.client.begin((verdict) => verdict.transaction(readThenWrite))
  await stage.until(() => stage.wire.has(kind))
  await stage.pass(100)
  expect(stage.wire.has('alone')).toBe(false)
  end()
  await stage.until(() => run.done)
  expect(run.result).toBe('committed')
  stage.wire.again(stage.wire.first('finish'))
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 90 })
})

test('R9: a reader that never replies ends the transaction without effect, and frees all locks', async () => {
  const stage = await Stage.set()
  stage.wire.lose('finished')
  const run = stage.client.begin((verdict) => verdict.transaction(readThenWrite, { budgetMs: 1_000 }))
  await stage.until(() => run.done)
  expect([run.result, run.reason]).toEqual(['given up', 'budget-spent'])
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

// Each transaction empties its account only if the other account is full. If a reader's lock were free before its
// transaction had all its locks, both would see a full account.
test.each([1, 2, 3, 4])(
  'R7, R9: if two transactions each read what the other writes, at most one commits (%i)',
  async (seed) => {
    const stage = await Stage.set({ seed })
    const emptyUnless = (mine: string, other: string) =>
      stage.client.begin((verdict) =>
        verdict.transaction(async (tx) => {
          const left = await tx.on<ServiceContract>(other).read({ key: 'a' })
          if (left === 100) await tx.on<ServiceContract>(mine).add({ key: 'a', amount: -100 })
        }),
      )
    const runs = [emptyUnless('alpha', 'beta'), emptyUnless('beta', 'alpha')]
    await stage.until(() => runs.every(({ done }) => done))
    await stage.rest()
    expect(Object.values(stage.balances())).not.toEqual([0, 0])
  },
)
