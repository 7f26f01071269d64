import { expect, test } from 'vitest'
import { LoopBrake } from '../src/loop-brake.ts'

test('a loop brake lets the first refusals pass, and then lets the event loop run regularly', async () => {
  const brake = new LoopBrake()
  const paused: number[] = []
  for (let refusal = 1; refusal <= 120; refusal += 1) {
    const pause = brake.pause()
    if (pause !== undefined) paused.push(refusal)
    await pause
  }
  expect(paused).toEqual([100, 110, 120])
})
