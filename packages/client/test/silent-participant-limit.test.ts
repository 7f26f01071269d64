import type { ParticipantName, Reason } from '@verdict/protocol'
import { Simulation } from '@verdict/runtime/simulated'
import { expect, test } from 'vitest'
import { SilentParticipantLimit, silentAfterMs } from '../src/requests/silent-participant-limit.ts'

/** Calls of transactions whose own database takes eight branches, so that two may wait for a silent participant. */
function startCalls() {
  const simulation = new Simulation({ seed: 1 })
  const process = simulation.process('client')
  process.start()
  const limit = new SilentParticipantLimit(process.world.clock)
  const givenUp: string[] = []
  const reasons: Reason[] = []
  const call = (name: string, participant = 'stock') =>
    limit.enter(participant as ParticipantName, 8, (reason) => {
      givenUp.push(name)
      reasons.push(reason)
    })
  const reply = () => limit.noteReply('stock' as ParticipantName)
  return { call, reply, givenUp, reasons, after: (ms: number) => simulation.run({ untilMs: simulation.nowMs + ms }) }
}

test('a silent participant keeps a quarter of the branches, and the youngest give up', async () => {
  const { call, givenUp, reasons, after } = startCalls()
  for (const name of ['a', 'b', 'c', 'd']) call(name)
  await after(silentAfterMs - 1)
  expect(givenUp).toEqual([])
  await after(1)
  expect(givenUp).toEqual(['c', 'd'])
  expect(reasons[0]).toMatchObject({ code: 'overloaded', retryable: true, message: expect.stringContaining('stock') })
})

test('later ones give up at once, unless they call another', async () => {
  const { call, givenUp, after } = startCalls()
  call('a')
  call('b')
  await after(silentAfterMs)
  call('c')
  call('d', 'payments')
  expect(givenUp).toEqual(['c'])
})

test('there is no limit while it replies', async () => {
  const { call, reply, givenUp, after } = startCalls()
  for (const name of ['a', 'b', 'c']) call(name)
  for (let replies = 0; replies < 3; replies += 1) {
    await after(silentAfterMs - 1)
    reply()
  }
  expect(givenUp).toEqual([])
  await after(silentAfterMs)
  expect(givenUp).toEqual(['c'])
})

test('a call that ended without a reply is no reply', async () => {
  const { call, givenUp, after } = startCalls()
  const ends = ['a', 'b', 'c', 'd'].map((name) => call(name))
  await after(silentAfterMs - 1)
  ends[0]?.()
  await after(1)
  expect(givenUp).toEqual(['d'])
})
