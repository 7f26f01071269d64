import { Simulation } from '@verdict/runtime/simulated'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { encodeMessage } from '../src/core/leader/codec.ts'
import type { Append, Message } from '../src/core/leader/message.ts'
import type { RaftEvent } from '../src/core/leader/observer-event.ts'
import type { ConsensusName, LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import { checksumAfter } from '../src/core/log/state-image.ts'
import { RunningReplica } from '../src/replica/replica.ts'
import { initSimulatedStore, openSimulatedStore } from '../src/store/simulated-store.ts'
import { DrivenCore } from './driven-core.ts'
import { forgery } from './forgery.ts'
import { machine } from './scene.ts'

const three = ['n1', 'n2', 'n3']

function contradictingSenders({ effects }: DrivenCore): readonly string[] {
  return effects.flatMap((effect) =>
    effect.kind === 'notice' && effect.event.kind === 'disbelieved' ? [effect.event.replica] : [],
  )
}

function append(term: number, prevIndex: number, prevTerm: number, terms: readonly number[], commit: number): Append {
  const entries = terms.map((entryTerm, position) => {
    const index = (prevIndex + position + 1) as LogIndex
    return { term: entryTerm as Term, index, kind: 'command', command: Buffer.from(`${entryTerm}`) } as const
  })
  const at = { prevIndex: prevIndex as LogIndex, prevTerm: prevTerm as Term, commitIndex: commit as LogIndex }
  return { kind: 'append', term: term as Term, ...at, entries }
}

function chunk(term: number, index: number, snapshotTerm = term): Message {
  const membership = { index: 0 as LogIndex, voters: three as ReplicaId[], learners: [] }
  const header = { index: index as LogIndex, term: snapshotTerm as Term, membership }
  return {
    kind: 'snapshotChunk',
    term: term as Term,
    header,
    after: '',
    values: [],
    checksum: checksumAfter(0, []),
    done: true,
  }
}

describe('a message that contradicts certain knowledge is dropped and reported', () => {
  test('a second leader of a term, at a follower and at the first leader', () => {
    const follower = new DrivenCore({ voters: three }).follow('n2', 1).follow('n3', 1)
    expect(contradictingSenders(follower)).toEqual(['n3'])
    expect(follower.sent).toEqual([])
    const leader = new DrivenCore({ voters: three }).campaign('n2').follow('n3', 1)
    expect(contradictingSenders(leader)).toEqual(['n3'])
    expect(leader.state.role.kind).toBe('leader')
  })

  test.each([
    ['after the position', append(2, 1, 1, [2, 2], 0)],
    ['at the position', append(2, 2, 2, [2], 0)],
    ['at the end of an old append', append(2, 0, 0, [1, 2], 0)],
  ])('a later leader with another entry where one is committed, %s', (_, forged) => {
    const core = new DrivenCore({ voters: three }).receive('n2', append(1, 0, 0, [1, 1], 2))
    expect(core.state.commitIndex).toBe(2)
    core.receive('n3', forged)
    expect(contradictingSenders(core)).toEqual(['n3'])
    expect(core.state.log.entries.map(({ term }) => term)).toEqual([1, 1])
  })

  test('a leader that takes back an entry of its own term', () => {
    const core = new DrivenCore({ voters: three, term: 1 }).receive('n2', append(2, 0, 0, [1, 1], 0))
    core.receive('n2', append(2, 1, 1, [2], 0))
    expect(contradictingSenders(core)).toEqual(['n2'])
  })

  test('a follower with more entries than its leader', () => {
    const core = new DrivenCore({ voters: three }).campaign('n2')
    const more = { receivedIndex: 2 as LogIndex, matchIndex: 2 as LogIndex }
    core.receive('n2', { kind: 'appendReply', term: core.term, ...more })
    expect(contradictingSenders(core)).toEqual(['n2'])
    core.receive('n2', { kind: 'heartbeatReply', term: core.term, round: 1, sentIndex: 2 as LogIndex, ...more })
    expect(contradictingSenders(core)).toEqual(['n2'])
    expect(core.state.commitIndex).toBe(0)
  })

  test("a state image that contradicts its leader's log", () => {
    const core = new DrivenCore({ voters: three, term: 1 })
      .receive('n2', append(2, 0, 0, [1, 1], 0))
      .receive('n2', chunk(2, 2))
    expect(contradictingSenders(core)).toEqual(['n2'])
    expect(core.state.incoming).toBeUndefined()
  })
})

describe('a replica that is installing a state image, and so lacks committed entries,', () => {
  const installing = (): DrivenCore => new DrivenCore({ voters: three, term: 1 }).receive('n2', chunk(1, 5))

  test('starts no election, even at the request of a leader', () => {
    const core = installing()
    expect(core.state.incoming?.phase).toBe('installing')
    expect(core.receive('n2', { kind: 'timeoutNow', term: 1 as Term }).sent).toEqual([])
    expect(core.tick(5000).sent).not.toContainEqual(expect.objectContaining({ kind: 'requestPreVote' }))
    expect(core.state.role.kind).toBe('follower')
  })

  test('accepts no other state image, not even one that its old log has', () => {
    const { entries } = append(1, 0, 0, [1, 1, 1], 0)
    const core = new DrivenCore({ voters: three, term: 1, entries })
      .receive('n2', chunk(2, 2))
      .receive('n2', chunk(2, 3, 1))
    expect(core.sent).toEqual([])
    expect(core.state.commitIndex).toBe(0)
  })
})

type Act =
  | { readonly kind: 'receive'; readonly from: string; readonly forge: (replica: RunningReplica<string>) => Message }
  | { readonly kind: 'wait'; readonly ms: number }
  | { readonly kind: 'call'; readonly call: (replica: RunningReplica<string>) => Promise<unknown> }

const act: fc.Arbitrary<Act> = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      kind: fc.constant('receive' as const),
      from: fc.constantFrom('n2', 'n2', 'n3', 'n9'),
      forge: forgery,
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('wait' as const), ms: fc.constantFrom(0, 1, 50, 600, 1100) }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('call' as const),
      call: fc.constantFrom<((replica: RunningReplica<string>) => Promise<unknown>)[]>(
        (replica) => replica.propose(Buffer.from('p')),
        (replica) => replica.confirmLeadership(),
        (replica) => replica.removeReplica('n1' as ReplicaId),
        (replica) => replica.removeReplica('n3' as ReplicaId),
        (replica) => replica.addReplica('n9' as ReplicaId),
        (replica) => replica.transferLeadership('n2' as ReplicaId),
      ),
    }),
  },
)

/** Sends a replica forged messages in the name of the others, which do not run. */
async function sendForgeries(
  acts: readonly Act[],
  members: readonly ReplicaId[],
  consensus: ConsensusName,
): Promise<readonly RaftEvent[]> {
  const simulation = new Simulation({ seed: 1 })
  const events: RaftEvent[] = []
  const id = 'n1' as ReplicaId
  const subject = (from: string, to: string): string => `raft.${from}.${to}`
  let replica: RunningReplica<string> | undefined
  const process = simulation.process(id, (world) => {
    replica = new RunningReplica({
      id,
      store: openSimulatedStore({ disk: world.disk, group: 'g', replica: id, members }),
      machine,
      world,
      settings: { entriesInMemory: 1, retainedEntries: 1 },
      subject,
      onEvent: (event) => events.push(event),
    })
  })
  const forger = simulation.process('forger', () => {})
  initSimulatedStore({ disk: process.disk, group: 'g', replica: id, members, consensus })
  process.start()
  forger.start()
  await simulation.run({ untilMs: 1 })
  for (const next of acts) {
    if (replica === undefined) throw new Error('The replica runs.')
    if (next.kind === 'wait') await simulation.run({ untilMs: simulation.nowMs + next.ms })
    else if (next.kind === 'call') next.call(replica).catch(() => {})
    else {
      forger.world.bus.publish(subject(next.from, id), encodeMessage(next.forge(replica)))
      await simulation.run({ untilMs: simulation.nowMs + 2 })
    }
  }
  await simulation.run({ untilMs: simulation.nowMs + 2_000 })
  return events
}

test.each([
  ['voter', ['n1', 'n2', 'n3'], 'raft'],
  ['only replica', ['n1'], 'raft'],
  ['replica that joins', [], 'raft'],
  ['voter on Paxos', ['n1', 'n2', 'n3'], 'paxos'],
] as const)('no message of others, true or forged, makes a %s fail', async (_, members, consensus) => {
  await fc.assert(
    fc.property(fc.array(act, { minLength: 1, maxLength: 40 }), async (acts) => {
      const failed = (await sendForgeries(acts, members as readonly string[] as readonly ReplicaId[], consensus)).find(
        ({ kind }) => kind === 'failed',
      )
      if (failed?.kind === 'failed') throw failed.error
    }),
    { numRuns: 200 },
  )
})
