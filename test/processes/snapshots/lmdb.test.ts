import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, type Snapshot, type Verdict } from '@verdict/client'
import { type LmdbResource, type LmdbSession, lmdb } from '@verdict/lmdb'
import { defineParticipant, type OpenBranch, operation, type Serving } from '@verdict/participant'
import { namespace, ownerName } from '@verdict/protocol'
import { systemClock, systemRandom, type World } from '@verdict/runtime'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { GroupClient } from '../../../packages/admin/src/requests/group-client.ts'
import { runProgram } from '../../../packages/cli/src/program.ts'
import { MemoryBus } from '../../../packages/testing/src/memory-bus.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'

// Snapshots and backups of two LMDB stores.

const banks = ['north', 'south'] as const
type Name = (typeof banks)[number]

/** On a busy machine many attempts exceed the barrier's time limit. */
const options = { budgetMs: 40_000 }
let stack: AsyncDisposableStack
let folder: string
let world: World
let verdict: Verdict
let resources: Partial<Record<Name, LmdbResource>>
let servings: Serving[]

function bank(name: Name, path: string = name) {
  const resource = lmdb({ path: join(folder, path), durability: 'weak' })
  resources[name] = resource
  return defineParticipant({
    name,
    resource,
    operations: {
      add: operation({
        input: z.object({ key: z.string(), cents: z.number() }),
        async run({ key, cents }, { store }: LmdbSession) {
          await store.put(key, Number((await store.getForUpdate(key)) ?? 0) + cents)
        },
      }),
      total: operation({
        input: z.object({}),
        run: async (_, { store }: LmdbSession) =>
          (await store.list()).reduce((sum, { value }) => sum + Number(value), 0),
      }),
      backup: operation({
        input: z.object({}),
        run: (_, { store }: LmdbSession) => resource.backup(store, join(folder, `${name} backup`)),
      }),
    },
  })
}

type Bank = ReturnType<typeof bank>

beforeEach(async () => {
  stack = new AsyncDisposableStack()
  folder = stack.adopt(mkdtempSync(join(tmpdir(), 'verdict-snapshot-')), (path) => rmSync(path, { recursive: true }))
  world = { clock: systemClock, random: systemRandom, bus: stack.adopt(new MemoryBus(), (bus) => bus.close()) }
  const raft = { heartbeatMs: 5, electionTimeoutMinMs: 10, electionTimeoutMaxMs: 20 }
  stack.adopt(await startMemoryReplica(world, { raft }), (coordinator) => coordinator.stop())
  resources = {}
  servings = stack.adopt(await Promise.all(banks.map((name) => bank(name).serve({ world }))), stopServing)
  verdict = stack.use(await connect({ world, owner: 'reports' }))
})
afterEach(() => stack.disposeAsync())

async function stopServing(): Promise<void> {
  await Promise.all(servings.splice(0).map((serving) => serving.stop()))
}

const totalOf = (s: Pick<Snapshot, 'on'>, name: Name): Promise<number> => s.on<Bank>(name).total({})

const transfer = (key: string) =>
  verdict.submit(
    [verdict.call<Bank>('north').add({ key, cents: -1 }), verdict.call<Bank>('south').add({ key, cents: 1 })],
    options,
  )

/** Runs `work` while transfers commit. It gets a function that returns their number so far. */
async function underLoad<T>(work: (count: () => number) => Promise<T>): Promise<T> {
  const load = { isRunning: true, count: 0 }
  const transferring = ['a', 'b', 'c'].map(async (key) => {
    for (; load.isRunning; load.count += 1) await transfer(key)
  })
  const [result] = await Promise.all([work(() => load.count).finally(() => (load.isRunning = false)), ...transferring])
  return result
}

async function nextTransfer(count: () => number): Promise<void> {
  const seen = count()
  await vi.waitUntil(() => count() > seen, { timeout: 60_000, interval: 5 })
}

test('the sum of two stores is exact while transfers commit between the reads', async () => {
  await underLoad(async (count) => {
    for (let round = 0; round < 4; round++) {
      const before = count()
      const read = async (s: Snapshot) => {
        const north = await totalOf(s, 'north')
        await nextTransfer(count)
        return { north, south: await totalOf(s, 'south') }
      }
      const { value } = await verdict.snapshot(banks, read, options)
      expect(value.north + value.south).toBe(0)
      expect(value.south).toBeGreaterThanOrEqual(before)
    }
  })
})

test('a one-phase commit between two pins is not seen without its cause', async () => {
  const [northPinned, mayPin] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const waiting = whenCommitWaits('north')
  aroundPin('north', (pin) => pin().finally(northPinned.resolve))
  aroundPin('south', (pin) => mayPin.promise.then(pin))
  const reading = verdict.snapshot(
    banks,
    async (s) => ({ cause: await totalOf(s, 'north'), effect: await totalOf(s, 'south') }),
    options,
  )
  await Promise.race([northPinned.promise, reading])
  const writing = async (): Promise<void> => {
    for (const name of banks) await verdict.submit([verdict.call<Bank>(name).add({ key: 'a', cents: 5 })], options)
  }
  const written = writing()
  await Promise.race([written, waiting])
  mayPin.resolve()
  const [{ value }] = await Promise.all([reading, written])
  expect(value.effect).toBeLessThanOrEqual(value.cause)
})

/** Passes each later branch of a participant to `change`. */
function onBranch(name: Name, change: (branch: OpenBranch<LmdbSession>, resource: LmdbResource) => void): void {
  const resource = resources[name]
  if (resource === undefined) throw new Error(`${name} is not defined`)
  const open = resource.open.bind(resource)
  resource.open = async (given) => {
    const branch = await open(given)
    change(branch, resource)
    return branch
  }
}

function aroundPin(name: Name, around: (pin: () => Promise<void>) => Promise<void>): void {
  onBranch(name, (branch) => {
    const snapshot = branch.snapshot?.bind(branch)
    if (snapshot === undefined) return
    branch.snapshot = () => {
      const steps = snapshot()
      const pin = steps.pin.bind(steps)
      steps.pin = () => around(pin)
      return steps
    }
  })
}

/** Resolves when a one-phase commit waits at the gate. A commit that passes it is `underway` at once. */
function whenCommitWaits(name: Name): Promise<void> {
  const waiting = Promise.withResolvers<void>()
  onBranch(name, (branch, resource) => {
    const commit = branch.commit.bind(branch)
    branch.commit = async (note) => {
      const committing = commit(note)
      if ((await resource.look(note.id)).state === 'nothing') waiting.resolve()
      return await committing
    }
  })
  return waiting.promise
}

test('an operation that writes is refused with advice', async () => {
  const writing = verdict.snapshot(banks, (s) => s.on<Bank>('south').add({ key: 'a', cents: 1 }), options)
  await expect(writing).rejects.toThrow('cannot be changed or locked in a snapshot')
})

test('backups that were written under load agree, and serve after `verdict store moved`', async () => {
  const { value: saved } = await underLoad(async (count) => {
    await nextTransfer(count)
    const save = async (s: Snapshot): Promise<number> => {
      for (const name of banks) {
        await s.on<Bank>(name).backup({})
        await nextTransfer(count)
      }
      return await totalOf(s, 'south')
    }
    return await verdict.snapshot(banks, save, options)
  })
  await stopServing()
  for (const name of banks) {
    await expect(bank(name, `${name} backup`).serve({ world })).rejects.toThrow('verdict store moved')
    const code = await runProgram(['store', 'moved', name, '--by', 'alice', '--because', 'restore', '--yes'], 'test', {
      terminal: { out: () => undefined, err: () => undefined, paint: (_, text) => text },
      wallMs: Date.now,
      random: systemRandom,
      withGroupClient: (_, use) => use(new GroupClient(world, namespace(), ownerName('ops'))),
    })
    expect(code).toBe(0)
    servings.push(await bank(name, `${name} backup`).serve({ world }))
  }
  await transfer('a')
  const { value } = await verdict.snapshot(banks, (s) => Promise.all(banks.map((name) => totalOf(s, name))), options)
  expect(value).toEqual([-saved - 1, saved + 1])
})
