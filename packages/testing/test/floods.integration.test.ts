import { connect } from '@verdict/client'
import { defineParticipant, operation } from '@verdict/participant'
import {
  type BranchList,
  decodePacket,
  digestOf,
  type Epoch,
  encodePacket,
  encodePayload,
  type GroupId,
  type InboxToken,
  type InstanceId,
  type Message,
  makeId,
  makeToken,
  type Nonce,
  namespace,
  ownerName,
  parseGroupId,
  participantName,
  sealList,
  subjects,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import { FairQueue } from '@verdict/runtime'
import { type InProcess, memoryResource, type SimulatedSession, startInProcess } from '@verdict/testing'
import { describe, expect, test, vi } from 'vitest'
import { z } from 'zod'

// A client and a service, both named importer, send far too many messages on the subjects that they may use.

const on = subjects(namespace())
const [owner, service] = [ownerName('importer'), participantName('importer')]
const [payments, orders] = [participantName('payments'), participantName('orders')]

function bytes(number: number): Uint8Array {
  const twelve = new Uint8Array(12)
  new DataView(twelve.buffer).setUint32(0, number)
  return twelve
}

const inboxToken = makeToken<InboxToken>(bytes(1))
const instance = makeToken<InstanceId>(bytes(2))
const token = makeToken<Token>(bytes(3))
const list: BranchList = sealList(
  [payments, orders].map((participant) => ({ kind: 'called', participant, instance, token, calls: 1 }) as const),
)

function idOf(group: GroupId, number: number): TransactionId {
  const { name, incarnation } = parseGroupId(group)
  return makeId({ group: name, incarnation, epoch: 1 as Epoch, owner, mark: 'once' }, bytes(number))
}

function defineShelf(name: string) {
  return defineParticipant({
    name,
    resource: memoryResource(),
    operations: {
      put: operation({
        input: z.object({ thing: z.string() }),
        run: ({ thing }, { table }: SimulatedSession) => table.put(thing, 1),
      }),
    },
  })
}
type Shelf = ReturnType<typeof defineShelf>

interface Flood {
  readonly subject: string
  readonly count: number
  readonly message: (number: number) => Message | Uint8Array
}

const many = Array.from({ length: 100 }, (_, number) => number)

/** Floods of a client. */
const ofClient: Readonly<Record<string, (group: GroupId) => Flood>> = {
  hellos: (group) => ({
    subject: on.hello(parseGroupId(group).name, owner),
    count: 20_000,
    message: () => ({ type: 'hello' }),
  }),
  looks: (group) => {
    const ids = many.map((number) => idOf(group, number))
    return { subject: on.look(group, owner), count: 500, message: () => ({ type: 'look', ids }) }
  },
  commits: (group) => ({
    subject: on.group(group, owner),
    count: 500,
    message: (number) => {
      const id = idOf(group, number)
      return { type: 'commit', id, list, digest: digestOf(id, list), leftMs: 10_000, wait: 'decided' }
    },
  }),
  'first calls': (group) => ({
    subject: on.firstCall(payments, owner),
    count: 10_000,
    message: (number) => ({
      type: 'call',
      id: idOf(group, number),
      nonce: makeToken<Nonce>(bytes(4)),
      n: 1,
      operation: 'put',
      args: encodePayload({ thing: `${number}` }, 'a value'),
      leftMs: 10_000,
    }),
  }),
  'requests for the status of a replica': (group) => ({
    subject: on.status(group, 'only', owner),
    count: 5_000,
    message: () => ({ type: 'status' }),
  }),
  'bytes that cannot be decoded': (group) => ({
    subject: on.group(group, owner),
    count: 30_000,
    message: () => new Uint8Array(100),
  }),
}

/** Floods of a service. */
const ofService: Readonly<Record<string, (group: GroupId) => Omit<Flood, 'subject'>>> = {
  votes: (group) => ({
    count: 20_000,
    message: (number) => {
      const id = idOf(group, number)
      return { type: 'vote', id, digest: digestOf(id, list), vote: { kind: 'busy', instance, found: 'nothing' } }
    },
  }),
  inquiries: (group) => ({
    count: 300,
    message: (number) => {
      const branches = many.map((index) => {
        const id = idOf(group, number * many.length + index)
        return { id, digest: digestOf(id, list), token }
      })
      return { type: 'inquiry', instance, branches }
    },
  }),
  sweeps: (group) => ({ count: 1_000, message: () => sweepOf(group, many) }),
}

function sweepOf(group: GroupId, numbers: readonly number[]): Message {
  const rows = numbers.map((number) => {
    const id = idOf(group, number)
    return { id, digest: digestOf(id, list), token }
  })
  return { type: 'sweep', instance, rows }
}

/** Sends all messages at once, and then a request. Returns whether that had a reply. */
function send({ world, coordinator }: InProcess, { subject, count, message }: Flood): { isOver: boolean } {
  const { group } = coordinator
  const flood = { isOver: false }
  const isOfService = subject === on.vote(group, service)
  const end: Message = isOfService ? sweepOf(group, [many.length]) : { type: 'hello' }
  const publish = (number: number, made: Message | Uint8Array): void => {
    const payload = made instanceof Uint8Array ? made : encodePacket({ request: number, message: made })
    world.bus.publish(subject, payload, isOfService ? {} : { replyTo: on.inbox(owner, inboxToken) })
  }
  const answers = isOfService ? on.controlInstance(group, service, instance) : on.answers(owner, inboxToken)
  world.bus.subscribe(answers, ({ payload }) => {
    const { request, message: answer } = decodePacket(payload)
    flood.isOver ||= request > count || (answer.type === 'sweepAnswer' && answer.answers.length === 1)
  })
  for (let number = 1; number <= count; number += 1) publish(number, message(number))
  publish(count + 1, end)
  return flood
}

const longMs = 120_000 // a flood takes seconds, and on a busy machine a minute

/**
 * A queue is served for 2 ms in each turn of the event loop, so a flood lasts about 100 turns or more. The two
 * transactions need 20.
 */
const minFloodMs = 200

/**
 * Gives each message of the importer a minimum handling time. Otherwise a fast machine finishes the flood before the
 * transactions.
 */
function slowDownImporter(): Disposable & { messageMs: number } {
  const subscribe = Reflect.get(FairQueue.prototype, 'subscribe')
  const spy = vi.spyOn(FairQueue.prototype, 'subscribe')
  const cost = { messageMs: 0, [Symbol.dispose]: () => spy.mockRestore() }
  spy.mockImplementation(function (this: FairQueue, filter, handler, options) {
    const handleSlowly: typeof handler = (message) => {
      const untilMs = performance.now() + (message.subject.includes(owner) ? cost.messageMs : 0)
      handler(message)
      while (performance.now() < untilMs);
    }
    return subscribe.call(this, filter, handleSlowly, options)
  })
  return cost
}

/** Transactions of another client, one after another, with two services each. None is retried. */
async function commitsDuring(floodOf: (group: GroupId) => Flood): Promise<void> {
  using cost = slowDownImporter()
  await using verdict = await startInProcess()
  const { world, coordinator } = verdict
  const options = { world, settings: { drainMs: 0 }, onEvent: () => undefined }
  await using _payments = await defineShelf(payments).serve(options)
  await using _orders = await defineShelf(orders).serve(options)
  await using client = await connect({ world, owner: 'checkout' })
  const buy = () =>
    client.transaction(
      async (tx) => {
        await tx.on<Shelf>(payments).put({ thing: 'paid' })
        await tx.on<Shelf>(orders).put({ thing: 'ordered' })
      },
      { budgetMs: 60_000 },
    )
  await buy()
  const messages = floodOf(coordinator.group)
  cost.messageMs = minFloodMs / messages.count
  const flood = send(verdict, messages)
  for (let number = 0; number < 2; number += 1) expect((await buy()).receipt.path).toBe('logged')
  expect(flood.isOver).toBe(false)
  await vi.waitFor(() => expect(flood.isOver).toBe(true), longMs)
}

describe('transactions continue, and none is refused, while another', () => {
  test.each(Object.entries(ofClient))('client sends too many %s', (_, flood) => commitsDuring(flood))

  test.each(Object.entries(ofService))('service sends too many %s', (_, flood) =>
    commitsDuring((group) => ({ subject: on.vote(group, service), ...flood(group) })),
  )
})
