import {
  type DeferredCallContext,
  defineParticipant,
  type ParticipantSettings,
  type ResourceFacts,
} from '@verdict/participant'
import {
  type CallKey,
  decodePacket,
  type Epoch,
  encodePacket,
  encodePayload,
  type GroupId,
  groupId,
  groupName,
  makeId,
  makeIncarnation,
  namespace,
  type OwnerName,
  parseGroupId,
  participantName,
  subjects,
} from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { type SimulatedProcess, Simulation } from '@verdict/runtime/simulated'
import { expect, test } from 'vitest'
import { SimulatedDatabase, simulatedResource } from '../src/index.ts'

const minuteMs = 60_000
const on = subjects(namespace())
const books = participantName('books')
const [main, second] = ['main', 'second'].map((name) =>
  groupId(groupName(name), makeIncarnation(new Uint8Array(8))),
) as [GroupId, GroupId]

interface Options {
  readonly schedule?: string | { readonly cron: string; readonly missed: 'none' }
  readonly settings?: Partial<ParticipantSettings>
  readonly groups?: readonly GroupId[]
}

/** One instance in virtual time, which begins at midnight, and idle groups that only reply to requests. */
class Scene {
  readonly simulation = new Simulation({ seed: 1 })
  readonly machine: SimulatedProcess = this.simulation.process('database')
  readonly instance: SimulatedProcess
  /** The groups that reply. */
  groups: readonly GroupId[]
  requests = 0
  isHanging = false
  reconnect: () => void = () => {}
  /** The scheduled time of each completed run, or `deferred` for another job. */
  readonly runs: string[] = []
  readonly log: string[] = []
  #facts: ResourceFacts | undefined

  constructor({ schedule, settings = {}, groups = [main] }: Options) {
    this.groups = groups
    this.machine.start()
    const database = new SimulatedDatabase({ clock: this.machine.world.clock, random: this.machine.world.random })
    const leaders = this.simulation.process('groups', ({ bus }) => {
      for (const group of [main, second])
        bus.subscribe(on.vote(group, books), ({ payload }) => {
          const { message } = decodePacket(payload)
          if (message.type !== 'awaitVisible' || !this.groups.includes(group)) return
          const reply = encodePacket({ request: 0, message: { type: 'visible', id: message.id, horizon: 0 as Epoch } })
          bus.publish(on.controlInstance(group, books, message.instance), reply)
        })
      bus.subscribe(on.recall('*'), ({ payload }) => {
        const { message } = decodePacket(payload)
        // A group does not reply to the periodic check of a store that it accepts.
        if (message.type !== 'recall' || message.onlyIfRefused) return
        this.requests += 1
        for (const group of this.groups) {
          const reply = encodePacket({ request: 0, message: { type: 'recalled', group } })
          bus.publish(on.standingInstance(books, message.instance), reply)
        }
      })
    })
    leaders.start()
    this.instance = this.simulation.process('books', async (world) => {
      const resource = simulatedResource(database, { clock: world.clock, instance: world.name })
      const start = resource.start.bind(resource)
      resource.start = async (context) => {
        // Only a store that could be copied needs a group for its schedules.
        this.#facts = { ...(await start(context)), store: { place: 'here', text: 'the store', lineage: 'first' } }
        return this.#facts
      }
      world.bus.whenRegained = (listener) => {
        this.reconnect = listener
        return { unsubscribe() {} }
      }
      const tick = async (_: undefined, { dueAt }: Partial<DeferredCallContext>): Promise<void> => {
        if (this.isHanging) await new Promise(() => {})
        this.runs.push(dueAt?.toISOString().slice(11, 16) ?? 'deferred')
      }
      const schedules = schedule === undefined ? {} : { tick: schedule }
      await defineParticipant({ name: books, resource, operations: { tick }, schedules }).serve({
        world,
        settings,
        onEvent: (event) => event.kind === 'failed' && this.log.push(String(event.error)),
      })
    })
    this.instance.start()
  }

  /** Runs until 10 s after this minute. */
  async passTo(minute: number): Promise<void> {
    await this.simulation.run({ untilMs: minute * minuteMs + 10_000 })
  }

  /** Changes the database, as another process or a person would. */
  async write(change: (store: NonNullable<ResourceFacts['schedules']>) => Promise<unknown>): Promise<void> {
    await this.simulation.runUntil(() => this.#facts !== undefined, { withinMs: minuteMs })
    let isDone = false
    const store = this.#facts?.schedules
    if (store !== undefined) void change(store).then(() => (isDone = true))
    await this.simulation.runUntil(() => isDone, { withinMs: minuteMs })
  }

  /** Stores a job, as an earlier process would have left it. */
  async storeJob(group: GroupId): Promise<void> {
    const { name, incarnation } = parseGroupId(group)
    const parts = { group: name, incarnation, epoch: 1 as Epoch, owner: 'shop' as OwnerName, mark: 'once' } as const
    const key: CallKey = callKey(makeId(parts, new Uint8Array(32)), 1)
    const call = { key, operation: 'tick', input: encodePayload(undefined, 'an input') }
    const change = { group, name: 'seed', from: undefined, to: { text: '', lastMs: 1 } }
    await this.write((store) => store.move({ ...change, due: { atMs: 1, call, maxFailed: 1 } }))
  }

  logged(text: string): readonly string[] {
    return this.log.filter((line) => line.includes(text))
  }
}

const everyMinute = '* * * * *'

test('a healthy schedule logs nothing, and its instance queries the group once', async () => {
  const scene = new Scene({ schedule: everyMinute })
  await scene.passTo(2)
  expect([scene.runs, scene.log, scene.requests]).toEqual([['00:01', '00:02'], [], 1])
})

test('a schedule logs that it waits for a group, and runs when an idle group becomes reachable', async () => {
  const scene = new Scene({ schedule: everyMinute, groups: [] })
  await scene.passTo(1)
  expect(scene.logged('schedules and stored deferred calls are waiting')).not.toEqual([])
  expect(scene.requests).toBeLessThan(8)
  scene.groups = [main]
  await scene.passTo(2)
  expect(scene.runs).toEqual(['00:02'])
})

test('a stored job is logged as waiting for a group, and runs when the group becomes reachable', async () => {
  const scene = new Scene({ groups: [] })
  await scene.passTo(1)
  expect(scene.log).toEqual([])
  await scene.storeJob(main)
  await scene.passTo(2)
  expect(scene.logged('stored deferred calls are waiting')).not.toEqual([])
  scene.groups = [main]
  await scene.passTo(4)
  expect(scene.runs).toEqual(['deferred'])
})

test('a stored job runs when its group becomes reachable, although another group replied first', async () => {
  const scene = new Scene({})
  await scene.storeJob(second)
  await scene.passTo(1)
  scene.groups = [main, second]
  await scene.passTo(3)
  expect(scene.runs).toEqual(['deferred'])
})

test('an instance queries the groups again when it reconnects', async () => {
  const scene = new Scene({})
  await scene.passTo(0)
  scene.reconnect()
  await scene.passTo(1)
  expect(scene.requests).toBe(2)
})

test('a schedule logs once that the clock went back, and whether it continues', async () => {
  const scene = new Scene({ schedule: everyMinute })
  const setClock = (offsetMs: number): void => {
    for (const process of [scene.machine, scene.instance]) process.setWallOffset(offsetMs)
  }
  await scene.passTo(1)
  setClock(600 * minuteMs)
  await scene.passTo(2)
  setClock(0)
  await scene.passTo(4)
  expect(scene.runs).toEqual(['00:01', '10:02', '00:03', '00:04'])
  setClock(-600 * minuteMs)
  await scene.passTo(7)
  expect(scene.logged('which is in the future')).toEqual([
    expect.stringContaining('continues with the times that it skipped'),
    expect.stringContaining('does not run until then'),
  ])
  expect(scene.runs).toHaveLength(4)
})

test('a schedule logs which clock is behind the other', async () => {
  const scene = new Scene({ schedule: everyMinute })
  await scene.passTo(0)
  scene.instance.setWallOffset(-60 * minuteMs)
  await scene.passTo(3)
  expect(scene.log).toEqual([expect.stringContaining('follows the clock of the instance')])
})

test('a paused schedule stays paused, also within a period that it has skipped, and logs that once', async () => {
  const scene = new Scene({ schedule: everyMinute })
  await scene.passTo(0)
  for (const process of [scene.machine, scene.instance]) process.setWallOffset(600 * minuteMs)
  await scene.passTo(1)
  await scene.write(async (store) => {
    const from = (await store.read(main)).rows.get('tick')
    await store.move({ group: main, name: 'tick', from, to: { text: `${everyMinute} UTC`, lastMs: Infinity } })
  })
  for (const process of [scene.machine, scene.instance]) process.setWallOffset(0)
  await scene.passTo(4)
  expect([scene.runs, scene.logged('is paused').length]).toEqual([['10:01'], 1])
})

test.each([
  ['newest', '*/10 * * * *', ['00:20'], /skipped its times after \S+T00:00\S+ and before \S+T00:20/],
  ['none', { cron: '*/10 * * * *', missed: 'none' }, [], /skipped \S+T00:20:00.000Z, because .* missed: 'none'/],
] as const)(
  'a schedule with missed: %j logs the times that it skips after downtime',
  async (_, schedule, runs, line) => {
    const scene = new Scene({ schedule })
    await scene.passTo(0)
    scene.instance.crash()
    await scene.passTo(26)
    scene.instance.start()
    await scene.passTo(29)
    expect([scene.runs, scene.log]).toEqual([runs, [expect.stringMatching(line)]])
  },
)

test('a schedule whose runs no instance starts logs that, stops at 100 waiting runs, and recovers', async () => {
  const settings = { callsAtOnce: 0, callLookMs: 30_000 }
  const scene = new Scene({ schedule: everyMinute, settings })
  await scene.passTo(8)
  expect(scene.logged('every instance has callsAtOnce: 0')).toHaveLength(1)
  await scene.passTo(110)
  expect(scene.logged('adds no more runs, because 100 are already waiting')).toHaveLength(1)
  settings.callsAtOnce = 4
  scene.instance.crash()
  scene.instance.start()
  await scene.passTo(112)
  expect(scene.runs.filter((time) => time < '01:50')).toHaveLength(100)
  expect(scene.runs).toContain('01:52')
  expect(scene.logged('has skipped its times')).toEqual([
    expect.stringMatching(/after \S+T01:40\S+ and before \S+T01:5/),
  ])
})

test('a schedule whose runs hang stops adding runs, and resumes by itself when they succeed', async () => {
  const settings = { callsAtOnce: 1, callLookMs: 30_000, callBudgetMs: 10 * minuteMs }
  const scene = new Scene({ schedule: everyMinute, settings })
  scene.isHanging = true
  await scene.passTo(120)
  expect(scene.logged('adds no more runs')).not.toEqual([])
  scene.isHanging = false
  await scene.passTo(135)
  expect(scene.runs.filter((time) => time <= '02:00').length).toBeLessThan(105)
  expect(scene.runs).toContain('02:15')
  expect(scene.logged('has skipped its times')).not.toEqual([])
})

test('a schedule logs that its row stays locked', async () => {
  const scene = new Scene({ schedule: everyMinute })
  await scene.passTo(0)
  await scene.write(async (store) => {
    store.move = async () => false
  })
  await scene.passTo(2)
  expect(scene.log).toEqual([expect.stringContaining('stays locked')])
})
