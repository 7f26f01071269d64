import { expect, test } from 'vitest'
import { lastIndexOf } from '../src/core/leader/log.ts'
import { defaultSettings } from '../src/core/leader/settings.ts'
import type { Progress } from '../src/core/leader/state.ts'
import { appliedMembershipOf, type Leader } from '../src/core/leader/state.ts'
import type { LogIndex, ReplicaId } from '../src/core/log/entry.ts'
import { maxKeyLength } from '../src/core/log/space.ts'
import type { StateImageHeader } from '../src/core/log/state-image.ts'
import { DrivenCore } from './driven-core.ts'
import { command, Scene } from './scene.ts'

const late = 'n3' as ReplicaId
const { heartbeatMs, catchUpPatienceMs } = defaultSettings

/**
 * A leader whose follower `n3` has just installed a state image up to `index`, and lacks `behind` entries that were
 * written meanwhile.
 */
function afterStateImage(index: number, behind: number): DrivenCore {
  const core = new DrivenCore({ voters: ['n1', 'n2', late] }).campaign('n2')
  write(core, index - lastIndexOf(core.state.log))
  core.dispatch({ kind: 'compacted', to: late, prevIndex: 0 as LogIndex })
  core.dispatch({ kind: 'stateImageRead', to: late, header: headerAt(core, index), after: '', values: [], done: true })
  write(core, behind)
  return holds(core, index)
}

function headerAt({ state, term }: DrivenCore, index: number): StateImageHeader {
  return { index: index as LogIndex, term, membership: appliedMembershipOf(state) }
}

function write(core: DrivenCore, entries: number): void {
  core.propose(...Array.from({ length: entries }, (_, at) => `${at}`)).acknowledge('n2')
}

/** The late follower acknowledges the log up to there. */
function holds(core: DrivenCore, index: number): DrivenCore {
  const matchIndex = index as LogIndex
  return core.receive(late, { kind: 'appendReply', term: core.term, receivedIndex: matchIndex, matchIndex })
}

/** Time passes, while the other follower replies. */
function pass(core: DrivenCore, elapsedMs: number): void {
  for (let passedMs = 0; passedMs < elapsedMs; passedMs += heartbeatMs) core.tick(heartbeatMs).answer('n2')
}

/** The index after which followers need the log; undefined when none does. */
function neededIndex(core: DrivenCore): LogIndex | undefined {
  core.propose('next')
  const written = core.effects.find((effect) => effect.kind === 'persist')
  if (written?.kind !== 'persist') throw new Error('a proposal is written')
  return written.neededIndex
}

test('the log is retained for a follower with a state image, from its acknowledged index on', () => {
  const core = afterStateImage(10, 200)
  expect(neededIndex(core)).toBe(10)
  holds(core, 90)
  expect(neededIndex(core)).toBe(90)
})

test('no log is retained for followers without a state image, however far they are behind', () => {
  const core = new DrivenCore({ voters: ['n1', 'n2', late] }).campaign('n2')
  write(core, 200)
  expect(neededIndex(core)).toBeUndefined()
})

test('the log is retained while the follower closes a sixteenth of its gap in time, and for a while afterwards', () => {
  const core = afterStateImage(10, 160)
  pass(core, catchUpPatienceMs - heartbeatMs)
  holds(core, 10 + 10 + 1)
  pass(core, catchUpPatienceMs)
  expect(neededIndex(core)).toBe(21)
  pass(core, heartbeatMs)
  expect(neededIndex(core)).toBeUndefined()
})

test('the leader gives up on a follower that closes only a sixteenth of its gap in that time', () => {
  const core = afterStateImage(10, 160)
  pass(core, catchUpPatienceMs - heartbeatMs)
  holds(core, 10 + 10)
  pass(core, heartbeatMs)
  expect(neededIndex(core)).toBeUndefined()
})

test('no log is retained for a follower that has caught up', () => {
  const core = afterStateImage(10, 160)
  holds(core, lastIndexOf(core.state.log))
  pass(core, catchUpPatienceMs)
  expect(neededIndex(core)).toBe(170)
  pass(core, heartbeatMs)
  expect(neededIndex(core)).toBeUndefined()
})

test('a follower that falls back and makes up for it has made no progress', () => {
  const core = afterStateImage(10, 200)
  for (let index = 60; index < 60 + 4 * 50; index += 50) {
    write(core, 100)
    pass(core, heartbeatMs)
    holds(core, index)
    pass(core, catchUpPatienceMs / 4 - 2 * heartbeatMs)
    expect(neededIndex(core)).toBe(index)
  }
  pass(core, 8 * heartbeatMs)
  expect(neededIndex(core)).toBeUndefined()
})

test('a follower that needs another state image needs nothing of the log', () => {
  const core = afterStateImage(10, 200)
  expect(neededIndex(core)).toBe(10)
  const { nextIndex } = (core.state.role as Leader).followers.get(late) as Progress
  core.dispatch({ kind: 'compacted', to: late, prevIndex: (nextIndex - 1) as LogIndex })
  expect(neededIndex(core)).toBeUndefined()
})

test('a replica that lost the leadership keeps no log for others', () => {
  const core = afterStateImage(10, 200)
  core.follow('n2', core.term + 1)
  core.dispatch({ kind: 'received', from: 'n2' as ReplicaId, message: appendTo(core) })
  const written = core.effects.find((effect) => effect.kind === 'persist')
  expect(written).toMatchObject({ neededIndex: undefined })
})

function appendTo({ state, term }: DrivenCore): Parameters<DrivenCore['receive']>[1] {
  const prevIndex = lastIndexOf(state.log)
  const entry = { kind: 'command', index: (prevIndex + 1) as LogIndex, term, command: command('theirs') } as const
  const prevTerm = state.log.entries.at(-1)?.term as typeof term
  return { kind: 'append', term, prevIndex, prevTerm, entries: [entry], commitIndex: state.commitIndex }
}

test('if two followers catch up, the log is retained for the one that is further behind', () => {
  const core = afterStateImage(10, 200)
  const early = 'n4' as ReplicaId
  core
    .dispatch({ kind: 'changeProposed', proposal: 0, change: { kind: 'addLearner', replica: early } })
    .acknowledge('n2')
  const at = lastIndexOf(core.state.log)
  core.dispatch({ kind: 'compacted', to: early, prevIndex: at })
  core.dispatch({ kind: 'stateImageRead', to: early, header: headerAt(core, at), after: '', values: [], done: true })
  core.receive(early, { kind: 'appendReply', term: core.term, receivedIndex: at, matchIndex: at })
  expect(neededIndex(core)).toBe(10)
  holds(core, at + 1)
  expect(neededIndex(core)).toBe(at)
})

test('a follower under load needs one state image, though more is written meanwhile than the log retains', async () => {
  const scene = new Scene(3, { retainedEntries: 4, applyFlushEntries: 1, entriesInMemory: 2, maxAppendBytes: 4096 })
  const { id, replica } = await scene.leader()
  const absent = scene.members.find((member) => member !== id) as ReplicaId
  const process = scene.simulation.processes.get(absent)
  process?.crash()
  const load = async (round: number): Promise<void> => {
    await scene.outcomes([1, 2, 3].map((at) => replica.propose(command(`${round}.${at}`.padEnd(maxKeyLength / 2)))))
  }
  for (let round = 0; round < 100; round++) await load(round)
  process?.start()
  const hasCaughtUp = (): boolean => {
    const follower = scene.replicas.get(absent)?.status()
    return follower !== undefined && replica.status().lastIndex - follower.lastIndex <= 8
  }
  for (let round = 100; !hasCaughtUp(); round++) {
    expect(round).toBeLessThan(1000)
    await load(round)
  }
  expect(scene.events.filter(({ kind, on }) => kind === 'snapshotInstalled' && on === absent)).toHaveLength(1)
})
