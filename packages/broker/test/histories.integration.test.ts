import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { describeBrokers } from '../../../infra/servers/both-brokers.ts'
import type { NatsServer } from '../../../infra/servers/nats.ts'
import { Wire } from './wire.ts'

const connect = 'CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true}\r\n'
const clients = 3

const client = fc.nat(clients - 1)
const subject = fc.array(fc.constantFrom('a', 'b'), { minLength: 1, maxLength: 3 }).map((tokens) => tokens.join('.'))
const filter = fc
  .tuple(fc.array(fc.constantFrom('a', 'b', '*'), { minLength: 1, maxLength: 3 }), fc.constantFrom('', '', '.>'))
  .map(([tokens, end]) => `${tokens.join('.')}${end}`)

const step = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant('subscribe'), client, filter, queue: fc.constantFrom('', '', 'p', 'q') }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('unsubscribe'), which: fc.nat(), most: fc.nat(3) }) },
  {
    weight: 5,
    arbitrary: fc.record({ kind: fc.constant('publish'), client, subject, replyTo: fc.option(subject, { nil: '' }) }),
  },
)

type Step =
  | { kind: 'subscribe'; client: number; filter: string; queue: string }
  | { kind: 'unsubscribe'; which: number; most: number }
  | { kind: 'publish'; client: number; subject: string; replyTo: string }

interface Listener {
  readonly client: number
  readonly sid: string
  readonly pattern: RegExp
  readonly queue: string
  most: number
  had: number
}

/** A simple model of subjects and queue groups, by the protocol's documentation. */
class Expected {
  /** Each delivery as `message client sid`, or as `message queue`, since any member may have it. */
  readonly deliveries: string[] = []
  readonly #listeners = new Set<Listener>()

  subscribe(client: number, sid: string, filter: string, queue: string): void {
    const pattern = filter.replaceAll('.', '\\.').replaceAll('*', '[^.]+').replace('>', '.+')
    this.#listeners.add({
      client,
      sid,
      queue,
      pattern: new RegExp(`^${pattern}$`),
      most: Number.POSITIVE_INFINITY,
      had: 0,
    })
  }

  /**
   * Returns a subscription without a queue group. How many messages a member of a group had is not determined, so these
   * are never ended.
   */
  choose(which: number): Listener | undefined {
    const alone = [...this.#listeners].filter(({ queue }) => queue === '')
    return alone[which % alone.length]
  }

  unsubscribe(listener: Listener, most: number): void {
    if (most > listener.had) listener.most = most
    else this.#listeners.delete(listener)
  }

  publish(message: number, client: number, subject: string, replyTo: string): void {
    const matching = [...this.#listeners].filter(({ pattern }) => pattern.test(subject))
    for (const listener of matching.filter(({ queue }) => queue === '')) {
      this.deliveries.push(`${message} ${listener.client} ${listener.sid}`)
      listener.had += 1
      if (listener.had === listener.most) this.#listeners.delete(listener)
    }
    for (const queue of new Set(matching.map((listener) => listener.queue))) {
      if (queue !== '') this.deliveries.push(`${message} ${queue}`)
    }
    const canReceiveReply = [...this.#listeners].some(
      (listener) => listener.client === client && listener.queue === '' && listener.pattern.test(replyTo),
    )
    if (matching.length === 0 && replyTo !== '' && canReceiveReply) this.deliveries.push(`no-responders ${client}`)
  }
}

/** Runs a history, and returns the expected and the actual deliveries. */
async function play(server: NatsServer, steps: readonly Step[]): Promise<{ expected: string[]; delivered: string[] }> {
  const expected = new Expected()
  const wires = await Promise.all(Array.from({ length: clients }, () => Wire.open(server.url)))
  const exchange = (client: number, text: string): Promise<unknown> | undefined => wires[client]?.exchange(text)
  for (const client of wires.keys()) await exchange(client, connect)
  for (const [index, each] of steps.entries()) {
    if (each.kind === 'subscribe') {
      const sid = `${each.queue}${index}`
      expected.subscribe(each.client, sid, each.filter, each.queue)
      await exchange(each.client, `SUB ${each.filter} ${each.queue} ${sid}\r\n`)
    } else if (each.kind === 'unsubscribe') {
      const listener = expected.choose(each.which)
      if (listener === undefined) continue
      expected.unsubscribe(listener, each.most)
      await exchange(listener.client, `UNSUB ${listener.sid} ${each.most}\r\n`)
    } else {
      expected.publish(index, each.client, each.subject, each.replyTo)
      const text = String(index)
      await exchange(each.client, `PUB ${each.subject} ${each.replyTo} ${text.length}\r\n${text}\r\n`)
    }
  }
  for (const client of wires.keys()) await exchange(client, '')
  const delivered = wires.flatMap(({ received }, client) => {
    const messages = received.matchAll(/^MSG \S+ ([pq]?)(\d+) .*\r\n(\d+)\r$/gm)
    const noResponders = received.matchAll(/^NATS\/1.0 503/gm)
    return [
      ...Array.from(messages, ([, queue, sid, message]) => `${message} ${queue || `${client} ${sid}`}`),
      ...Array.from(noResponders, () => `no-responders ${client}`),
    ]
  })
  for (const wire of wires) wire.close()
  return { expected: expected.deliveries.toSorted(), delivered: delivered.toSorted() }
}

describeBrokers('any history of subjects and queue groups', (start) => {
  let server: NatsServer
  beforeAll(async () => {
    server = await start()
  })
  afterAll(() => server.stop())

  test('the broker delivers the messages that the protocol promises', async () => {
    const histories = fc.array(step as fc.Arbitrary<Step>, { minLength: 10, maxLength: 60 })
    await fc.assert(
      fc.property(histories, async (steps) => {
        const { expected, delivered } = await play(server, steps)
        expect(delivered).toEqual(expected)
      }),
      { numRuns: 50 },
    )
  })
})
