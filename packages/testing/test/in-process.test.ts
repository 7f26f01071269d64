import { connect } from '@verdict/client'
import { defineParticipant, operation, refuse } from '@verdict/participant'
import { type MemoryResource, memoryResource, type SimulatedSession, startInProcess } from '@verdict/testing'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { z } from 'zod'

function defineBank(name: string, resource: MemoryResource) {
  return defineParticipant({
    name,
    resource,
    operations: {
      move: operation({
        input: z.object({ account: z.string(), cents: z.number() }),
        async run({ account, cents }, { table }: SimulatedSession) {
          const balance = Number(await table.get(account))
          if (balance + cents < 0) throw refuse('insufficient-funds', `${account} has ${balance}`)
          return table.add(account, cents)
        },
      }),
    },
  })
}
type Bank = ReturnType<typeof defineBank>

test('a transfer between two participants commits in this process, and a refused transfer changes nothing', async () => {
  await using verdict = await startInProcess()
  const { world } = verdict
  const [north, south] = [memoryResource({ anna: 100 }), memoryResource({ ben: 0 })]
  await using _north = await defineBank('north', north).serve({ world })
  await using _south = await defineBank('south', south).serve({ world })
  await using client = await connect({ world, owner: 'test' })

  const transfer = (cents: number) =>
    client.transaction(async (tx) => {
      await tx.on<Bank>('south').move({ account: 'ben', cents })
      return tx.on<Bank>('north').move({ account: 'anna', cents: -cents })
    })
  expect((await transfer(60)).value).toBe(40)
  await expect(transfer(60)).rejects.toMatchObject({ reason: { code: 'insufficient-funds' } })
  expect([north.value('anna'), south.value('ben')]).toEqual([40, 60])
  expect([north.prepared(), south.prepared()]).toEqual([0, 0])
})

test('an instance and a client are ready until they are stopped', async () => {
  await using verdict = await startInProcess()
  const { world } = verdict
  const serving = await defineBank('north', memoryResource()).serve({ world })
  const client = await connect({ world, owner: 'test' })
  expect([serving.isReady, client.isReady]).toEqual([true, true])
  await client.close()
  await serving.stop()
  expect([serving.isReady, client.isReady]).toEqual([false, false])
})

describe('code that specifies neither servers nor a world', () => {
  afterEach(() => {
    vi.unstubAllEnvs()
  })

  test('uses the in-process Verdict, even if that was started without participants', async () => {
    vi.stubEnv('VERDICT_NATS_URL', undefined)
    const verdict = await startInProcess()
    const serving = await defineBank('north', memoryResource({ anna: 0 })).serve()
    const client = await connect({ owner: 'test' })
    const { value } = await client.transaction((tx) => tx.on<Bank>('north').move({ account: 'anna', cents: 1 }))
    expect(value).toBe(1)
    await client.close()
    await serving.stop()
    await verdict.stop()
    await expect(connect({ owner: 'test' })).rejects.toThrow('No NATS server is configured')
  })

  test('uses the servers in the environment', async () => {
    vi.stubEnv('VERDICT_NATS_URL', 'nats://[nowhere')
    await using _verdict = await startInProcess()
    await expect(connect({ owner: 'test' })).rejects.toMatchObject({ code: 'no-nats' })
  })
})

describe('while a test has fake timers', () => {
  afterEach(() => {
    vi.useRealTimers()
  })

  type Fake = NonNullable<Parameters<typeof vi.useFakeTimers>[0]>
  const timers: Fake['toFake'] = ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'setImmediate']
  test.each<[string, Fake]>([
    ['those that are usual', {}],
    ['all of them', { toFake: [...timers, 'clearImmediate', 'Date', 'performance', 'hrtime', 'queueMicrotask'] }],
    ['another year', { toFake: ['Date'], now: new Date('2001-01-01') }],
  ])('transactions continue, also after the test: %s', async (_, fake) => {
    await using verdict = await startInProcess()
    const { world } = verdict
    const north = memoryResource({ anna: 0 })
    await using _north = await defineBank('north', north).serve({ world })
    await using client = await connect({ world, owner: 'test' })
    const pay = () => client.transaction((tx) => tx.on<Bank>('north').move({ account: 'anna', cents: 1 }))
    vi.useFakeTimers(fake)
    expect((await pay()).outcome).toBe('committed')
    vi.useRealTimers()
    expect((await pay()).value).toBe(2)
  })
})
