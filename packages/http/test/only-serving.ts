// Prints the reply of an operation that sends a writing request, in a process that never calls `connect`.
// `requests.integration.test.ts` runs it.
import { defineParticipant } from '@verdict/participant'
import { type Call, decodePacket, encodePacket, type InboxToken, makeToken } from '@verdict/protocol'
import { memoryResource, startInProcess } from '@verdict/testing'
import { id, me, nonceOf, owner, payloadOf } from '../../participant/test/names.ts'
import { of } from '../../participant/test/test-environment.ts'
import { send } from './network.ts'

const { world } = await startInProcess()
const operations = { reserve: (url: string) => send(url).catch(() => undefined) }
await defineParticipant({ name: me, resource: memoryResource({}), operations }).serve({ onEvent: () => undefined })

const token = makeToken<InboxToken>(new Uint8Array(12))
world.bus.subscribe(of.answers(owner, token), ({ payload }) => {
  const reply = decodePacket(payload).message
  if (reply.type === 'result') process.stdout.write(JSON.stringify(reply), () => process.exit())
})
const args = payloadOf(String(process.env['TARGET']))
const message: Call = { type: 'call', id, nonce: nonceOf(1), n: 1, operation: 'reserve', args, leftMs: 5_000 }
world.bus.publish(of.firstCall(me, owner), encodePacket({ request: 1, message }), { replyTo: of.inbox(owner, token) })
