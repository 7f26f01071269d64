import { localInstances } from '@verdict/context'
import { type GroupId, kindOf } from '@verdict/protocol'
import type { World } from '@verdict/runtime'
import { idle } from './idle.ts'

/** Implements `runSchedule` of `InProcess`. */
export async function runSchedule(
  world: World,
  group: GroupId,
  service: string,
  operation: string,
  dueAt: Date,
): Promise<void> {
  if (!(dueAt instanceof Date) || Number.isNaN(dueAt.getTime()))
    throw new TypeError(`dueAt is ${kindOf(dueAt)}: expected a valid Date.`)
  const instance = [...localInstances].findLast(
    ({ bus, participant }) => bus === world.bus && participant.name === service,
  )
  if (instance === undefined)
    throw new TypeError(`No service ${service} with a database is running in this test. Start it before runSchedule.`)
  await instance.calls.addScheduled(group, operation, dueAt)
  await idle(world)
}
