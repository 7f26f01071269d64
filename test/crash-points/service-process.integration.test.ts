import { defineParticipant, operation } from '@verdict/participant'
import { memoryDatabase, memoryResource, type SimulatedDatabase, type SimulatedSession } from '@verdict/testing'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { MemoryBus } from '../../packages/testing/src/memory-bus.ts'
import type { CrashMoment } from './probe.ts'
import { ScriptedPeers } from './scripted-peers.ts'
import { ServiceProcess } from './service-process.ts'

/** A bus that counts its messages. */
class CountingBus extends MemoryBus {
  sent = 0

  override publish(...message: Parameters<MemoryBus['publish']>): void {
    this.sent += 1
    super.publish(...message)
  }
}

const debit = operation({
  input: z.object({}),
  run: async (_, { table }: SimulatedSession) => {
    await table.add('anna', -30)
    await table.put('debited', 30)
  },
})

/** Starts a process that is held at a moment of one transaction, with or without another participant. */
async function heldAt(
  hold: CrashMoment,
  isLone = false,
): Promise<{ service: ServiceProcess; bus: CountingBus; database: SimulatedDatabase }> {
  const [bus, database] = [new CountingBus(), memoryDatabase({ anna: 100 })]
  const define = () => defineParticipant({ name: 'bank', resource: memoryResource(database), operations: { debit } })
  const service = await ServiceProcess.start(define, bus, { hold })
  const tx = new ScriptedPeers(bus, 'bank', { call: { operation: 'debit', input: {} } }).begin(isLone)
  tx.call(10_000)
  const first = await Promise.race([service.probe.held, tx.answer(10_000)])
  if (first !== 'held') {
    if (isLone) tx.commitOnePhase('called', false, service.instance)
    else tx.prepare('called', service.instance)
    await service.probe.held
  }
  return { service, bus, database }
}

describe('a service process that crashes', () => {
  test.each<CrashMoment>(['called', 'statement 1', 'returned', 'preparing'])(
    'at %s leaves nothing, not even a lock',
    async (hold) => {
      const { service, bus, database } = await heldAt(hold)
      expect(database.locks().length > 0).toBe(hold !== 'called')
      await service.crash()
      expect([database.locks(), database.prepared(), database.value('anna')]).toEqual([[], [], 100])
      await bus.close()
    },
  )

  test('after its branch is durable leaves the branch prepared, with its locks', async () => {
    const { service, bus, database } = await heldAt('durable')
    await service.crash()
    expect(database.prepared().length).toBe(1)
    expect(database.locks().length).toBeGreaterThan(0)
    await bus.close()
  })

  test.each([
    ['committing', 100],
    ['committed', 70],
  ] as const)('at %s of a lone transaction leaves %i, and no lock', async (hold, cents) => {
    const { service, bus, database } = await heldAt(hold, true)
    await service.crash()
    expect([database.locks(), database.prepared(), database.value('anna')]).toEqual([[], [], cents])
    await bus.close()
  })

  test('sends no more messages, although its code keeps running', async () => {
    const { service, bus, database } = await heldAt('durable')
    const before = bus.sent
    await service.crash()
    service.probe.release()
    await bus.close()
    expect([bus.sent - before, database.prepared().length]).toEqual([0, 1])
  })

  test('receives no more messages, so a message to any instance reaches the next process', async () => {
    const { service, bus, database } = await heldAt('called')
    await service.crash()
    const define = () => defineParticipant({ name: 'bank', resource: memoryResource(database), operations: { debit } })
    const next = await ServiceProcess.start(define, bus)
    for (let n = 0; n < 3; n += 1) {
      const tx = new ScriptedPeers(bus, 'bank', { call: { operation: 'debit', input: {} } }).begin()
      tx.call(10_000)
      expect(await tx.answer(10_000)).toMatchObject({ instance: next.instance, result: { kind: 'value' } })
      tx.release()
    }
    await next.stop()
    await bus.close()
  })
})
