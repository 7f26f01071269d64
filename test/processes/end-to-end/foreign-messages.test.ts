import { connect as connectRaw, type NatsConnection } from '@nats-io/transport-node'
import { connect } from '@verdict/client'
import { type CoordinatorEvent, groupIdOf, makeManifest } from '@verdict/coordinator'
import { defineParticipant, type ParticipantEvent } from '@verdict/participant'
import { namespace, ownerName, participantName, subjects } from '@verdict/protocol'
import type { ReplicaId } from '@verdict/raft'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { memoryResource } from '@verdict/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { z } from 'zod'
import { type NatsServer, startNats } from '../../../infra/servers/nats.ts'
import { until } from '../../../infra/servers/until.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'

// A foreign program sends text on Verdict's subjects.

const installation = `foreign-${process.pid}`
const on = subjects(namespace(installation))
const replica = 'n1' as ReplicaId
const manifest = makeManifest('main', [replica], systemRandom)
const group = groupIdOf(manifest)

let server: NatsServer
let stranger: NatsConnection
beforeAll(async () => {
  server = await startNats()
  stranger = await connectRaw({ servers: server.url })
})
afterAll(async () => {
  await stranger.close()
  await server.stop()
})

/** Starts a group of one replica, and collects its events. */
async function groupWithEvents(events: CoordinatorEvent[]): Promise<AsyncDisposable> {
  const bus = await connectNats({ servers: server.url, name: replica })
  const onEvent = (event: CoordinatorEvent): void => void events.push(event)
  const world = { clock: systemClock, random: systemRandom, bus }
  const coordinator = await startMemoryReplica(world, { manifest, namespace: installation, onEvent })
  return {
    async [Symbol.asyncDispose]() {
      await coordinator.stop()
      await bus.close()
    },
  }
}

test('the sender of an undecodable message is named by every receiver, and in the resulting abort', async () => {
  using warned = collectWarnings()
  const decided: CoordinatorEvent[] = []
  const served: ParticipantEvent[] = []
  await using _group = await groupWithEvents(decided)
  const orders = defineParticipant({
    name: 'orders',
    resource: memoryResource(),
    operations: { place: { input: z.object({}), run: () => 'placed' } },
  })
  const onEvent = (event: ParticipantEvent) => void served.push(event)
  await using _orders = await orders.serve({ servers: server.url, namespace: installation, onEvent })
  await using client = await connect({ servers: server.url, namespace: installation, owner: 'checkout' })
  // `connect` warns if the first election is slow. No other warning is expected so far.
  for (const [, options] of warned.mock.calls) expect(options).toEqual({ code: 'VERDICT_NO_LEADER' })
  warned.mockClear()

  stranger.publish(on.vote(group, participantName('billing')), 'prepared')
  stranger.publish(on.firstCall(participantName('orders'), ownerName('webshop')), 'place')
  await until(() => decided.some((event) => event.kind === 'unusableMessage' && event.sender === 'billing'))
  await until(() => served.some((event) => event.kind === 'rejected' && event.sender === 'webshop'))

  stranger.subscribe(on.firstCall(participantName('payments'), '*'), {
    callback: (_, { reply = '' }) => stranger.publish(`${reply.split('.').slice(0, 5).join('.')}.p.payments`, 'paid'),
  })
  await stranger.flush()
  const paying = client.transaction((tx) => tx.on('payments')['charge']?.({}), { budgetMs: 3_000 })
  await expect(paying).rejects.toMatchObject({
    code: 'transaction-aborted',
    retryable: false,
    reason: { code: 'unsupported-version', participant: 'payments' },
  })
  expect(warned).toHaveBeenCalledExactlyOnceWith(expect.stringMatching(/^A reply from payments cannot be used/), {
    code: 'VERDICT_UNUSABLE_ANSWER',
  })
})
