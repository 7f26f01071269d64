import { connect } from '@verdict/client'
import { defineParticipant, type Observer, type ParticipantEvent, refuse } from '@verdict/participant'
import {
  type CallEnd,
  encodePayload,
  namespace,
  type OperationContract,
  ownerName,
  type ParticipantContract,
  participantName,
  permissionsOf,
  type Role,
  receiveOperation,
} from '@verdict/protocol'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { expect, test, vi } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { Relay } from '../../participant/src/outbox/relay.ts'
import { memoryResource } from '../src/index.ts'
import { startMemoryReplica } from './memory-replica.ts'
import { endCall, requestCalls } from './operator.ts'

/** The configuration of a server where the user `orders` has these roles, and `admin` may do all. */
function allowing(...roles: readonly Role[]): string {
  const all = roles.map((role) => permissionsOf(role, namespace()))
  const publish = JSON.stringify(all.flatMap((one) => one.publish))
  const subscribe = JSON.stringify(all.flatMap((one) => one.subscribe))
  return `authorization { users: [
    { user: admin, password: secret }
    { user: orders, password: secret, permissions: { publish: ${publish}, subscribe: ${subscribe} } }
  ] }`
}

const participant: Role = { kind: 'participant', participant: participantName('orders') }

interface Mailer {
  readonly name: 'mailer'
  readonly operations: { readonly send: OperationContract<string, void> }
}

/**
 * The relay waits one second for NATS to check its permission, and then stores the call anyway. This extends that wait
 * by a minute.
 */
function extendPermissionCheck(): Disposable {
  const refusal = Reflect.get(Relay.prototype, 'refusal')
  const after = systemClock.after.bind(systemClock)
  return vi.spyOn(Relay.prototype, 'refusal').mockImplementation(function (this: Relay, group) {
    using _timers = vi.spyOn(systemClock, 'after').mockImplementation((ms, callback) => after(ms + 60_000, callback))
    return refusal.call(this, group)
  })
}

test('a service that may not begin transactions reports that when it would store a call for another service', async () => {
  using _check = extendPermissionCheck()
  await using nats = await startConfiguredNats(allowing(participant))
  const servers = (user: string) => `nats://${user}:secret@127.0.0.1:${nats.port}`
  await using bus = await connectNats({ servers: servers('admin'), name: 'replica' })
  const world = { clock: systemClock, random: systemRandom, bus }
  const coordinator = await startMemoryReplica(world)
  const orders = defineParticipant({
    name: 'orders',
    resource: memoryResource({}),
    operations: {
      async place(id: string, { table, after }) {
        await table.put(id, 'placed')
        after<Mailer>('mailer').send(id)
      },
      charge(): void {
        throw refuse('declined')
      },
    },
  })
  const failures: string[] = []
  const decisions: ParticipantEvent[] = []
  const onEvent: Observer = (event) => {
    if (event.kind === 'failed') failures.push(event.what)
    if (event.kind === 'call-ended') decisions.push(event)
  }
  const serving = await orders.serve({ servers: servers('orders'), onEvent })
  const client = await connect<{ orders: typeof orders }>({ owner: 'shop', servers: servers('admin') })
  const place = () => client.transaction((tx) => tx.on('orders').place('1'))
  const reason = {
    code: 'may-not-pass-on',
    participant: 'orders',
    message: expect.stringContaining('--clients orders'),
  }
  await expect(place()).rejects.toMatchObject({ reason })
  await expect(place()).rejects.toMatchObject({ reason })
  expect(serving.isReady).toBe(true)

  // Another service forwards a call whose compensation runs at a third service. It is committed, so it is too late to
  // refuse it.
  const undo = encodePayload({ calls: [client.call<Mailer>('mailer').send('2')] }, 'an undo')
  const call = { key: `${client.newId()}.1`, operation: 'charge', input: encodePayload('2', 'an input'), undo }
  const request = (operation: string, input: unknown) =>
    client.transaction((tx) => tx.on<ParticipantContract>('orders')[operation]?.(input))
  await request(receiveOperation, [call])
  const show = () => requestCalls({ world, client }, 'orders', { show: `${call.key}.shop` })
  await vi.waitFor(
    async () =>
      expect((await show()).shown).toMatchObject({
        undo: ['mailer.send'],
        reason: expect.stringContaining('--clients orders'),
      }),
    { interval: 100 },
  )
  expect(failures).toContain('undoing a deferred call')

  const decide = (how: CallEnd['how']) => endCall(world, 'orders', `${call.key}.shop`, { how, ...by })
  const by = { by: 'alice', because: 'it was never charged' }
  await vi.waitFor(async () => expect(await decide('stopped')).toMatchObject({ ended: true }))
  expect(await decide('undone')).toMatchObject({ refused: reason })
  expect(decisions).toMatchObject([{ key: `${call.key}.shop`, how: 'stopped', owner: 'ops', ...by }])

  await nats.reconfigure(allowing(participant, { kind: 'client', owner: ownerName('orders') }))
  await expect(place()).resolves.toMatchObject({ outcome: 'committed' })
  await client.close()
  await serving.stop()
  await coordinator.stop()
})
