import type { TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import type { Client, Run } from './client.ts'
import type { ServiceContract } from './service.ts'
import { gate, Stage } from './stage.ts'

/** Runs a kept id again and again, as a caller does, until there is a definite outcome. */
async function insist(stage: Stage, client: Client, id: TransactionId): Promise<Run<unknown>> {
  for (let tries = 1; tries <= 20; tries += 1) {
    const run = client.transfer('alpha', 'beta', { id })
    await stage.until(() => run.done)
    if (run.result === 'committed' || run.result === 'aborted') return run
    await stage.pass(500)
  }
  throw new Error(`${id} does not come to an answer.`)
}

/** No participant remembers anything but what its database holds. */
async function forget(stage: Stage): Promise<void> {
  await stage.rest()
  stage.alpha.restart()
  stage.beta.restart()
  await stage.until(() => stage.alpha.serving.size + stage.beta.serving.size === 2)
}

async function expectBalancesToMatch(stage: Stage, runs: readonly Run<unknown>[]): Promise<void> {
  await stage.rest()
  const moved = stage.balances()['alpha'] === 90
  expect(stage.balances()).toEqual(moved ? { alpha: 90, beta: 110 } : { alpha: 100, beta: 100 })
  for (const { result } of runs) {
    if (result === 'committed') expect(moved).toBe(true)
    if (result === 'aborted') expect(moved).toBe(false)
  }
}

test('R17: overlapping runs under one kept id pay once, whenever the second one begins', async () => {
  for (let delayMs = 0; delayMs <= 24; delayMs += 1) {
    const stage = await Stage.set({ seed: 100 + delayMs })
    const other = await stage.anotherClient('other')
    const id = stage.client.verdict.newId()
    const runs = [stage.client.transfer('alpha', 'beta', { id })]
    await stage.pass(delayMs)
    runs.push(other.transfer('alpha', 'beta', { id }))
    await stage.until(() => runs.every(({ done }) => done))
    const last = await insist(stage, other, id)
    expect(last.result).toBe('committed')
    await expectBalancesToMatch(stage, [...runs, last])
  }
})

test('R17: a run without calls gets committed, and so does every later run, but none of them pays', async () => {
  const stage = await Stage.set()
  const id = stage.client.verdict.newId()
  const idle = stage.client.begin((verdict) => verdict.transaction(() => 'nothing to pay', { id }))
  await stage.until(() => idle.done)
  expect(idle.value).toMatchObject({ replayed: false, value: 'nothing to pay' })
  const again = stage.client.transfer('alpha', 'beta', { id })
  await stage.until(() => again.done)
  expect(again.value).toMatchObject({ replayed: true, receipt: { participants: [], applied: true } })
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

test('R4, R17: the commit of a run without calls does not commit another run that has made calls and prepared', async () => {
  const stage = await Stage.set()
  const other = await stage.anotherClient('other')
  const id = stage.client.verdict.newId()
  const held = stage.wire.hold('commit from client')
  const paying = stage.client.transfer('alpha', 'beta', { id })
  await stage.until(() => held.messages.length > 0)
  const idle = other.begin((verdict) => verdict.transaction(() => 'nothing to pay', { id }))
  await stage.until(() => idle.done)
  held.release()
  await stage.until(() => paying.done)
  expect(paying.value).toMatchObject({ replayed: true, receipt: { participants: [] } })
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

test('R17: three runs that overlap pay once, though the first client, its leader and a participant die', async () => {
  for (let diesAtMs = 2; diesAtMs <= 26; diesAtMs += 2) {
    for (const dies of ['client', 'leader', 'participant'] as const) {
      const stage = await Stage.set({ seed: 200 + diesAtMs })
      const others = [await stage.anotherClient('other'), await stage.anotherClient('third')] as const
      const id = stage.client.verdict.newId()
      const first = stage.client.transfer('alpha', 'beta', { id })
      stage.simulation.plan(diesAtMs, () => {
        if (dies === 'client') stage.client.process.crash()
        else if (dies === 'leader') stage.group.crashLeader()
        else stage.beta.restart()
      })
      await stage.pass(3)
      const second = others[0].transfer('alpha', 'beta', { id })
      await stage.pass(3)
      const third = others[1].transfer('alpha', 'beta', { id })
      await stage.until(() => second.done && third.done && (first.done || !stage.client.process.running))
      const last = await insist(stage, others[1], id)
      await expectBalancesToMatch(stage, [first, second, third, last])
    }
  }
})

test('R17: overlapping one-shots under one kept id pay once', async () => {
  for (let delayMs = 0; delayMs <= 12; delayMs += 1) {
    const stage = await Stage.set({ seed: 300 + delayMs })
    const other = await stage.anotherClient('other')
    const id = stage.client.verdict.newId()
    const runs = [stage.client.submit('alpha', 'beta', { id })]
    await stage.pass(delayMs)
    runs.push(other.submit('alpha', 'beta', { id }))
    await stage.until(() => runs.every(({ done }) => done))
    expect(runs.map(({ result }) => result)).toEqual(['committed', 'committed'])
    await expectBalancesToMatch(stage, runs)
  }
})

test('R17: runs that overlap share no branch: the second one sees no result of the first', async () => {
  const stage = await Stage.set()
  const other = await stage.anotherClient('other')
  const id = stage.client.verdict.newId()
  const { passed, open } = gate()
  const first = stage.client.begin((verdict) =>
    verdict.transaction(
      async (tx) => {
        await tx.on<ServiceContract>('alpha').add({ key: 'a', amount: -10 })
        await passed
        await tx.on<ServiceContract>('beta').add({ key: 'a', amount: 10 })
      },
      { id },
    ),
  )
  await stage.until(() => stage.alpha.executed.length === 1)
  const seen: number[] = []
  const second = other.begin((verdict) =>
    verdict.transaction(
      async (tx) => {
        seen.push(await tx.on<ServiceContract>('alpha').add({ key: 'a', amount: -20 }))
      },
      { id },
    ),
  )
  await stage.until(() => stage.wire.all('result from alpha').length === 2)
  open()
  await stage.until(() => first.done && second.done)
  expect(seen).toEqual([])
  expect([first.result, second.result]).toEqual(['committed', 'committed'])
  expect(second.value).toMatchObject({ replayed: true })
  await expectBalancesToMatch(stage, [first, second])
})

test('R17: a rerun of a committed id does not execute, and gets committed', async () => {
  const stage = await Stage.set()
  const id = stage.client.verdict.newId()
  const first = stage.client.transfer('alpha', 'beta', { id, wait: 'decided' })
  await stage.until(() => first.done)
  await forget(stage)
  const again = stage.client.transfer('alpha', 'beta', { id })
  const once = stage.client.submit('alpha', 'beta', { id })
  await stage.until(() => again.done && once.done)
  expect([first.value, again.value]).toMatchObject([{ replayed: false }, { replayed: true }])
  expect(once.result).toBe('refused') // its calls cannot be compared with those of a callback
  expect([stage.wire.all('call').length, stage.wire.all('commit').length]).toEqual([2, 1])
  await expectBalancesToMatch(stage, [first, again, once])
})

test('R17: a rerun of an aborted id does not execute, and gets aborted', async () => {
  const stage = await Stage.set()
  const id = stage.client.verdict.newId()
  const silence = stage.wire.lose('vote from beta')
  const first = stage.client.transfer('alpha', 'beta', { id, budgetMs: 2_000 })
  await stage.until(() => first.done)
  silence()
  await forget(stage)
  const again = stage.client.transfer('alpha', 'beta', { id })
  await stage.until(() => again.done)
  expect([first.result, again.result]).toEqual(['aborted', 'aborted'])
  expect(stage.wire.all('call')).toHaveLength(2)
  await expectBalancesToMatch(stage, [first, again])
})

test('R4, R17: a run whose list lost against that of another run gets the outcome of the other run', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: {}, gamma: {}, delta: {} } })
  const other = await stage.anotherClient('other')
  const id = stage.client.verdict.newId()
  const commits = stage.wire.hold('commit')
  const first = stage.client.transfer('alpha', 'beta', { id, budgetMs: 20_000 })
  const second = other.transfer('gamma', 'delta', { id, budgetMs: 20_000 })
  await stage.until(
    () =>
      commits.messages.some(({ from }) => from === 'client') && commits.messages.some(({ from }) => from === 'other'),
  )
  commits.release()
  await stage.until(() => first.done && second.done)
  expect([first.result, second.result]).toEqual(['committed', 'committed'])
  const replayed = [first, second].map(({ value }) => (value as { readonly replayed: boolean }).replayed)
  expect(new Set(replayed)).toEqual(new Set([false, true]))
  await stage.rest()
  const { alpha, beta, gamma, delta } = stage.balances()
  expect([
    [90, 110, 100, 100],
    [100, 100, 90, 110],
  ]).toContainEqual([alpha, beta, gamma, delta])
})

test('R10, R17: reads under a kept id are logged, so that a later run of the id is not executed', async () => {
  const stage = await Stage.set()
  const id = stage.client.verdict.newId()
  const read = () =>
    stage.client.begin((verdict) =>
      verdict.transaction((tx) => tx.on<ServiceContract>('alpha').topUp({ key: 'a', below: 50, amount: 5 }), { id }),
    )
  const first = read()
  await stage.until(() => first.done)
  expect(stage.group.record(id)).toMatchObject({ outcome: 'committed', branches: [{ vote: 'read-only' }] })
  const spend = stage.client.transfer('alpha', 'beta', { amount: 60 })
  await stage.until(() => spend.done)
  const again = read()
  await stage.until(() => again.done)
  expect(again.value).toMatchObject({ replayed: true })
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 40, beta: 160 })
})
