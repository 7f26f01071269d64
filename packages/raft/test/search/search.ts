import type { Consensus } from '../../src/core/consensus.ts'
import type { Event } from '../../src/core/leader/event.ts'
import type { Message } from '../../src/core/leader/message.ts'
import { defaultSettings } from '../../src/core/leader/settings.ts'
import { createState, type RaftState } from '../../src/core/leader/state.ts'
import type { Entry, LogIndex, ReplicaId, Term } from '../../src/core/log/entry.ts'
import { step as runStep } from '../step.ts'
import { cloneState } from './clone-state.ts'

/** How much happens in a world. Its size grows fast with each. */
export interface Bounds {
  /** Replicas that may start an election, each once. */
  readonly candidates: readonly string[]
  readonly commands: number
  /** A search with more states ends without a result. */
  readonly maxStates: number
}

export interface Found {
  readonly states: number
  /** What broke a guarantee, with the shortest way there. */
  readonly counterexample: readonly string[] | undefined
  /** The most entries that a replica has committed in some state. */
  readonly committed: number
}

/** An event at one replica. */
interface Turn {
  readonly to: ReplicaId
  readonly event: Event
}

/** A message that was sent. Equal messages are one object, with one number. */
interface Envelope extends Turn {
  readonly number: number
  readonly from: ReplicaId
  readonly message: Message
}

/** A state of one replica. Equal states are one object, with one number, so that each step is computed only once. */
interface Replica {
  readonly number: number
  readonly state: RaftState
  readonly steps: Map<Turn, Step>
}

interface Step {
  readonly next: Replica
  readonly flushes: readonly Turn[]
  readonly sent: readonly Envelope[]
}

interface World {
  readonly replicas: readonly Replica[]
  /** Messages that were sent. One that never arrives is lost. */
  readonly inFlight: readonly Envelope[]
  readonly candidates: readonly string[]
  readonly commands: number
  readonly before: World | undefined
  readonly step: string
}

const voters = ['n1', 'n2', 'n3'] as ReplicaId[]

/** No replica is in contact with a leader, so that any may start an election at any moment. */
const silenceMs = 1_000_000

/**
 * Visits every state of three replicas, nearest first: some may start an election, a leader takes commands, and
 * messages arrive in any order or never. Disks flush at once, and no replica dies.
 * @throws Error when there are more states than the bounds allow
 */
export function searchStates(consensus: Consensus, bounds: Bounds): Found {
  const { candidates, commands } = bounds
  const steps = new Steps(consensus)
  const first: World = {
    replicas: voters.map((id) => steps.replicaOf(create(id))),
    inFlight: [],
    candidates,
    commands,
    before: undefined,
    step: '',
  }
  const seen = new Set([keyOf(first)])
  const queue = [first]
  let committed = 0
  for (let next = 0; next < queue.length; next++) {
    for (const world of successors(steps, queue[next] as World)) {
      const key = keyOf(world)
      if (seen.has(key)) continue
      seen.add(key)
      queue.push(world)
      if (queue.length > bounds.maxStates) throw new Error(`There are more than ${bounds.maxStates} states.`)
      committed = Math.max(committed, ...world.replicas.map(({ state }) => state.commitIndex))
      const broken = violationOf(world.replicas.map(({ state }) => state))
      if (broken !== undefined) return { states: queue.length, committed, counterexample: [...wayTo(world), broken] }
    }
  }
  return { states: queue.length, committed, counterexample: undefined }
}

function create(id: ReplicaId): RaftState {
  const none = { index: 0 as LogIndex, term: 0 as Term }
  return createState({
    id,
    settings: defaultSettings,
    hardState: { term: none.term, votedFor: undefined },
    appliedIndex: none.index,
    appliedTerm: none.term,
    entries: [],
    membership: { index: none.index, voters, learners: [] },
    staged: undefined,
    chance: 0,
  })
}

function* successors(steps: Steps, world: World): Iterable<World> {
  const { replicas, inFlight, candidates, commands } = world
  for (const { state } of replicas) {
    const { id, role } = state
    if (role.kind === 'leader') {
      if (commands === 0) continue
      const turn = steps.turnOf(id, { kind: 'proposed', proposal: 1, command: Buffer.from(`${commands}`) })
      yield after(steps, { ...world, commands: commands - 1 }, turn, `${id} proposes`)
    } else if (candidates.includes(id)) {
      const turn = steps.turnOf(id, { kind: 'tick', elapsedMs: silenceMs, chance: 0 })
      yield after(steps, { ...world, candidates: candidates.filter((other) => other !== id) }, turn, `${id} stands`)
    }
  }
  for (const envelope of inFlight) {
    const rest = { ...world, inFlight: inFlight.filter((other) => other !== envelope) }
    yield after(steps, rest, envelope, `${envelope.from} → ${envelope.to} ${envelope.message.kind}`)
  }
}

/**
 * Returns the world after an event at one replica, whose disk flushes at once. Pre-votes change no state, and arrive at
 * once.
 */
function after(steps: Steps, world: World, first: Turn, step: string): World {
  const replicas = [...world.replicas]
  const inFlight = [...world.inFlight]
  const waiting = [first]
  for (let turn = waiting.shift(); turn !== undefined; turn = waiting.shift()) {
    const position = voters.indexOf(turn.to)
    const { next, flushes, sent } = steps.take(replicas[position] as Replica, turn)
    replicas[position] = next
    for (const flush of flushes) waiting.unshift(flush)
    for (const envelope of sent) {
      const { kind } = envelope.message
      if (kind === 'requestPreVote' || kind === 'preVoteReply') waiting.push(envelope)
      else if (!inFlight.includes(envelope)) inFlight.push(envelope)
    }
  }
  // A message of an older term than its receiver's changes nothing, but for the refusal that its sender may get. That
  // is always lost.
  const isCurrent = ({ to, message }: Envelope): boolean =>
    message.term >= (replicas[voters.indexOf(to)]?.state.hardState.term ?? 0)
  return { ...world, replicas, inFlight: inFlight.filter(isCurrent), before: world, step }
}

/** The steps of the replicas. A core is pure, so the same state and event always give the same result. */
class Steps {
  readonly #consensus: Consensus
  readonly #replicas = new Map<string, Replica>()
  readonly #turns = new Map<string, Turn>()
  readonly #envelopes = new Map<string, Envelope>()

  constructor(consensus: Consensus) {
    this.#consensus = consensus
  }

  replicaOf(state: RaftState): Replica {
    return intern(this.#replicas, state, (number) => ({ number, state, steps: new Map() }))
  }

  turnOf(to: ReplicaId, event: Event): Turn {
    return intern(this.#turns, [to, event], () => ({ to, event }))
  }

  take(replica: Replica, turn: Turn): Step {
    const known = replica.steps.get(turn)
    if (known !== undefined) return known
    const state = cloneState(replica.state)
    const flushes: Turn[] = []
    const sent: Envelope[] = []
    for (const effect of runStep(this.#consensus, state, [turn.event])) {
      if (effect.kind === 'persist') flushes.push(this.turnOf(state.id, { kind: 'persisted', write: effect.write }))
      if (effect.kind === 'send') sent.push(this.#envelopeOf(state.id, effect.to, effect.message))
    }
    expireTimers(state)
    const step = { next: this.replicaOf(state), flushes, sent }
    replica.steps.set(turn, step)
    return step
  }

  #envelopeOf(from: ReplicaId, to: ReplicaId, message: Message): Envelope {
    const event: Event = { kind: 'received', from, message }
    return intern(this.#envelopes, [to, event], (number) => ({ number, from, to, message, event }))
  }
}

/** Returns the table's item for a value, and creates it if no equal value came before. */
function intern<Item>(table: Map<string, Item>, value: unknown, createItem: (number: number) => Item): Item {
  const text = JSON.stringify(value, plain)
  const item = table.get(text) ?? createItem(table.size)
  table.set(text, item)
  return item
}

/**
 * Lets so much time pass that a replica waits for no leader and for no proposer. It then grants every pre-vote that it
 * could grant at some time, so the search includes elections that interrupt a takeover.
 */
function expireTimers(state: RaftState): void {
  Object.assign(state, { electionElapsedMs: 0, sinceLeaderMs: silenceMs, writes: 0, promising: undefined })
  if (state.role.kind === 'preparing') state.role.isStalled = true
}

/** Two worlds with the same key go on in the same ways. */
function keyOf({ replicas, inFlight, candidates, commands }: World): string {
  const messages = inFlight.map(({ number }) => number).sort((one, other) => one - other)
  return JSON.stringify([replicas.map(({ number }) => number), messages, candidates, commands])
}

function plain(this: Record<string, unknown>, name: string, value: unknown): unknown {
  if (name === 'settings') return undefined
  // The size and timing of pages do not matter, because even the smallest page holds all entries of a search.
  if (name === 'pages') return value !== undefined
  if (value instanceof Map) return [...value]
  // `value` has passed through `toJSON`, which would make a `Buffer` differ from a `Uint8Array` with the same bytes.
  const original = this[name]
  return original instanceof Uint8Array ? Buffer.from(original).toString() : value
}

function violationOf(replicas: readonly RaftState[]): string | undefined {
  for (const one of replicas) {
    for (const other of replicas) {
      if (one === other) continue
      const isNewer = one.role.kind === 'leader' && one.role.term >= other.hardState.term
      if (isNewer && other.role.kind === 'leader' && other.role.term === one.hardState.term) return 'two lead in a term'
      const last = isNewer ? other.commitIndex : Math.min(one.commitIndex, other.commitIndex)
      for (let index = 0; index < last; index++) {
        if (textOf(one.log.entries[index]) !== textOf(other.log.entries[index]))
          return `${one.id} lacks entry ${index + 1}, which ${other.id} has committed`
      }
    }
  }
  return undefined
}

function textOf(entry: Entry | undefined): string {
  return entry === undefined ? 'none' : `${entry.kind} ${Buffer.from(entry.command).toString()}`
}

function wayTo(world: World): readonly string[] {
  return world.before === undefined ? [] : [...wayTo(world.before), world.step]
}
