import { expect, test } from 'vitest'
import { command, Scene } from './scene.ts'

const seeds = Array.from({ length: 20 }, (_, index) => index + 1)

/**
 * Runs five replicas under load. The leader dies, and the others reach each other by way of one alone, which lacks the
 * last entries. Returns how many it lacked before it led.
 */
async function replaceLeader(seed: number): Promise<number> {
  const scene = new Scene(5, {}, undefined, seed)
  const { simulation, members, replicas } = scene
  const { network } = simulation
  const { id: first, replica } = await scene.leader()
  const [hub = '', ...others] = members.filter((member) => member !== first)
  await scene.outcomes([replica.propose(command('before'))])
  network.cutOneWay(first, hub)
  const written = Array.from({ length: 50 }, (_, index) => replica.propose(command(`load ${index}`)))
  expect(await scene.outcomes(written)).toEqual(written.map((_, index) => `load ${index}`))
  simulation.processes.get(first)?.crash()
  for (const one of others) for (const other of others) if (one !== other) network.cutOneWay(one, other)
  const lastIndexOf = (id: string): number => replicas.get(id)?.status().lastIndex ?? 0
  const lacked = Math.min(...others.map(lastIndexOf)) - lastIndexOf(hub)
  const { id, replica: next } = await scene.leader(first)
  expect(id).toBe(hub)
  expect(await scene.outcomes([next.propose(command('after'))])).toEqual(['after'])
  expect(Buffer.from(next.space.get('command/load 49') ?? []).toString()).toBe('load 49')
  return lacked
}

test.each(seeds)('the only replica that reaches a majority leads, though it lacked entries: seed %i', async (seed) => {
  expect(await replaceLeader(seed)).toBe(50)
})
