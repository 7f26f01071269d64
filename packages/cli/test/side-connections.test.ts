import { GroupClient, requestStatus } from '@verdict/admin'
import { answerSubject, decodePacket, encodePacket, namespace, ownerName, subjects } from '@verdict/protocol'
import { type Bus, noopBus } from '@verdict/runtime'
import { Simulation } from '@verdict/runtime/simulated'
import { expect, test, vi } from 'vitest'
import { SideConnections } from '../../admin/src/requests/side-connections.ts'
import { FakeGroup, group } from './fake-group.ts'

/** Requests the status of n1, and returns whether it answered, and whether the side connections were used. */
async function ask(isCutOff: boolean): Promise<{ readonly isAnswered: boolean; readonly usedSides: boolean }> {
  const simulation = new Simulation({ seed: 1 })
  const message = new FakeGroup().report('n1')
  const replica = simulation.process('n1', ({ bus }) => {
    bus.subscribe(subjects(namespace()).status(group, 'n1', '*'), ({ payload, replyTo = '' }) => {
      const subject = answerSubject(replyTo, { kind: 'replica', group, replica: 'n1' })
      bus.publish(subject, encodePacket({ request: decodePacket(payload).request, message }))
    })
  })
  replica.start()
  let isAnswered: boolean | undefined
  let usedSides = false
  const tool = simulation.process('tool', async (world) => {
    const open = (): readonly Bus[] => {
      usedSides = true
      return [world.bus]
    }
    const main = isCutOff ? { ...world, bus: noopBus } : world
    const client = new GroupClient(main, namespace(), ownerName('cli'), 2_000, { open })
    isAnswered = (await requestStatus(client, group, 'n1')) !== undefined
  })
  tool.start()
  await simulation.runUntil(() => isAnswered !== undefined, { withinMs: 5_000 })
  return { isAnswered: isAnswered === true, usedSides }
}

test('a replica that the main connection does not reach answers through the address of its server', async () => {
  expect(await ask(true)).toEqual({ isAnswered: true, usedSides: true })
})

test('no side connection is opened while the replicas answer', async () => {
  expect(await ask(false)).toEqual({ isAnswered: true, usedSides: false })
})

test('an address that has failed is tried again, and every connection is closed, also one that opens late', async () => {
  const close = vi.fn<Bus['close']>()
  const bus = { ...noopBus, close }
  const late = Promise.withResolvers<Bus>()
  const flaky = vi.fn<() => Promise<Bus>>().mockRejectedValueOnce(new Error('refused')).mockResolvedValue(bus)
  const sides = new SideConnections([flaky, () => late.promise])
  await expect.poll(() => sides.open()).toEqual([bus])
  expect(flaky).toHaveBeenCalledTimes(2)
  await sides[Symbol.asyncDispose]()
  late.resolve(bus)
  await expect.poll(() => close.mock.calls.length).toBe(2)
  expect(sides.open()).toEqual([])
})
