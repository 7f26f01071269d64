import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@verdict/client'
import type { Coordinator } from '@verdict/coordinator'
import { type LmdbSession, lmdb } from '@verdict/lmdb'
import { defineParticipant, type Serving } from '@verdict/participant'
import { namespace, ownerName } from '@verdict/protocol'
import { systemClock, systemRandom, type World } from '@verdict/runtime'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import { GroupClient } from '../../../packages/admin/src/requests/group-client.ts'
import { runProgram } from '../../../packages/cli/src/program.ts'
import { MemoryBus } from '../../../packages/testing/src/memory-bus.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'
import { deaf } from '../../../packages/testing/test/one-way-bus.ts'
import { documentedCommands } from './documented-commands.ts'

let folder: string
let world: World
let coordinator: Coordinator

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'verdict-moved-'))
  world = { clock: systemClock, random: systemRandom, bus: new MemoryBus() }
  const raft = { heartbeatMs: 5, electionTimeoutMinMs: 10, electionTimeoutMaxMs: 20 }
  coordinator = await startMemoryReplica(world, { raft })
})
afterEach(async () => {
  await coordinator.stop()
  await world.bus.close()
  rmSync(folder, { recursive: true, force: true })
})

function definePayments(store: string) {
  const pay = {
    input: z.number(),
    run: async (cents: number, { store }: LmdbSession) => {
      const paid = Number((await store.getForUpdate('paid')) ?? 0) + cents
      await store.put('paid', paid)
      return paid
    },
  }
  return defineParticipant({
    name: 'payments',
    resource: lmdb({ path: join(folder, store), durability: 'weak' }),
    operations: { pay },
  })
}

/** Serves payments on a store for one payment. Returns the reason if it does not start. */
async function payOn(store: string): Promise<string> {
  let serving: Serving
  try {
    serving = await definePayments(store).serve({ world })
  } catch (error) {
    return String(error)
  }
  const client = await connect({ world, owner: 'checkout' })
  await client.transaction((tx) => tx.on<ReturnType<typeof definePayments>>('payments').pay(10))
  await client.close()
  await serving.stop()
  return 'paid'
}

async function verdict(...args: string[]): Promise<{ readonly code: number; readonly out: string }> {
  let out = ''
  const print = (text: string): void => {
    out += text
  }
  const code = await runProgram(args, 'test', {
    terminal: { out: print, err: print, paint: (_, text) => text },
    wallMs: Date.now,
    random: systemRandom,
    withGroupClient: (_, use) => use(new GroupClient(world, namespace(), ownerName('ops'))),
  })
  return { code, out }
}

test('R9: a service that restarts on another store is refused until an operator records the move', async () => {
  expect([await payOn('right'), await payOn('right')]).toEqual(['paid', 'paid'])
  const refusal = await payOn('wrong')
  expect(refusal).toMatch(/according to the group main: it used .*\/right on .*, and now .*\/wrong on /)
  const [, ...moved] = documentedCommands('store moved')[0] ?? []
  expect(refusal).toContain(
    'run this command and start the service again: verdict store moved payments --group main --by NAME --because TEXT --yes',
  )

  expect(await verdict(...moved.slice(0, -1))).toMatchObject({
    code: 5,
    out: expect.stringMatching(/\/right on .*\n.*\n.*add --yes/),
  })
  expect(await payOn('wrong')).toBe(refusal)
  expect(await verdict(...moved)).toMatchObject({ code: 0, out: expect.stringContaining('alice (as ops)') })
  expect([await payOn('wrong'), await payOn('wrong')]).toEqual(['paid', 'paid'])
  const left = await payOn('right')
  expect(left).toMatch(/\/right on .*, which was declared as left/)

  const [, ...back] = documentedCommands('store back')[0] ?? []
  const [, id = ''] = /--to (\w+)/.exec(left) ?? []
  expect(await verdict(...back)).toMatchObject({
    code: 5,
    out: expect.stringMatching(`will be missing.*--to ${id} --yes`),
  })
  expect(await verdict(...back, '--to', 'nothing')).toMatchObject({ code: 3, out: expect.stringContaining(id) })
  for (const _ of ['once', 'again']) expect(await verdict(...back, '--to', id)).toMatchObject({ code: 0 })
  expect([await payOn('wrong'), await payOn('right')]).toEqual([expect.stringContaining('declared as left'), 'paid'])
})

test('R9: a one-shot whose only answer was lost is paid once, though its service comes back on another store', async () => {
  const serving = await definePayments('right').serve({ world })
  let isDeaf = true
  const { promise: answerLost, resolve: lost } = Promise.withResolvers<void>()
  const bus = deaf(world.bus, lost, () => isDeaf)
  const client = await connect({ world: { ...world, bus }, owner: 'checkout' })
  const paying = client.submit([client.call<ReturnType<typeof definePayments>>('payments').pay(10)])
  await answerLost
  await serving.stop()
  isDeaf = false
  await expect(definePayments('wrong').serve({ world })).rejects.toMatchObject({ code: 'other-store' })
  await using _ = await definePayments('right').serve({ world })
  expect((await paying).values).toEqual([10])
  await client.close()
})
