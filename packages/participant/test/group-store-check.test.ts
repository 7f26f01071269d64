import {
  decodePacket,
  type Epoch,
  encodePacket,
  type GroupId,
  groupId,
  groupName,
  type Incarnation,
  type KnownStore,
  makeIncarnation,
  namespace,
  participantName,
  subjects,
} from '@verdict/protocol'
import { testGroupPrefix } from '@verdict/protocol/internal'
import type { Subscription, World } from '@verdict/runtime'
import { Simulation } from '@verdict/runtime/simulated'
import { expect, test, vi } from 'vitest'
import { defineParticipant, type StoreIdentity } from '../src/index.ts'
import { MemoryStore } from './memory-store.ts'

const on = subjects(namespace())
const payments = participantName('payments')
const incarnation = makeIncarnation(new Uint8Array(8))

/** A group that records the first store of payments that is reported to it, and payments on virtual time. */
class Setup {
  readonly #simulation = new Simulation({ seed: 1 })
  readonly reportedStores: string[] = []
  readonly results: string[] = []
  #remembered: KnownStore | undefined
  #group: World['bus'] | undefined
  #questions: Subscription | undefined

  readonly #id: GroupId

  constructor(of: Incarnation = incarnation) {
    this.#id = groupId(groupName('main'), of)
    this.#simulation
      .process('group', ({ bus }) => {
        this.#group = bus
      })
      .start()
  }

  depose(): void {
    this.#questions?.unsubscribe()
  }

  /** From here on the group has a leader, of this term. */
  async lead(term: number): Promise<void> {
    await this.pass(1)
    const [bus, group] = [this.#group, this.#id]
    if (bus === undefined) throw new Error('the group has not begun')
    this.#questions = bus.subscribe(on.recall('*'), ({ payload }) => {
      const { message } = decodePacket(payload)
      if (message.type !== 'recall') throw new Error(`a ${message.type} was received`)
      if (!message.onlyIfRefused) this.reportedStores.push(message.store.text)
      this.#remembered ??= message.store
      const isOther = this.#remembered.mark !== message.store.mark
      const answer = { type: 'recalled', group, ...(isOther && { other: this.#remembered }) } as const
      bus.publish(on.standingInstance(payments, message.instance), encodePacket({ request: 0, message: answer }))
    })
    const [epoch, horizon] = [1 as Epoch, 0 as Epoch]
    bus.publish(on.news(group), encodePacket({ request: 0, message: { type: 'announce', term, epoch, horizon } }))
    await this.pass()
  }

  /** Serves payments as the only instance, and returns what happens. */
  async start(
    store: Partial<StoreIdentity>,
    { listens = true, losesTables = false, busOf = (bus: World['bus']) => bus } = {},
  ): Promise<() => Promise<void>> {
    const resource = new MemoryStore().resource()
    const start = resource.start.bind(resource)
    resource.start = async (context) => ({
      ...(await start(context)),
      store: { place: 'any', text: `the store ${store.lineage}`, ...store },
    })
    if (losesTables) resource.identify = async () => undefined
    const participant = defineParticipant({ name: payments, resource, operations: {} })
    const begunMs = this.#simulation.nowMs
    let stop = (): Promise<void> => Promise.resolve()
    this.#simulation
      .process(`payments at ${begunMs}`, async (world) => {
        const failed = (error: unknown): void => void this.results.push(String(error))
        try {
          const serving = await participant.serve({
            world: { ...world, bus: busOf(world.bus) },
            ...(listens && { onEvent: (event) => event.kind === 'failed' && failed(event.error) }),
          })
          stop = () => serving.stop()
          this.results.push(`serves ${this.#simulation.nowMs - begunMs < 500 ? 'at once' : 'late'}`)
        } catch (error) {
          failed(error)
        }
      })
      .start()
    await this.pass()
    return async () => {
      const stopped = stop()
      await this.pass()
      await stopped
    }
  }

  async pass(ms = 20_000): Promise<void> {
    await this.#simulation.run({ untilMs: this.#simulation.nowMs + ms })
  }
}

test('R9: an instance queries a group again once it has a leader, and pauses if the group has recorded another store', async () => {
  const setup = new Setup()
  const stop = await setup.start({ lineage: 'east' })
  await setup.lead(1)
  await stop()
  expect([setup.results, setup.reportedStores]).toEqual([['serves at once'], ['the store east']])
  setup.depose()
  await setup.start({ lineage: 'west' })
  await setup.lead(2)
  const refusal = /previously used another store.* it used the store east, and now uses the store west/
  expect(setup.results.slice(1)).toEqual(['serves at once', expect.stringMatching(refusal)])
})

/** A bus that reports only with the next message that the first one had no responders. */
function withLateNoResponders(bus: World['bus']): World['bus'] {
  let report: (() => void) | undefined
  const publish: World['bus']['publish'] = (subject, payload, options) => {
    bus.publish(subject, payload, report === undefined ? { ...options, onNoResponders: () => {} } : options)
    report?.()
    report ??= options?.onNoResponders
  }
  return { ...bus, publish, subscribe: bus.subscribe.bind(bus), flush: bus.flush.bind(bus), close: bus.close.bind(bus) }
}

test('R9: a late report that there is no other instance does not end the request to the group', async () => {
  const setup = new Setup()
  await setup.lead(1)
  await (await setup.start({ lineage: 'east' }))()
  await setup.start({ lineage: 'west' }, { busOf: withLateNoResponders })
  expect(setup.results).toEqual(['serves at once', expect.stringContaining('previously used another store')])
})

test('R9: a service without an event handler writes to stderr that it no longer serves', async () => {
  const setup = new Setup()
  await setup.lead(1)
  await (await setup.start({ lineage: 'east' }))()
  setup.depose()
  using written = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  await setup.start({ lineage: 'west' }, { listens: false })
  await setup.lead(2)
  expect(written.mock.calls).toEqual([[expect.stringContaining('verdict store moved payments')]])
  expect(setup.results).toEqual(['serves at once', 'serves at once'])
})

test('R9: a store that ends with its process, or has no lasting identity, is reported to no group', async () => {
  const setup = new Setup()
  await setup.lead(1)
  for (const store of [{ lineage: 'east', endsWithProcess: true }, {}] as const) await (await setup.start(store))()
  expect([setup.results, setup.reportedStores]).toEqual([['serves at once', 'serves at once'], []])
  await setup.start({ lineage: 'west' })
  expect(setup.reportedStores).toEqual(['the store west'])
})

test.each([
  ['pauses an instance', incarnation, [expect.stringContaining("without Verdict's tables")]],
  ['is allowed in a test suite', (testGroupPrefix + incarnation.slice(testGroupPrefix.length)) as Incarnation, []],
])('dropping the tables of a running service %s', async (_, of, failures) => {
  const setup = new Setup(of)
  await setup.lead(1)
  await setup.start({ lineage: 'east' }, { losesTables: true })
  expect(setup.results).toEqual(['serves at once', ...failures])
})
