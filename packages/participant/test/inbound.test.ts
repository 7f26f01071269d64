import { encodePacket, type Message, operationsHash, ownerName, sealList } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import {
  calledList,
  id,
  idOf,
  instanceOf,
  me,
  nonceOf,
  oneShotList,
  other,
  owner,
  payloadOf,
  tokenOf,
} from './names.ts'
import { inbox, of, TestEnvironment, writing } from './test-environment.ts'

const call: Message = {
  type: 'call',
  id,
  nonce: nonceOf(1),
  n: 1,
  operation: 'write',
  args: payloadOf({ value: 'a' }),
  leftMs: 1_000,
}
const stranger = ownerName('stranger')
const first = of.firstCall(me, owner)
const own = (env: TestEnvironment): string => of.call(me, env.instance(), owner)

async function rejected(send: (env: TestEnvironment) => void): Promise<TestEnvironment> {
  const env = await TestEnvironment.set()
  send(env)
  await env.advance()
  expect(env.servings[0]?.counters.rejected).toBe(1)
  expect(env.events.filter(({ kind }) => kind === 'rejected')).toMatchObject([{ sender: expect.any(String) }])
  expect(env.store.log.filter((method) => method !== 'inDoubt')).toEqual([])
  expect(env.groupMessages).toEqual([])
  return env
}

describe('a message that a client may not send gets a failure on its own inbox', () => {
  test.each<[string, (env: TestEnvironment) => void]>([
    ['a call for a transaction of another owner', (env) => env.send(first, { ...call, id: idOf(1, stranger) }, inbox)],
    ['a commit', (env) => env.send(first, { type: 'hello' }, inbox)],
    ['a later call to any instance', (env) => env.send(first, { ...call, n: 2, token: tokenOf(1) }, inbox)],
  ])('%s', async (_, send) => {
    const env = await rejected(send)
    expect(env.answers).toMatchObject([{ request: 1, message: { type: 'failure', code: 'malformed-message' } }])
  })

  test('a message of a later version', async () => {
    const bytes = encodePacket({ request: 5, message: call })
    bytes[0] = 2
    const env = await rejected((on) => on.sendBytes(first, bytes, inbox))
    expect(env.answers).toMatchObject([{ request: 5, message: { type: 'failure', code: 'unsupported-version' } }])
  })
})

describe('a message that cannot be answered is counted and dropped', () => {
  test.each<[string, (env: TestEnvironment) => void]>([
    [
      'a call with the inbox of another owner',
      (env) => env.send(of.firstCall(me, stranger), { ...call, id: idOf(1, stranger) }, inbox),
    ],
    ['a call without an inbox', (env) => env.send(first, call)],
    ['noise', (env) => env.sendBytes(first, new Uint8Array([1, 2, 3]), inbox)],
    ['nothing at all', (env) => env.sendBytes(first, new Uint8Array(), inbox)],
    [
      'a damaged message',
      (env) => {
        const bytes = encodePacket({ request: 5, message: call })
        bytes[20] = (bytes[20] ?? 0) ^ 1
        env.sendBytes(first, bytes, inbox)
      },
    ],
    [
      'a release of a transaction of another owner',
      (env) => env.send(own(env), { type: 'release', id: idOf(1, stranger), token: tokenOf(1) }),
    ],
    ['a call from a group', (env) => env.control({ ...call } as never, env.instance())],
    [
      'a prepare whose list does not name the participant',
      (env) => {
        env.prepare(
          sealList(
            [other, ownerName('stock')].map((name) => ({
              kind: 'called',
              participant: name as typeof other,
              instance: instanceOf(1),
              token: tokenOf(1),
              calls: 1,
            })),
          ),
        )
      },
    ],
    [
      'a prepare with operations that the list does not bind',
      (env) => env.prepare(oneShotList([writing('a')]), { operations: [writing('b')] }),
    ],
    [
      "a prepare with another participant's operations",
      (env) => {
        const operations = [writing('b')]
        const list = sealList([
          { kind: 'oneShot', participant: me, operations: operationsHash([writing('a')]) },
          { kind: 'oneShot', participant: other, operations: operationsHash(operations) },
        ])
        env.prepare(list, { operations })
      },
    ],
    [
      'a prepare of a called branch with operations',
      (env) => env.prepare(calledList(instanceOf(1), tokenOf(1), 1), { operations: [writing('b')] }),
    ],
  ])('%s', async (_, send) => {
    const env = await rejected(send)
    expect(env.answers).toEqual([])
  })
})

test('after any of these, the next valid call is served', async () => {
  const env = await rejected((on) => on.sendBytes(first, new Uint8Array([255, 0]), inbox))
  await env.opened()
})
