import { type Bus, PayloadTooLargeError } from '@verdict/runtime'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

/** A network for the buses of one test. */
export interface BusFixture extends AsyncDisposable {
  open(name: string): Promise<Bus>
  /** Waits while messages are delivered. @throws Error when the condition stays false */
  until(condition: () => boolean): Promise<unknown>
  /** Waits for a promise of a bus. */
  waitFor(promise: Promise<unknown>): Promise<void>
}

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
export const text = (payload: Uint8Array): string => new TextDecoder().decode(payload)

/** Tests for every bus. The simulation is evidence about the real network only if both pass them. */
export function describeBus(name: string, prepare: () => Promise<BusFixture>): void {
  describe(name, () => {
    let fixture: BusFixture
    let alice: Bus
    let bob: Bus

    beforeEach(async () => {
      fixture = await prepare()
      alice = await fixture.open('alice')
      bob = await fixture.open('bob')
    })

    afterEach(() => fixture[Symbol.asyncDispose]())

    /** Collects the messages of a subscription, as `subject text`. */
    async function collect(bus: Bus, filter: string, queue?: string): Promise<string[]> {
      const received: string[] = []
      bus.subscribe(
        filter,
        ({ subject, payload }) => received.push(`${subject} ${text(payload)}`),
        queue ? { queue } : {},
      )
      await fixture.waitFor(bus.flush())
      return received
    }

    /** Waits until all earlier messages of alice have arrived at bob. */
    async function caughtUp(): Promise<void> {
      let arrived = false
      const subscription = bob.subscribe('marker', () => {
        arrived = true
      })
      await fixture.waitFor(bob.flush())
      alice.publish('marker', bytes(''))
      await fixture.until(() => arrived)
      subscription.unsubscribe()
    }

    test('delivers subject, payload and reply subject', async () => {
      const received: unknown[] = []
      bob.subscribe('a.b', (message) => received.push({ ...message, payload: text(message.payload) }))
      await fixture.waitFor(bob.flush())
      alice.publish('a.b', bytes('with'), { replyTo: 'inbox.alice' })
      alice.publish('a.b', bytes('without'))
      alice.publish('a.b', bytes(''))
      await fixture.until(() => received.length === 3)
      expect(received).toHaveLength(3)
      expect(received).toEqual(
        expect.arrayContaining([
          { subject: 'a.b', payload: 'with', replyTo: 'inbox.alice' },
          { subject: 'a.b', payload: 'without', replyTo: undefined },
          { subject: 'a.b', payload: '', replyTo: undefined },
        ]),
      )
    })

    test("matches wildcards by tokens, and delivers a sender's messages to its own subscriptions", async () => {
      const [one, rest, other] = [
        await collect(alice, 'a.*.c'),
        await collect(alice, 'a.>'),
        await collect(alice, 'b.*'),
      ]
      for (const subject of ['a', 'a.b', 'a.b.c', 'a.b.c.d']) alice.publish(subject, bytes('x'))
      await fixture.until(() => rest.length === 3)
      await caughtUp()
      expect({ one, rest: rest.toSorted(), other }).toEqual({
        one: ['a.b.c x'],
        rest: ['a.b x', 'a.b.c x', 'a.b.c.d x'],
        other: [],
      })
    })

    test('a new subscription receives subjects that had no subscriber before', async () => {
      const reports: string[] = []
      alice.publish('late', bytes('1'), { replyTo: 'inbox.alice', onNoResponders: () => reports.push('no responders') })
      await fixture.until(() => reports.length === 1)
      const received = await collect(bob, 'late')
      alice.publish('late', bytes('2'), { replyTo: 'inbox.alice', onNoResponders: () => reports.push('no responders') })
      await fixture.until(() => received.length === 1)
      await caughtUp()
      expect({ reports, received }).toEqual({ reports: ['no responders'], received: ['late 2'] })
    })

    test('keeps the order of messages for one subject', async () => {
      const received = await collect(bob, 'count')
      const count = 1000
      for (let number = 0; number < count; number++) alice.publish('count', bytes(String(number)))
      await fixture.until(() => received.length === count)
      expect(received).toEqual(Array.from({ length: count }, (_, number) => `count ${number}`))
    })

    test('delivers each message to one member of a queue group, and to every subscriber without a group', async () => {
      const group = [await collect(alice, 'work', 'workers'), await collect(bob, 'work', 'workers')]
      const [others, alone] = [await collect(bob, 'work', 'others'), await collect(bob, 'work')]
      for (let number = 0; number < 50; number++) {
        alice.publish('work', bytes(String(number)), { replyTo: `inbox.${number}` }) // so that each is sent alone
      }
      await fixture.until(() => group.flat().length === 50 && others.length === 50 && alone.length === 50)
      expect(new Set(group.flat())).toEqual(new Set(alone))
      expect(group.map((received) => received.length > 0)).toEqual([true, true])
    })

    test('reports a subject without subscribers to a sender with onNoResponders, for exactly those messages', async () => {
      const inbox = await collect(alice, 'inbox.>')
      const listening = await collect(bob, 'subscribed')
      const reports: string[] = []
      const request = (subject: string, number: number): void =>
        alice.publish(subject, bytes(String(number)), {
          replyTo: 'inbox.alice',
          onNoResponders: () => reports.push(`${subject} ${number}`),
        })
      for (const number of [1, 2]) {
        for (const subject of ['unsubscribed.a', 'subscribed', 'unsubscribed.b']) request(subject, number)
      }
      alice.publish('unsubscribed.a', bytes('without a callback'), { replyTo: 'inbox.alice' })
      await fixture.until(() => reports.length >= 4)
      await caughtUp()
      expect(reports.toSorted()).toEqual([
        'unsubscribed.a 1',
        'unsubscribed.a 2',
        'unsubscribed.b 1',
        'unsubscribed.b 2',
      ])
      expect(listening).toEqual(['subscribed 1', 'subscribed 2'])
      expect(inbox).toEqual([])
    })

    test('a receiver sees the plain reply subject', async () => {
      const answers = await collect(alice, 'inbox.alice.>')
      bob.subscribe('question', ({ payload, replyTo }) => {
        if (replyTo !== undefined) bob.publish(`${replyTo}.p.bob`, payload)
      })
      await fixture.waitFor(bob.flush())
      const replyTo = 'inbox.alice.1'
      alice.publish('question', bytes('with a callback'), { replyTo, onNoResponders: () => expect.unreachable() })
      alice.publish('question', bytes('without a callback'), { replyTo })
      await fixture.until(() => answers.length === 2)
      expect(answers.toSorted()).toEqual([
        'inbox.alice.1.p.bob with a callback',
        'inbox.alice.1.p.bob without a callback',
      ])
    })

    test('delivers nothing after unsubscribe, not even a message that arrived together with others', async () => {
      const received: string[] = []
      const subscription = bob.subscribe('a', ({ payload }) => {
        received.push(text(payload))
        subscription.unsubscribe()
        subscription.unsubscribe()
      })
      await fixture.waitFor(bob.flush())
      for (const word of ['first', 'second']) alice.publish('a', bytes(word))
      await caughtUp()
      expect(received).toEqual(['first'])
    })

    test('delivers the largest payload, and refuses a larger one', async () => {
      const sizes: number[] = []
      bob.subscribe('a', ({ payload }) => sizes.push(payload.length))
      await fixture.waitFor(bob.flush())
      const { maxPayloadBytes } = alice
      expect(() => alice.publish('a', new Uint8Array(maxPayloadBytes + 1))).toThrow(PayloadTooLargeError)
      for (const size of [maxPayloadBytes, 1, maxPayloadBytes]) alice.publish('a', new Uint8Array(size))
      await fixture.until(() => sizes.length === 3)
      expect(sizes).toEqual([maxPayloadBytes, 1, maxPayloadBytes])
    })

    test('gives each receiver a separate copy of the bytes', async () => {
      const received: string[] = []
      for (const bus of [alice, bob]) {
        bus.subscribe('a', ({ payload }) => {
          received.push(text(payload))
          payload.fill(0)
        })
        await fixture.waitFor(bus.flush())
      }
      alice.publish('a', bytes('word'))
      await fixture.until(() => received.length === 2)
      expect(received).toEqual(['word', 'word'])
    })

    test('refuses impossible arguments', () => {
      for (const subject of ['', 'a..b', '.a', 'a.', 'a b', 'a.*', '>', 'a\r\nPUB b']) {
        expect(() => alice.publish(subject, bytes(''))).toThrow(TypeError)
        expect(() => alice.publish('a', bytes(''), { replyTo: subject })).toThrow(TypeError)
      }
      for (const filter of ['', 'a..b', '>.a', 'a.>.b', 'a b']) {
        expect(() => alice.subscribe(filter, () => {})).toThrow(TypeError)
      }
      expect(() => alice.publish('a', bytes(''), { onNoResponders: () => {} })).toThrow('onNoResponders but no replyTo')
    })

    test('sends waiting messages when it is closed, and neither sends nor receives afterwards', async () => {
      const received = await collect(bob, 'a')
      const receivedAfterClose = await collect(alice, 'b')
      alice.publish('a', bytes('last message'))
      await fixture.waitFor(Promise.all([alice.close(), alice.close()]))
      const brief = await fixture.open('brief')
      brief.publish('a', bytes('only message'))
      await fixture.waitFor(brief.close())
      alice.publish('a', bytes('too late'))
      alice.subscribe('b', () => receivedAfterClose.push('new subscription')).unsubscribe()
      bob.publish('b', bytes('hello?'))
      await expect(alice.flush()).rejects.toThrow('The bus is closed')
      await fixture.waitFor(bob.flush())
      await fixture.until(() => received.length > 1)
      await fixture.waitFor(alice.close())
      expect({ received, receivedAfterClose }).toEqual({
        received: ['a last message', 'a only message'],
        receivedAfterClose: [],
      })
    })
  })
}
