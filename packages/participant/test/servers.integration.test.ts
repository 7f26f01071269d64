import { type Call, decodePacket, encodePacket, type InboxToken, type Message, makeToken } from '@verdict/protocol'
import { connectNats } from '@verdict/runtime'
import { expect, test, vi } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { defineParticipant } from '../src/index.ts'
import { MemoryStore } from './memory-store.ts'
import { id, me, nonceOf, owner, payloadOf } from './names.ts'
import { fields } from './schema.ts'
import { of } from './test-environment.ts'

test('over NATS an instance answers calls, and closes its connection when it is disposed of', async () => {
  await using nats = await startNats()
  await using client = await connectNats({ servers: nats.url, name: 'client' })
  const store = new MemoryStore()
  const payments = defineParticipant({
    name: me,
    resource: store.resource(),
    operations: { write: { input: fields({ value: 'string' }), run: ({ value }, { write }) => write(value) } },
  })
  const token = makeToken<InboxToken>(new Uint8Array(12).fill(3))
  const answered = Promise.withResolvers<Message>()
  client.subscribe(of.answers(owner, token), ({ payload }) => answered.resolve(decodePacket(payload).message))
  await client.flush()
  const call: Call = {
    type: 'call',
    id,
    nonce: nonceOf(1),
    n: 1,
    operation: 'write',
    args: payloadOf({ value: 'a' }),
    leftMs: 5_000,
  }
  const send = (onNoResponders: () => void): void => {
    const packet = encodePacket({ request: 1, message: call })
    client.publish(of.firstCall(me, owner), packet, { replyTo: of.inbox(owner, token), onNoResponders })
  }
  {
    await using serving = await payments.serve({ servers: nats.url, settings: { drainMs: 10 } })
    send(() => answered.reject(new Error('no instance listens')))
    expect(await answered.promise).toMatchObject({
      type: 'result',
      instance: serving.instance,
      result: { kind: 'value' },
    })
  }
  const noResponders = Promise.withResolvers<void>()
  send(noResponders.resolve)
  await noResponders.promise
  expect(store.log.at(-1)).toBe('stop')
})

test('an instance that takes over starts once the earlier ones of its name have stopped, those too that are starting', async () => {
  await using nats = await startNats()
  const settings = { drainMs: 10 }
  const store = new MemoryStore()
  const define = () => defineParticipant({ name: me, resource: store.resource(), operations: {} })
  const payments = define()
  const serve = (participant: typeof payments) => participant.serve({ servers: nats.url, settings, takeOver: true })
  await Promise.all([serve(payments), serve(payments), serve(define())]) // a file that is saved twice in a row
  await using _last = await serve(payments)
  // Each instance looks for branches in doubt once it has subscribed.
  expect(store.log).toEqual(['inDoubt', 'stop', 'inDoubt', 'stop', 'inDoubt', 'stop', 'inDoubt'])
})

test('an instance that cannot stop is reported once, and does not keep the next one from taking over', async () => {
  await using nats = await startNats()
  const serve = (stop: () => Promise<void>) =>
    defineParticipant({ name: me, resource: { ...new MemoryStore().resource(), stop }, operations: {} }).serve({
      servers: nats.url,
      settings: { drainMs: 10 },
      takeOver: true,
    })
  await serve(() => Promise.reject(new Error('the disk is gone')))
  await expect(serve(async () => {})).rejects.toThrow('the disk is gone')
  await using _next = await serve(async () => {})
})

test('a process that serves a name twice is warned, unless the first instance has stopped', async () => {
  await using nats = await startNats()
  using warn = collectWarnings()
  const serve = () =>
    defineParticipant({ name: me, resource: new MemoryStore().resource(), operations: {} }).serve({
      servers: nats.url,
      settings: { drainMs: 10 },
    })
  await (await serve()).stop()
  await using _first = await serve()
  expect(warn).not.toHaveBeenCalled()
  await using _second = await serve()
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('pass the option takeOver: true'), {
    code: 'VERDICT_SERVED_TWICE',
  })
})

test('an onEvent that throws when the connection is lost does not keep the instance from coming back', async () => {
  await using nats = await startNats()
  const payments = defineParticipant({ name: me, resource: new MemoryStore().resource(), operations: {} })
  const onEvent = (): void => {
    throw new Error('a fault of the handler')
  }
  await using serving = await payments.serve({ servers: nats.url, settings: { drainMs: 10 }, onEvent })
  await nats.restart()
  await vi.waitFor(() => expect(serving.isReady).toBe(true))
})
