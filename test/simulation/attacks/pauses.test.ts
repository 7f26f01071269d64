import { ResourceRefusal, type Serving, type StoreIdentity } from '@verdict/participant'
import { reasonCodes } from '@verdict/protocol'
import { expect, test } from 'vitest'
import type { Run } from './client.ts'
import type { ServiceContract, ServiceOptions } from './service.ts'
import { Stage } from './stage.ts'

const store: StoreIdentity = { place: 'blue', lineage: 'blue', text: 'the database at db:5432' }

/** Starts two instances of beta. A script sets the state of each one's database, in the order of their starts. */
async function setUp(options: ServiceOptions = {}) {
  const databases: ('working' | 'lost' | 'read-only')[] = []
  const adapt: ServiceOptions['adapt'] = (resource) => {
    const [start, open, index] = [resource.start.bind(resource), resource.open.bind(resource), databases.length]
    databases.push('working')
    resource.start = async (context) => ({ ...(await start(context)), store })
    resource.identify = async () => {
      if (databases[index] === 'lost') throw new Error('connection refused')
      return store
    }
    resource.open = async (opening) => {
      const state = databases[index]
      if (state === 'working' || (state === 'read-only' && opening.readOnly)) return await open(opening)
      throw new ResourceRefusal({ code: reasonCodes.resourceRefused, message: `It is ${state}.`, retryable: true })
    }
  }
  const stage = await Stage.set({ services: { alpha: {}, beta: { instances: 2, ...options, adapt } } })
  await stage.pass(1_000)
  const [first, second] = ['beta-1', 'beta-2'].map((name) => stage.beta.serving.get(name)) as [Serving, Serving]
  return { stage, databases, first, second }
}

/** Returns `committed` or the message of the error. */
async function resultOf(stage: Stage, run: Run<unknown>, withinMs = 1_500): Promise<string> {
  await stage.until(() => run.done, withinMs)
  return run.result === 'committed' ? run.result : String(run.error)
}

/**
 * Runs each kind of transaction several times. Returns their different results, and the instances of beta that have
 * executed anything meanwhile.
 */
async function load(stage: Stage, withinMs?: number): Promise<{ results: string[]; instances: string[] }> {
  const { client, beta } = stage
  const before = beta.executed.length
  const results = new Set<string>()
  for (let round = 0; round < 5; round += 1) {
    results.add(await resultOf(stage, client.transfer('alpha', 'beta', { amount: 1 }), withinMs))
    results.add(await resultOf(stage, client.submit('alpha', 'beta', { amount: 1 }), withinMs))
    results.add(await resultOf(stage, client.addInOneShot('beta', 1), withinMs))
  }
  const instances = new Set(beta.executed.slice(before).map((line) => line.split(' ')[0] ?? ''))
  return { results: [...results], instances: [...instances].toSorted() }
}

const both = { results: ['committed'], instances: ['beta-1', 'beta-2'] }

test('a paused instance takes no call, one-shot, deferred call or schedule until it resumes', async () => {
  const { stage, first } = await setUp({ tick: () => '* * * * *' })
  first.pause()
  expect(await load(stage)).toEqual({ results: ['committed'], instances: ['beta-2'] })
  const give = stage.client.begin((verdict) =>
    verdict.transaction((tx) =>
      tx.on<ServiceContract>('beta').give({ key: 'b', amount: 1, to: Array.from({ length: 8 }, () => 'beta') }),
    ),
  )
  expect(await resultOf(stage, give)).toBe('committed')
  await stage.pass(61_000)
  expect(stage.beta.balance('b')).toBe(100)
  expect(stage.beta.executed).toContainEqual(expect.stringContaining('tick'))
  expect(stage.beta.executed.filter((line) => line.startsWith('beta-1'))).toEqual([])
  first.resume()
  expect(await load(stage)).toEqual(both)
})

test('paused instances finish their branches, and refuse new calls with the reason', async () => {
  const { stage, first, second } = await setUp()
  const open = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await tx.on<ServiceContract>('beta').addSlowly({ key: 'b', amount: 1, ms: 200 })
      await tx.on<ServiceContract>('beta').add({ key: 'b', amount: 1 })
      await tx.on<ServiceContract>('alpha').add({ key: 'b', amount: -2 })
    }),
  )
  await stage.until(() => stage.beta.executed.length > 0)
  first.pause()
  second.pause()
  expect(await resultOf(stage, open, 3_000)).toBe('committed')
  await stage.rest()
  expect(stage.balances('b')).toEqual({ alpha: 98, beta: 102 })
  const { results, instances } = await load(stage, 3_000)
  expect(results.filter((result) => !result.includes('was paused by its application'))).toEqual([])
  expect(instances).toEqual([])
})

test('an instance that has lost its database gives way, and returns with it', async () => {
  const { stage, databases } = await setUp()
  databases[0] = 'lost'
  await stage.pass(5_500) // the next check of its address
  expect(await load(stage)).toEqual({ results: ['committed'], instances: [expect.any(String)] })
  databases[0] = 'working'
  await stage.pass(1_500)
  expect(await load(stage)).toEqual(both)
})

test('an instance gives way after the first branch that it cannot open', async () => {
  const { stage, databases } = await setUp()
  databases[0] = 'lost'
  const results: string[] = []
  for (let round = 0; round < 12; round += 1) results.push(await resultOf(stage, stage.client.add('beta', 1)))
  expect(results.filter((result) => result !== 'committed')).toEqual([expect.stringContaining('It is lost.')])
})

test('if all instances have lost the database, callers get that cause at once', async () => {
  const { stage, databases } = await setUp()
  databases.fill('lost')
  const { results } = await load(stage, 500)
  expect(results.filter((result) => !result.includes('It is lost.'))).toEqual([])
  databases.fill('working')
  expect((await load(stage)).results).toEqual(['committed'])
})

test('instances on a read-only database serve readers without delay while writers fail', async () => {
  const { stage, databases } = await setUp()
  databases.fill('read-only')
  for (let round = 0; round < 30; round += 1) {
    expect(await resultOf(stage, stage.client.add('beta', 1), 500)).toContain('It is read-only.')
    const read = stage.client.begin((verdict) =>
      verdict.submit([verdict.call<ServiceContract>('beta').glance({ key: 'a' })]),
    )
    expect(await resultOf(stage, read, 500)).toBe('committed')
    await stage.pass(100)
  }
})
