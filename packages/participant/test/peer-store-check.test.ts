import { decodePacket, isToken, type Message, namespace, type Standing, subjects } from '@verdict/protocol'
import { Simulation } from '@verdict/runtime/simulated'
import { describe, expect, test } from 'vitest'
import { makeInstanceId, usedOtherStore } from '../src/core/instance-id.ts'
import { defineParticipant, type Serving } from '../src/index.ts'
import { mustStop } from '../src/instance/store-check.ts'
import { MemoryStore } from './memory-store.ts'

const one = 'aaaa' as Standing['instance']
const other = 'bbbb' as Standing['instance']

/** Instances of one participant on virtual time. Each uses the store that `place` names, or one without an identity. */
class Fleet {
  readonly #simulation = new Simulation({ seed: 1 })
  readonly errors: (string | undefined)[] = []
  readonly failed: string[] = []
  readonly #serving = new Map<string, Serving>()

  start(name: string, place?: string, owner?: string): void {
    const resource = new MemoryStore().resource()
    const start = resource.start.bind(resource)
    resource.start = async (context) => ({
      ...(await start(context)),
      ...(place !== undefined && {
        store: { place, lineage: place, text: `the store at ${place}`, ...(owner && { owner }) },
      }),
    })
    const participant = defineParticipant({ name: 'payments', resource, operations: {} })
    const process = this.#simulation.process(name, async (world) => {
      await participant
        .serve({ world, onEvent: (event) => event.kind === 'failed' && this.failed.push(name) })
        .then((serving) => this.#serving.set(name, serving))
        .catch(({ code, message }) => this.errors.push(`${name}: ${code}: ${message}`))
    })
    process.start()
  }

  /** Records what the instances send to the groups. */
  watchGroups(): Message[] {
    const messages: Message[] = []
    const groups = this.#simulation.process('groups', ({ bus }) => {
      bus.subscribe(subjects(namespace()).recall('*'), ({ payload }) => messages.push(decodePacket(payload).message))
    })
    groups.start()
    return messages
  }

  get serving(): string[] {
    return [...this.#serving.keys()]
  }

  async stop(name: string): Promise<void> {
    const stopped = this.#serving.get(name)?.stop()
    this.#serving.delete(name)
    await this.pass(20_000)
    await stopped
  }

  async pass(ms = 5_000): Promise<void> {
    await this.#simulation.run({ untilMs: this.#simulation.nowMs + ms })
  }
}

describe('R9: all instances of a participant use one store', () => {
  test('an instance on another store is refused, and the error names both', async () => {
    const fleet = new Fleet()
    fleet.start('first', 'east')
    await fleet.pass()
    fleet.start('second', 'east')
    fleet.start('third', 'west')
    await fleet.pass()
    expect(fleet.serving.toSorted()).toEqual(['first', 'second'])
    expect(fleet.errors).toEqual([
      expect.stringMatching(/^third: other-store: .*the store at east, but this instance uses the store at west/),
    ])
  })

  test('a refused instance reports its store to the groups, without asking them to record it', async () => {
    const fleet = new Fleet()
    const messages = fleet.watchGroups()
    fleet.start('first', 'east')
    await fleet.pass()
    fleet.start('second', 'west')
    await fleet.pass()
    const ofWest = messages.filter((message) => message.type === 'recall' && message.store.text.endsWith('west'))
    expect(ofWest).toMatchObject([{ onlyAsks: true, onlyIfRefused: true }])
  })

  test('of two instances on different stores that start at once, one keeps running', async () => {
    const fleet = new Fleet()
    fleet.start('first', 'east')
    fleet.start('second', 'west')
    await fleet.pass()
    expect(fleet.errors.length + fleet.failed.length).toBe(1)
  })

  test("an instance that could not end the others' branches is refused, and the error names both roles; one without a role is not compared", async () => {
    const fleet = new Fleet()
    fleet.start('first', 'east', 'the role old')
    await fleet.pass()
    fleet.start('second', 'east', 'the role old')
    fleet.start('third', 'east', 'the role new')
    fleet.start('fourth', 'east') // without a role
    await fleet.pass()
    expect(fleet.serving.toSorted()).toEqual(['first', 'fourth', 'second'])
    expect(fleet.errors).toEqual([
      expect.stringMatching(/^third: other-role: .*already runs as the role old .* runs as the role new.*ALTER ROLE/),
    ])
  })

  test('once all have stopped, the next may use another store; a store without an identity is not compared', async () => {
    const fleet = new Fleet()
    fleet.start('first', 'east')
    await fleet.pass()
    fleet.start('old')
    await fleet.pass()
    await fleet.stop('first')
    fleet.start('next', 'west')
    await fleet.pass()
    expect(fleet.serving).toEqual(['old', 'next'])
    expect(fleet.errors).toEqual([])
  })

  test.each([
    ['not-yet', 'newly'],
    ['not-yet', 'long'],
    ['newly', 'long'],
    ['newly', 'newly'],
  ] as const)('of one that listens %s and one that listens %s exactly one gives way', (first, second) => {
    const [a, b] = [
      { instance: one, listens: first },
      { instance: other, listens: second },
    ]
    expect([mustStop(a, b), mustStop(b, a)].filter(Boolean)).toHaveLength(1)
  })
})

test('R9: the id of an instance shows whether it used another store, unless it is random or its store has no identity', () => {
  const [east, west] = ['east', 'west'].map((lineage) => ({ place: 'any', lineage, text: 'any' }))
  const random = Uint8Array.from({ length: 12 }, (_, index) => index * 19)
  const ofEast = makeInstanceId(random, east)
  expect(isToken(ofEast)).toBe(true)
  expect([usedOtherStore(ofEast, east), usedOtherStore(ofEast, west)]).toEqual([false, true])
  expect([usedOtherStore(ofEast, undefined), usedOtherStore(makeInstanceId(random, undefined), west)]).toEqual([
    false,
    false,
  ])
})
