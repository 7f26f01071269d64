import { decodePacket, type Epoch, encodePacket, namespace, subjects } from '@verdict/protocol'
import { connectNats, systemProcess } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { defineParticipant, type ParticipantEvent } from '../src/index.ts'
import { MemoryStore } from './memory-store.ts'
import { group, id, me, nonceOf, owner, payloadOf } from './names.ts'
import { inbox } from './test-environment.ts'

/** The server's configuration of a user that may subscribe to these subjects, and publish to any. */
function allowing(...subjects: readonly string[]): string {
  const allowed = JSON.stringify(subjects)
  return `authorization { users: [{ user: shop, password: secret, permissions: { publish: ">", subscribe: { allow: ${allowed} } } }] }`
}

const all = 'verdict.>'

test('an instance without the permission for one of its subjects does not start, and does once it has it', async () => {
  await using nats = await startConfiguredNats(allowing(`verdict.v1.store.>`, 'verdict.v1.ctl.>'))
  const store = new MemoryStore()
  const payments = defineParticipant({ name: me, resource: store.resource(), operations: {} })
  const servers = `nats://shop:secret@127.0.0.1:${nats.port}`
  const events: ParticipantEvent[] = []
  const refused = payments.serve({ servers, onEvent: (event) => events.push(event) })
  await expect(refused).rejects.toThrow(
    /NATS does not let the user shop subscribe to verdict\.v1\.call\.\S+, which a participant needs to do\./,
  )
  expect(events).toContainEqual(expect.objectContaining({ kind: 'failed', what: 'the connection to NATS' }))
  expect(store.log.at(-1)).toBe('stop')

  await nats.reconfigure(allowing(all))
  await using _serving = await payments.serve({ servers, settings: { drainMs: 10 } })
  await using client = await connectNats({ servers, name: 'client' })
  await client.flush()
})

test('a report names the process, and a permission to subscribe or publish for as long as it is withdrawn', async () => {
  const of = subjects(namespace())
  const denying = (act: string, subject: string): string =>
    `authorization { users: [{ user: shop, password: secret, permissions: { ${act}: { deny: ["${subject}"] } } }, { user: leader, password: secret }] }`
  const granted = denying('publish', 'nothing')
  await using nats = await startConfiguredNats(granted)
  const as = (user: string): string => `nats://${user}:secret@127.0.0.1:${nats.port}`
  const payments = defineParticipant({ name: me, resource: new MemoryStore().resource(), operations: {} })
  await using _serving = await payments.serve({ servers: as('shop'), onEvent: () => {} })
  await using leader = await connectNats({ servers: as('leader'), name: 'leader' })
  let onReport: (message: object) => void = () => {}
  leader.subscribe(of.vote(group, '*'), ({ payload }) => onReport(decodePacket(payload).message))
  const report = (): Promise<object> => {
    const message = { type: 'announce', term: 1, epoch: 1 as Epoch, horizon: 0 as Epoch, report: true } as const
    leader.publish(of.news(group), encodePacket({ request: 0, message }))
    return new Promise((resolve) => {
      onReport = resolve
    })
  }
  const eventually = () => expect.poll(report, { interval: 200 })
  await eventually().toHaveProperty('process', systemProcess)
  expect(await report()).not.toHaveProperty('lacking')

  await nats.reconfigure(denying('subscribe', 'verdict.v1.call.>'))
  await eventually().toHaveProperty('lacking', expect.stringContaining('subscribe to verdict.v1.call.'))
  await nats.reconfigure(granted)
  await eventually().not.toHaveProperty('lacking')

  // NATS reports a missing permission to publish only when the subject is used.
  await nats.reconfigure(denying('publish', `${inbox.split('.', 3).join('.')}.>`))
  const call = {
    type: 'call',
    id,
    nonce: nonceOf(1),
    n: 1,
    operation: 'x',
    args: payloadOf({}),
    leftMs: 1_000,
  } as const
  leader.publish(of.firstCall(me, owner), encodePacket({ request: 1, message: call }), { replyTo: inbox })
  await eventually().toHaveProperty('lacking', expect.stringContaining('publish on'))
  await nats.reconfigure(granted)
  await eventually().not.toHaveProperty('lacking')
})
