import type { InstanceId, OutcomeMessage } from '@verdict/protocol'
import { beforeEach, expect, test } from 'vitest'
import { InstanceRouter } from '../src/leader/instance-router.ts'
import type { Publisher } from '../src/leader/publisher.ts'
import { ManualClock } from './leader-harness.ts'
import { instance, p } from './samples.ts'

let told: { readonly to: InstanceId | 'all' | undefined; readonly message: unknown; readonly unheard: () => void }[]
let instances: InstanceRouter
let horizon: number
let context: { publisher: Publisher; clock: ManualClock; isStopped: boolean }

beforeEach(() => {
  told = []
  horizon = 0
  const send: Publisher['send'] = (_, to, message, unheard = () => {}) => void told.push({ to, message, unheard })
  context = { publisher: { send } as Publisher, clock: new ManualClock(), isStopped: false }
  instances = new InstanceRouter(context)
  for (const place of [1, 2, 3]) instances.heard(p, instance(p, place))
})

const outcome = () => ({ type: 'outcome', horizon }) as unknown as OutcomeMessage
const places = () => told.map(({ to }) => to)

test('the instance with the latest message is tried first, the silent one never, and finally any instance', () => {
  for (const nth of [0, 1, 2, 3]) instances.sendToAnother(p, instance(p, 2), nth, outcome)
  expect(places()).toEqual([instance(p, 3), instance(p, 1), undefined, instance(p, 3)])
})

test('if an instance is gone, the next one gets a new message, so the horizon never goes back', () => {
  instances.sendToAnother(p, undefined, 0, outcome)
  horizon = 1
  told[0]?.unheard()
  expect(places()).toEqual([instance(p, 3), instance(p, 2)])
  expect(told.map(({ message }) => message)).toEqual([
    { type: 'outcome', horizon: 0 },
    { type: 'outcome', horizon: 1 },
  ])
})

test('a late report of a missing receiver sends nothing and reads no store after leadership has ended', () => {
  instances.sendToAnother(p, undefined, 0, outcome)
  context.isStopped = true
  told[0]?.unheard()
  expect(told).toHaveLength(1)
})
