import { expect, test } from 'vitest'
import type { ServiceOptions } from './service.ts'
import { Stage } from './stage.ts'

const minuteMs = 60_000

/** Each minute of virtual time, as `tick` counts it: the simulation begins at midnight. */
const minutes = (from: number, to: number): readonly string[] =>
  Array.from({ length: to - from + 1 }, (_, n) => `00:${String(from + n).padStart(2, '0')}`)

const set = (options: ServiceOptions): Promise<Stage> => Stage.set({ services: { alpha: options } })

/** Lets things happen until so many minutes have passed since midnight, and some seconds. */
async function passTo(stage: Stage, minute: number): Promise<void> {
  await stage.pass(minute * minuteMs + 10_000 - stage.simulation.nowMs)
}

/** How often each minute was done. */
function counted(stage: Stage, times: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(times.map((time) => [time, stage.alpha.database.value(`tick ${time}`)]))
}

const once = (times: readonly string[]): Record<string, unknown> => Object.fromEntries(times.map((time) => [time, 1]))

// The process dies before it has moved the schedule, between the statement that does so and the one that keeps the
// call, or after both.
test.each([0, 2, 4, 6, 8, 10, 12])(
  'R33: four instances call once for each time, with one clock an hour ahead, and one process killed in between, after %i ms',
  async (afterMs) => {
    const stage = await set({ instances: 4, tick: () => '* * * * *' })
    const { alpha } = stage
    alpha.instance(1).setWallOffset(60 * minuteMs)
    alpha.database.setFaults({ latencyMs: [1, 3] })
    await passTo(stage, 2)
    const moving = () => alpha.database.locks().find(({ key }) => key.startsWith('schedule '))?.instance
    await stage.until(() => moving() !== undefined)
    const victim = alpha.instances.findIndex(({ name }) => name === moving()) + 1
    await stage.pass(afterMs)
    alpha.restart(victim)
    await passTo(stage, 4)
    expect(counted(stage, minutes(1, 4))).toEqual(once(minutes(1, 4)))
    expect(alpha.executed.filter((what) => /tick (?!00)/.test(what))).toEqual([])
    await stage.rest()
  },
)

test('R33: each of two releases side by side has its own times', async () => {
  const stage = await set({ instances: 4, tick: (instance) => (instance % 2 === 0 ? '*/2 * * * *' : '1-59/2 * * * *') })
  await passTo(stage, 6)
  expect(counted(stage, minutes(1, 6))).toEqual(once(minutes(1, 6)))
  await stage.rest()
})

test('R33: no time is from before a schedule that was brought by an instance whose clock is an hour behind', async () => {
  let cron: string | undefined
  const stage = await set({ instances: 2, tick: () => cron })
  const { alpha } = stage
  cron = '30 * * * *'
  alpha.instance(1).setWallOffset(-60 * minuteMs)
  alpha.restart(1)
  await passTo(stage, 2)
  alpha.restart(2)
  await passTo(stage, 31)
  expect(counted(stage, ['23:30', '00:30'])).toEqual({ '23:30': undefined, '00:30': 1 })
  await stage.rest()
})

test('R33: of the times at which no instance ran the newest is made up for', async () => {
  const stage = await set({ instances: 2, tick: () => '*/2 * * * *' })
  await passTo(stage, 2)
  for (const number of [1, 2]) stage.alpha.crash(number)
  await passTo(stage, 7)
  expect(counted(stage, ['00:02', '00:04', '00:06'])).toEqual({ '00:02': 1, '00:04': undefined, '00:06': undefined })
  await stage.rest()
  await passTo(stage, 8)
  expect(counted(stage, ['00:04', '00:06', '00:08'])).toEqual({ '00:04': undefined, '00:06': 1, '00:08': 1 })
})

const dayMs = 24 * 60 * minuteMs

/** Sets the clock that the database and all instances share, as on a single machine. */
function setClock({ alpha, simulation }: Stage, offsetMs: number): void {
  for (const instance of alpha.instances) instance.setWallOffset(offsetMs)
  simulation.processes.get('database-alpha')?.setWallOffset(offsetMs)
}

test('R33: a schedule continues after the clock was ahead, also after a restart, and runs no time twice', async () => {
  const stage = await set({ instances: 2, tick: () => '* * * * *' })
  await passTo(stage, 1)
  setClock(stage, 4 * minuteMs)
  await passTo(stage, 3)
  setClock(stage, 0)
  await passTo(stage, 4)
  for (const number of [1, 2]) stage.alpha.restart(number)
  await passTo(stage, 5)
  // 00:06 and 00:07 have run early.
  expect(counted(stage, minutes(4, 7))).toEqual(once(minutes(4, 7)))
  await passTo(stage, 8)
  expect(counted(stage, minutes(4, 8))).toEqual(once(minutes(4, 8)))
})

test('R33: no time runs twice after the clock was behind', async () => {
  const stage = await set({ instances: 2, tick: () => '* * * * *' })
  await passTo(stage, 3)
  setClock(stage, -3 * minuteMs)
  await passTo(stage, 5)
  setClock(stage, -dayMs)
  await passTo(stage, 6)
  setClock(stage, 0)
  await passTo(stage, 7)
  const times = ['00:01', '00:02', '00:03', '00:07']
  expect(counted(stage, minutes(0, 7))).toEqual(once(times))
})
