import { encodePacket, type Message, namespace, ownerName } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { arrivedCall } from '../src/core/branch.ts'
import { readClient, readGroup } from '../src/core/inbound.ts'
import { group, id, instanceOf, me, nonceOf, other, owner, payloadOf, tokenOf } from './names.ts'
import { inbox, of } from './test-environment.ts'

const instance = instanceOf(1)
const to = { namespace: namespace(), participant: me, instance }
const result = { kind: 'value', value: payloadOf(1) } as const
const delegated: Message = { type: 'relayed', id, token: tokenOf(1), n: 1, k: 1, result }
const rejected = (why: string) => ({ kind: 'rejected', code: 'malformed-message', why: expect.stringContaining(why) })
const arrived = (subject: string, message: Message) => ({
  subject,
  payload: encodePacket({ request: 0, message }),
  replyTo: undefined,
})

describe('the result of a delegation (R15)', () => {
  test('is taken from the owner of the transaction, and needs no inbox', () => {
    const inbound = readClient(to, arrived(of.call(me, instance, owner), delegated), 'instance')
    expect(inbound).toEqual({ kind: 'relayed', message: delegated })
  })

  test('is rejected from another owner', () => {
    const inbound = readClient(to, arrived(of.call(me, instance, ownerName('stranger')), delegated), 'instance')
    expect(inbound).toEqual(rejected('another owner'))
  })

  test.each([
    ['any', of.firstCall(me, owner)],
    ['all', of.takenCall(me, owner)],
  ] as const)('is rejected on the subject for %s instances', (audience, subject) => {
    expect(readClient(to, arrived(subject, delegated), audience)).toEqual(rejected('one instance'))
  })

  test('is rejected from a group', () => {
    expect(readGroup(to, arrived(of.controlInstance(group, me, instance), delegated))).toEqual(
      rejected('groups may not send'),
    )
  })
})

test('a delegated call reaches its branch with its own operation, its caller and the metadata (C7)', () => {
  const [args, metadata] = [payloadOf(1), payloadOf({ tenant: 'a' })]
  const message: Message = {
    type: 'call',
    id,
    nonce: nonceOf(1),
    n: 1,
    operation: '(via)',
    args,
    leftMs: 1_000,
    relays: true,
    via: { caller: other, operation: 'book' },
    metadata,
  }
  const payload = encodePacket({ request: 1, message })
  const inbound = readClient(to, { subject: of.firstCall(me, owner), payload, replyTo: inbox }, 'any')
  const call = inbound.kind === 'call' ? arrivedCall(inbound.message, inbound.replyTo) : inbound
  expect(call).toMatchObject({ operation: { name: 'book', args, caller: other, metadata, relays: true } })
})
