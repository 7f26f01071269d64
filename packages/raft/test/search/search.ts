import { createHash } from 'node:crypto'
import type { Consensus } from '../../src/core/consensus.ts'
import type { Event } from '../../src/core/leader/event.ts'
import type { Message } from '../../src/core/leader/message.ts'
import { defaultSettings } from '../../src/core/leader/settings.ts'
import { createState, type RaftState } from '../../src/core/leader/state.ts'
import type { Entry, LogIndex, ReplicaId, Term } from '../../src/core/log/entry.ts'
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

interface Envelope {
  readonly from: ReplicaId
  readonly to: ReplicaId
  readonly message: Message
}

interface World {
  readonly replicas: readonly RaftState[]
  /** Messages that were sent, by their texts. One that never arrives is lost. */
  readonly inFlight: ReadonlyMap<string, Envelope>
  readonly candidates: readonly string[]
  readonly commands: number
  readonly before: World | undefined
  readonly step: string
}

const voters = ['n1', 'n2', 'n3'] as ReplicaId[]

/** No replica is in contact with a leader, so that any may start an election at any moment. */
const silenceMs = 1_000_000

/**
 * Visits every state of three replicas, nearest first: some may start an election, a leader takes commands, and messages arrive in any order or never.
 * Disks flush at once, and no replica dies.
 * @throws Error when there are more states than the bounds allow
 */
export function searchStates(consensus: Consensus, bounds: Bounds): Found {
  const { candidates, commands } = bounds
  const first: World = {
    replicas: voters.map(create),
    inFlight: new Map(),
    candidates,
    commands,
    before: undefined,
    step: '',
  }
  const seen = new Set([keyOf(first)])
  const queue = [first]
  let committed = 0
  for (let next = 0; next < queue.length; next++) {
    for (const world of successors(consensus, queue[next] as World)) {
      const key = keyOf(world)
      if (seen.has(key)) continue
      seen.add(key)
      queue.push(world)
      if (queue.length > bounds.maxStates) throw new Error(`There are more than ${bounds.maxStates} states.`)
      committed = Math.max(committed, ...world.replicas.map(({ commitIndex }) => commitIndex))
      const broken = violationOf(world)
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

function* successors(consensus: Consensus, world: World): Iterable<World> {
  const { replicas, inFlight, candidates, commands } = world
  for (const { id, role } of replicas) {
    if (role.kind === 'leader') {
      const event: Event = { kind: 'proposed', proposal: 1, command: Buffer.from(`${commands}`) }
      if (commands > 0) yield after(consensus, { ...world, commands: commands - 1 }, id, event, `${id} proposes`)
    } else if (candidates.includes(id)) {
      const event: Event = { kind: 'tick', elapsedMs: silenceMs, chance: 0 }
      yield after(
        consensus,
        { ...world, candidates: candidates.filter((other) => other !== id) },
        id,
        event,
        `${id} stands`,
      )
    }
  }
  for (const [text, { from, to, message }] of inFlight) {
    const rest = { ...world, inFlight: new Map([...inFlight].filter(([other]) => other !== text)) }
    yield after(consensus, rest, to, { kind: 'received', from, message }, `${from} → ${to} ${message.kind}`)
  }
}

/** Returns the world after an event at one replica, whose disk flushes at once. Pre-votes change no state, and arrive at once. */
function after(consensus: Consensus, world: World, at: ReplicaId, event: Event, step: string): World {
  const replicas = [...world.replicas]
  const inFlight = new Map(world.inFlight)
  const waiting: { readonly to: ReplicaId; readonly event: Event }[] = [{ to: at, event }]
  for (let turn = waiting.shift(); turn !== undefined; turn = waiting.shift()) {
    const { to: id } = turn
    const position = voters.indexOf(id)
    const before = replicas[position] as RaftState
    const state = before === world.replicas[position] ? cloneState(before) : before
    replicas[position] = state
    for (const effect of consensus.step(state, [turn.event])) {
      if (effect.kind === 'persist') waiting.unshift({ to: id, event: { kind: 'persisted', write: effect.write } })
      if (effect.kind !== 'send') continue
      const { to, message } = effect
      const isPreVote = message.kind === 'requestPreVote' || message.kind === 'preVoteReply'
      if (isPreVote) waiting.push({ to, event: { kind: 'received', from: id, message } })
      else inFlight.set(JSON.stringify([id, to, message], plain), { from: id, to, message })
    }
    expireTimers(state)
  }
  // A message of an older term than its receiver's changes nothing, but for the refusal that its sender may get. That is always lost.
  for (const [text, { to, message }] of inFlight) {
    if (message.term < (replicas[voters.indexOf(to)]?.hardState.term ?? 0)) inFlight.delete(text)
  }
  return { ...world, replicas, inFlight, before: world, step }
}

/**
 * Lets so much time pass that a replica waits for no leader and for no proposer. It then grants every pre-vote that it could grant at some time, so the search
 * includes elections that interrupt a takeover.
 */
function expireTimers(state: RaftState): void {
  Object.assign(state, { electionElapsedMs: 0, sinceLeaderMs: silenceMs, writes: 0, promising: undefined })
  if (state.role.kind === 'preparing') state.role.isStalled = true
}

/** Two worlds with the same key go on in the same ways. */
function keyOf({ replicas, inFlight, candidates, commands }: World): string {
  const text = JSON.stringify([replicas.map(textOfReplica), [...inFlight.keys()].toSorted(), candidates, commands])
  return createHash('sha256').update(text).digest('base64')
}

const texts = new WeakMap<RaftState, string>()

function textOfReplica(state: RaftState): string {
  const text = texts.get(state) ?? JSON.stringify(state, plain)
  texts.set(state, text)
  return text
}

function plain(name: string, value: unknown): unknown {
  if (name === 'settings') return undefined
  // The size and timing of pages do not matter, because even the smallest page holds all entries of a search.
  if (name === 'pages') return value !== undefined
  if (value instanceof Map) return [...value]
  return value instanceof Uint8Array ? Buffer.from(value).toString() : value
}

function violationOf({ replicas }: World): string | undefined {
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
