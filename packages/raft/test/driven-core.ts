import type { Consensus } from '../src/core/consensus.ts'
import type { Effect } from '../src/core/leader/effect.ts'
import type { Event } from '../src/core/leader/event.ts'
import { lastIndexOf, lastTermOf } from '../src/core/leader/log.ts'
import type { Message } from '../src/core/leader/message.ts'
import { defaultSettings, type RaftSettings } from '../src/core/leader/settings.ts'
import { createState, type RaftState } from '../src/core/leader/state.ts'
import type { Entry, LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import { raft } from '../src/core/raft/step.ts'
import { step } from './step.ts'

export interface DrivenCoreOptions {
  readonly id?: string
  readonly voters: readonly string[]
  readonly learners?: readonly string[]
  readonly entries?: readonly Entry[]
  readonly term?: number
  readonly settings?: Partial<RaftSettings>
  readonly consensus?: Consensus
}

/** A core that a test drives: its disk completes each write at once, and the test sends the messages of the others. */
export class DrivenCore {
  readonly state: RaftState
  readonly #consensus: Consensus
  /** The effects of the last event. */
  effects: readonly Effect[] = []

  constructor({
    id = 'n1',
    voters,
    learners = [],
    entries = [],
    term = 0,
    settings,
    consensus = raft,
  }: DrivenCoreOptions) {
    this.#consensus = consensus
    this.state = createState({
      id: id as ReplicaId,
      settings: { ...defaultSettings, ...settings },
      hardState: { term: term as Term, votedFor: undefined },
      appliedIndex: 0 as LogIndex,
      appliedTerm: 0 as Term,
      entries,
      membership: { index: 0 as LogIndex, voters: voters as ReplicaId[], learners: learners as ReplicaId[] },
      staged: undefined,
      chance: 0,
    })
  }

  get term(): Term {
    return this.state.hardState.term
  }

  /** Messages that the last event sent. */
  get sent(): readonly (Message & { readonly to: ReplicaId })[] {
    return this.effects.flatMap((effect) => (effect.kind === 'send' ? [{ ...effect.message, to: effect.to }] : []))
  }

  /** Processes events, then completes each write that they cause. */
  dispatch(...events: readonly Event[]): this {
    const effects: Effect[] = []
    let next = events
    for (;;) {
      const caused = step(this.#consensus, this.state, next)
      effects.push(...caused)
      const write = caused.find((effect) => effect.kind === 'persist')
      if (write?.kind !== 'persist') break
      next = [{ kind: 'persisted', write: write.write }]
    }
    this.effects = effects
    return this
  }

  tick(elapsedMs: number): this {
    return this.dispatch({ kind: 'tick', elapsedMs, chance: 0 })
  }

  receive(from: string, message: Message): this {
    return this.dispatch({ kind: 'received', from: from as ReplicaId, message })
  }

  propose(...commands: readonly string[]): this {
    return this.dispatch(
      ...commands.map((text, proposal): Event => ({ kind: 'proposed', proposal, command: Buffer.from(text) })),
    )
  }

  /** Starts an election with the votes of `voters`. */
  campaign(...voters: readonly string[]): this {
    this.tick(this.state.settings.electionTimeoutMinMs)
    const nextTerm = (this.term + 1) as Term
    for (const voter of voters) this.receive(voter, { kind: 'preVoteReply', term: nextTerm, granted: true })
    for (const voter of voters) this.receive(voter, { kind: 'voteReply', term: nextTerm, granted: true })
    return this
  }

  /** The others acknowledge the whole log. */
  acknowledge(...others: readonly string[]): this {
    const matchIndex = lastIndexOf(this.state.log)
    for (const other of others) {
      this.receive(other, { kind: 'appendReply', term: this.term, receivedIndex: matchIndex, matchIndex })
    }
    return this
  }

  /** The others reply to the last heartbeat. */
  answer(...others: readonly string[]): this {
    const { role, log } = this.state
    const round = role.kind === 'leader' ? role.round : 0
    const index = lastIndexOf(log)
    const { term } = this
    const holding = { sentIndex: index, receivedIndex: index, matchIndex: index }
    for (const other of others) this.receive(other, { kind: 'heartbeatReply', term, round, ...holding })
    return this
  }

  /** A leader of this term sends a heartbeat. */
  follow(leader: string, term: number): this {
    const log = { commitIndex: 0 as LogIndex, round: 1, sentIndex: 0 as LogIndex, matchIndex: 0 as LogIndex }
    return this.receive(leader, { kind: 'heartbeat', term: term as Term, ...log })
  }

  /** A candidate requests a vote with a log equal to this one. */
  receiveVoteRequest(candidate: string, term: number, isTransfer: boolean): this {
    const lastIndex = lastIndexOf(this.state.log)
    const lastTerm = lastTermOf(this.state.log)
    return this.receive(candidate, { kind: 'requestVote', term: term as Term, lastIndex, lastTerm, isTransfer })
  }
}
