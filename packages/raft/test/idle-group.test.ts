import { expect, test } from 'vitest'
import { Scene } from './scene.ts'

test.each([3, 5])(
  'an idle group of %i is quiescent: it writes nothing, and followers hardly send anything',
  async (size) => {
    const scene = new Scene(size)
    const { id, replica } = await scene.leader()
    const pass = (ms: number): Promise<void> => scene.simulation.run({ untilMs: scene.simulation.nowMs + ms })
    await scene.outcomes([replica.propose(Buffer.from('a'))])
    await pass(12_000)
    const before = scene.events.length
    let sentCount = 0
    scene.simulation.network.observe(({ subject }) => {
      if (!subject.split('.').includes(id)) sentCount++
    })
    await pass(10_000)
    expect(scene.events.slice(before)).toEqual([])
    expect(sentCount).toBe(2 * (size - 1) * (size - 2))
  },
)
