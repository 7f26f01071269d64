import type { World } from '@verdict/runtime'
import { Simulation } from '@verdict/runtime/simulated'
import { expect, test } from 'vitest'
import { defineParticipant, type Serving } from '../src/index.ts'
import { MemoryStore } from './memory-store.ts'

/** Runs `work` in a process on virtual time. */
async function run(work: (world: World) => Promise<void>): Promise<void> {
  const simulation = new Simulation({ seed: 1 })
  const done = Promise.withResolvers<void>()
  let isOver = false
  simulation
    .process('service', (world) => {
      void work(world)
        .then(done.resolve, done.reject)
        .finally(() => {
          isOver = true
        })
    })
    .start()
  await simulation.runUntil(() => isOver, { withinMs: 60_000 })
  await done.promise
}

/** A resource that a module exports for others, and its store. */
function shared() {
  const store = new MemoryStore()
  const resource = store.resource()
  const start = resource.start.bind(resource)
  resource.start = (context) => {
    store.log.push('start')
    return start(context)
  }
  const serve = (name: string, world: World): Promise<Serving> =>
    defineParticipant({ name, resource, operations: {} }).serve({ world })
  return { store, serve }
}

test('a resource works for one participant: another one is refused until the first has stopped, and the error names that', async () => {
  const { store, serve } = shared()
  await run(async (world) => {
    const orders = await serve('orders', world)
    await expect(serve('billing', world)).rejects.toMatchObject({
      code: 'already-serving',
      message: expect.stringMatching(/^billing was given .* orders already uses.*Give billing a separate resource/),
    })
    expect(store.log).not.toContain('stop')
    await orders.stop()
    await (await serve('billing', world)).stop()
  })
})

test('instances of one participant share a started resource, until the last one stops', async () => {
  const { store, serve } = shared()
  const times = (method: string): number => store.log.filter((called) => called === method).length
  await run(async (world) => {
    const [old, next] = await Promise.all([serve('orders', world), serve('orders', world)])
    await old.stop()
    expect([times('start'), times('stop')]).toEqual([1, 0])
    await next.stop()
    expect([times('start'), times('stop')]).toEqual([1, 1])
    await (await serve('orders', world)).stop()
    expect([times('start'), times('stop')]).toEqual([2, 2])
  })
})
