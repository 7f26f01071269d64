import { describe, expect, test } from 'vitest'
import { encodeMessage } from '../src/core/leader/codec.ts'
import type { Event } from '../src/core/leader/event.ts'
import { restLeftMs } from '../src/core/leader/quiescence.ts'
import type { LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import type { Replica } from '../src/index.ts'
import { greeting } from '../src/replica/store-ages.ts'
import { DrivenCore } from './driven-core.ts'
import { command, Scene } from './scene.ts'

const longMs = 20_000

/** A group that has been idle for long. */
class IdleGroup {
  readonly scene: Scene
  leader = ''

  private constructor(size: number, mayRest: boolean) {
    this.scene = new Scene(size)
    this.scene.mayRest = mayRest
  }

  static async of(size: number, mayRest = true): Promise<IdleGroup> {
    const group = new IdleGroup(size, mayRest)
    const { id, replica } = await group.scene.leader()
    await group.scene.outcomes([replica.propose(command('a'))])
    await group.pass(longMs)
    group.leader = id
    return group
  }

  get followers(): readonly Replica<string>[] {
    return [...this.scene.replicas].filter(([id]) => id !== this.leader).map(([, replica]) => replica)
  }

  async pass(ms: number): Promise<void> {
    const { simulation } = this.scene
    await simulation.run({ untilMs: simulation.nowMs + ms })
  }

  killLeader(): void {
    this.scene.simulation.processes.get(this.leader)?.crash()
  }

  /** Time until another replica leads. */
  async successionMs(): Promise<number> {
    const { nowMs } = this.scene.simulation
    await this.scene.leader(this.leader)
    return this.scene.simulation.nowMs - nowMs
  }

  /** Timers and messages in ten seconds. */
  async countWakeUps(): Promise<number> {
    let count = 0
    this.scene.simulation.afterEachStep(() => {
      count += 1
    })
    await this.pass(10_000)
    return count
  }
}

test.each([
  [1, 30],
  [3, 120],
  [5, 250],
])('an idle group of %i hardly wakes up', async (size, most) => {
  const group = await IdleGroup.of(size)
  expect(await group.countWakeUps()).toBeLessThan(most)
  expect(group.scene.events.filter(({ kind }) => kind === 'lostLeadership')).toEqual([])
})

test('heartbeats pause only if all replicas understand it', async () => {
  const group = await IdleGroup.of(3, false)
  expect(await group.countWakeUps()).toBeGreaterThan(1_000)
  group.scene.mayRest = true
  await group.pass(longMs)
  expect(await group.countWakeUps()).toBeLessThan(120)
})

test('an idle group accepts work as fast as any', async () => {
  const { scene, leader } = await IdleGroup.of(3)
  const { nowMs } = scene.simulation
  const replica = scene.replicas.get(leader) as Replica<string>
  await scene.outcomes([replica.propose(command('b')), replica.confirmLeadership()])
  expect(scene.simulation.nowMs - nowMs).toBeLessThan(20)
})

describe('a quiescent leader that dies is replaced', () => {
  test('within half a second more than otherwise', async () => {
    const group = await IdleGroup.of(3)
    group.killLeader()
    expect(await group.successionMs()).toBeLessThan(800)
  })

  test('whatever other messages arrive meanwhile', async () => {
    const group = await IdleGroup.of(3)
    const { simulation, members } = group.scene
    const stranger = simulation.process('n9', ({ bus, clock }) => {
      const greet = (): void => {
        for (const id of members) bus.publish(`raft.n9.${id}`, encodeMessage(greeting))
        clock.after(100, greet)
      }
      greet()
    })
    stranger.start()
    group.killLeader()
    expect(await group.successionMs()).toBeLessThan(800)
  })

  test('also when the bus does not report that it is gone', async () => {
    const group = await IdleGroup.of(3)
    const others = group.scene.members.filter((id) => id !== group.leader)
    group.scene.simulation.network.partition([group.leader], others)
    expect(await group.successionMs()).toBeLessThan(1_800)
  })
})

describe('a quiescent leader', () => {
  const three = ['n1', 'n2', 'n3']
  const quiet = (core: DrivenCore): DrivenCore => core.tick(50).answer('n2', 'n3').tick(50).answer('n2', 'n3')
  const resting = (): DrivenCore =>
    quiet(new DrivenCore({ voters: three }).campaign('n2').dispatch({ kind: 'restPermitted' }).acknowledge('n2', 'n3'))
  const sentKinds = (core: DrivenCore): readonly string[] => core.sent.map(({ kind }) => kind)

  test('announces the pause', () => {
    const core = resting()
    expect(core.tick(50).sent).toEqual([])
    expect(sentKinds(core.tick(50))).toEqual(['rest', 'rest'])
  })

  test('does not pause before all replicas have the whole log', () => {
    const core = new DrivenCore({ voters: three })
      .campaign('n2')
      .dispatch({ kind: 'restPermitted' })
      .acknowledge('n2', 'n3')
    core.propose('a').acknowledge('n2')
    // It has received the entry, but its disk is slow.
    const received = { sentIndex: 2 as LogIndex, receivedIndex: 2 as LogIndex, matchIndex: 1 as LogIndex }
    for (let time = 0; time < 10; time += 1) {
      expect(sentKinds(core.tick(50))).toEqual(['heartbeat', 'heartbeat'])
      core.answer('n2').receive('n3', { kind: 'heartbeatReply', term: core.term, round: 1, ...received })
    }
  })

  test.each<[string, Event]>([
    ['a read', { kind: 'readRequested', read: 1 }],
    ['a proposal', { kind: 'proposed', proposal: 1, command: Buffer.from('a') }],
    ['another leader', { kind: 'transferRequested', transfer: 1, to: 'n2' as ReplicaId }],
  ])('is woken by a request for %s, and sends heartbeats as usual', (_, event) => {
    const core = resting()
    const kinds = [...sentKinds(core.dispatch(event)), ...sentKinds(core.tick(50))]
    expect(kinds).toContain('heartbeat')
    expect(kinds).not.toContain('rest')
  })

  test('sets no timer for the tiny rest that rounding leaves', () => {
    const { state } = resting().tick(50).tick(50).answer('n2', 'n3')
    expect(restLeftMs(state)).toBeGreaterThan(100)
    const { applyFlushMs } = state.settings
    const applied = { appliedIndex: 2 as LogIndex, appliedHandedIndex: 1 as LogIndex }
    expect(restLeftMs({ ...state, ...applied, sinceAppliedHandedMs: applyFlushMs - 50 })).toBeCloseTo(50)
    expect(restLeftMs({ ...state, ...applied, sinceAppliedHandedMs: applyFlushMs - 1e-12 })).toBe(0)
  })

  test('is woken by a replica without a leader', () => {
    const core = resting()
    const [lastIndex, lastTerm] = [0 as LogIndex, 0 as Term]
    core.receive('n3', { kind: 'requestPreVote', term: 1 as Term, lastIndex, lastTerm }).tick(50)
    expect(sentKinds(core)).toEqual(['heartbeat', 'heartbeat'])
  })
})
