import { setTimeout as pause } from 'node:timers/promises'
import type { GroupStatus } from '@verdict/cli'
import { connect, SettingChanged, SettingInDoubt, type Verdict } from '@verdict/client'
import { linearize, type ObservedOperation, type SequentialObject } from '@verdict/testing'
import { expect, test, vi } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { OperatedCluster } from '../members/operated-cluster.ts'

/** An operation on a setting. `expect` is the expected revision, or 0 if the setting must have no value. */
type Input = { readonly kind: 'get' } | { readonly kind: 'set'; readonly value: string; readonly expect?: number }

/** `<revision> <value>`, `changed`, or the new revision. */
type Output = string

/**
 * The sequential model of a setting. Its state is `<revision> <value>`. If a change got no reply, its revision is
 * unknown.
 */
const setting: SequentialObject<Input, Output> = {
  initial: '0 ',
  apply: (state, input, output) => {
    const [revision = '', value = ''] = state.split(' ')
    const isKnown = revision !== '?'
    if (input.kind === 'get') {
      const [foundRevision, foundValue] = output?.split(' ') ?? []
      if (output === undefined) return state
      return foundValue === value && (foundRevision === revision || !isKnown) ? output : undefined
    }
    const mayMatch = input.expect === undefined || !isKnown || String(input.expect) === revision
    const mayDiffer = input.expect !== undefined && (!isKnown || String(input.expect) !== revision)
    if (output === 'changed') return mayDiffer ? state : undefined
    if (!mayMatch || (isKnown && output !== undefined && Number(output) <= Number(revision))) return undefined
    return `${output ?? '?'} ${input.value}`
  },
  changesNothing: (input, output) => input.kind === 'get' || output === 'changed',
}

const history: ObservedOperation<Input, Output>[] = []
let logicalTime = 0

async function observe(input: Input, run: () => Promise<Output>): Promise<Output | undefined> {
  const calledAt = ++logicalTime
  try {
    const output = await run()
    history.push({ input, output, calledAt, returnedAt: ++logicalTime })
    return output
  } catch (error) {
    if (error instanceof SettingChanged) {
      history.push({ input, output: 'changed', calledAt, returnedAt: ++logicalTime })
      return 'changed'
    }
    if (!(error instanceof SettingInDoubt)) throw error
    history.push({ input, output: undefined, calledAt, returnedAt: Number.POSITIVE_INFINITY })
    return undefined
  }
}

async function readAndWrite(verdict: Verdict, name: string, isStopped: () => boolean): Promise<void> {
  const rate = verdict.setting<string>('rate')
  for (let round = 0; !isStopped(); round += 1) {
    const lastRead = await observe({ kind: 'get' }, async () => {
      const now = await rate.get()
      return `${now?.revision ?? 0} ${now?.value ?? ''}`
    })
    const value = `${name}-${round}`
    const expected = round % 2 === 0 ? undefined : Number(lastRead?.split(' ')[0])
    const input = { kind: 'set', value, ...(expected !== undefined && { expect: expected }) } as const
    await observe(input, async () => {
      const options = expected === undefined ? {} : { expect: expected === 0 ? ('absent' as const) : expected }
      return String(await rate.set(value, options))
    })
    await pause(20)
  }
}

/** An interval of logical time in which a client certainly held the lock. */
interface Hold {
  readonly token: number
  readonly from: number
  readonly to: number
}

async function lockRepeatedly(verdict: Verdict, holds: Hold[], isStopped: () => boolean): Promise<void> {
  while (!isStopped()) {
    await using lease = await verdict.lock('desk')
    const from = ++logicalTime
    await pause(5)
    lease.throwIfLost()
    holds.push({ token: lease.token, from, to: ++logicalTime })
  }
}

test('a setting is linearizable and a lock has one holder at a time, while leaders are killed and frozen', async () => {
  await using site = await OperatedCluster.begin(['n1', 'n2', 'n3'])
  const clients = await Promise.all([1, 2, 3, 4].map(() => connect({ owner: 'desk', ...site.place })))
  let isStopped = false
  const holds: Hold[] = []
  const working = clients.flatMap((verdict, index) => [
    readAndWrite(verdict, `c${index}`, () => isStopped),
    lockRepeatedly(verdict, holds, () => isStopped),
  ])
  /** Waits for 26 more operations and 6 more holds, so that every leader serves some, however slow the machine is. */
  const waitForProgress = async (): Promise<void> => {
    const [operationsBefore, holdsBefore] = [history.length, holds.length]
    const progress = until(() => history.length > operationsBefore + 25 && holds.length > holdsBefore + 5)
    await Promise.race([progress, ...working]) // a client that fails ends the test with its error
  }
  for (const fault of ['killed', 'frozen', 'killed', 'frozen']) {
    await Promise.all([pause(700), waitForProgress()])
    const leader = await vi.waitFor(async () => {
      const status = await site.command<GroupStatus>('status')
      expect(status.leader).not.toBeNull()
      return status.leader ?? ''
    }, 60_000)
    if (fault === 'frozen')
      // It resumes after the next leader is elected, with old requests still in its queue.
      await site.freeze(leader, 2_000)
    else {
      await site.member(leader).kill()
      await pause(700)
      await site.startReplica(leader)
    }
  }
  await waitForProgress()
  isStopped = true
  await Promise.all(working)
  await Promise.all(clients.map((verdict) => verdict.close()))
  expect(history.length).toBeGreaterThan(100)
  expect(linearize(setting, history).outcome).toBe('linearizable')
  const byToken = holds.toSorted((a, b) => a.token - b.token)
  expect(byToken.filter(({ from }, index) => from < (byToken[index - 1]?.to ?? 0))).toEqual([])
  expect(holds.length).toBeGreaterThan(20)
})
