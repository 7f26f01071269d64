import { expect, test } from 'vitest'
import { Scene } from './scene.ts'

/**
 * Crashes the leader of five Paxos replicas after all followers have received 100 commands that they do not know to be
 * committed. Each follower then has one link for both directions. Returns the time until the next leader is ready.
 */
async function takeoverMs(bytesPerMs: number, seed: number): Promise<number> {
  const scene = new Scene(5, {}, undefined, seed, 'paxos')
  const { simulation } = scene
  const { id, replica } = await scene.leader()
  const freeAt = new Map<string | undefined, number>()
  simulation.network.intercept(({ from, subject, payload }) => {
    const to = subject.split('.')[2]
    if (to === id || from === id) return 'pass'
    let atMs = simulation.nowMs
    for (const link of [from, to]) {
      atMs = Math.max(freeAt.get(link) ?? 0, atMs) + payload.length / bytesPerMs
      freeAt.set(link, atMs)
    }
    return { delayMs: atMs - simulation.nowMs }
  })
  for (let count = 0; count < 100; count++) replica.propose(Buffer.from(`${count}`.padEnd(200, 'x'))).catch(() => {})
  await simulation.run({ untilMs: simulation.nowMs + 0.1 })
  simulation.processes.get(id)?.crash()
  const began = simulation.nowMs
  await scene.until(() => scene.events.some(({ kind, on }) => kind === 'becameLeader' && on !== id), 40_000)
  return simulation.nowMs - began
}

test('a new Paxos leader does not step down while the pages of the remaining acceptors fill its link', async () => {
  expect(await takeoverMs(10, 1)).toBeLessThan(20_000)
})
