import type { InstanceId, OutcomeMessage } from '@verdict/protocol'
import { beforeEach, expect, test } from 'vitest'
import { InstanceRouter } from '../src/leader/instance-router.ts'
import type { Publisher } from '../src/leader/publisher.ts'
import { ManualClock } from './leader-harness.ts'
import { instance, p } from './samples.ts'

let sent: {
  readonly to: InstanceId | 'all' | undefined
  readonly message: unknown
  readonly onNoResponders: () => void
}[]
let instances: InstanceRouter
let horizon: number
let context: { publisher: Publisher; clock: ManualClock; isStopped: boolean }

beforeEach(() => {
  sent = []
  horizon = 0
  const send: Publisher['send'] = (_, to, message, onNoResponders = () => {}) =>
    void sent.push({ to, message, onNoResponders })
  context = { publisher: { send } as Publisher, clock: new ManualClock(), isStopped: false }
  instances = new InstanceRouter(context)
  for (const number of [1, 2, 3]) instances.noteContact(p, instance(p, number))
})

const outcome = () => ({ type: 'outcome', horizon }) as unknown as OutcomeMessage
const receivers = () => sent.map(({ to }) => to)

test('the instance with the latest message is tried first, the silent one never, and finally any instance', () => {
  for (const nth of [0, 1, 2, 3]) instances.sendToAnother(p, instance(p, 2), nth, outcome)
  expect(receivers()).toEqual([instance(p, 3), instance(p, 1), undefined, instance(p, 3)])
})

test('if an instance is gone, the next one gets a new message, so the horizon never goes back', () => {
  instances.sendToAnother(p, undefined, 0, outcome)
  horizon = 1
  sent[0]?.onNoResponders()
  expect(receivers()).toEqual([instance(p, 3), instance(p, 2)])
  expect(sent.map(({ message }) => message)).toEqual([
    { type: 'outcome', horizon: 0 },
    { type: 'outcome', horizon: 1 },
  ])
})

test('a late report of a missing receiver sends nothing and reads no store after leadership has ended', () => {
  instances.sendToAnother(p, undefined, 0, outcome)
  context.isStopped = true
  sent[0]?.onNoResponders()
  expect(sent).toHaveLength(1)
})
