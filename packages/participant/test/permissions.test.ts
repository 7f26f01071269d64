import { connectNats } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { defineParticipant, type ParticipantEvent } from '../src/index.ts'
import { MemoryStore } from './memory-store.ts'
import { me } from './names.ts'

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
