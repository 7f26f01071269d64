import { decodeCommand } from '@verdict/coordinator/internal'
import type { Message, Outcome, TransactionId } from '@verdict/protocol'
import type { TraceEntry } from '@verdict/runtime/simulated'
import {
  type LaneKind,
  type MessageEvent,
  makePicture,
  type Picture,
  type PictureEvent,
  type WorkEvent,
} from '../../packages/cli/src/picture/picture.ts'
import { decodeMessage } from '../../packages/raft/test/decode-message.ts'
import { isRaftMessage, readMessage } from './read-message.ts'
import type { System } from './system.ts'

/** A message as it was sent, with all that the trace has of its copies. */
interface Sent {
  readonly at: number
  readonly from: string
  readonly subject: string
  readonly payload: Uint8Array
  readonly copies: TraceEntry[]
}

interface DecidedAt {
  readonly at: number
  /** The leader. */
  readonly lane: string
  readonly outcome: Outcome
}

/** The content of a message about one transaction. */
interface Content {
  readonly type: Message['type']
  readonly text: string
}

/** Records the messages, flushes, crashes and decisions of a history, and makes a picture of one transaction. */
export class HistoryRecorder {
  readonly #system: System
  readonly #sent: Sent[] = []
  readonly #copiesOf = new Map<Uint8Array, TraceEntry[]>()
  readonly #processes: TraceEntry[] = []
  readonly #flushes: TraceEntry[] = []
  readonly #decided = new Map<TransactionId, DecidedAt>()

  constructor(system: System) {
    const { simulation } = system
    this.#system = system
    simulation.network.observe(({ from, subject, payload }) => {
      const copies: TraceEntry[] = []
      this.#copiesOf.set(payload, copies)
      this.#sent.push({ at: simulation.nowMs, from, subject, payload, copies })
    })
    simulation.trace.observe((entry) => {
      if (entry.payload !== undefined) this.#copiesOf.get(entry.payload)?.push(entry)
      else if (entry.kind === 'flush') this.#flushes.push(entry)
      else if (['crash', 'power-cut', 'start', 'pause', 'resume'].includes(entry.kind)) this.#processes.push(entry)
    })
    system.onEvent((lane, event) => {
      if (event.kind === 'decided' && !this.#decided.has(event.id))
        this.#decided.set(event.id, { at: simulation.nowMs, lane, outcome: event.outcome })
    })
  }

  /** The transactions that the group has decided, in this order. */
  get decided(): readonly TransactionId[] {
    return [...this.#decided.keys()]
  }

  /** A picture of one transaction, from its first message to its last. */
  picture(id: TransactionId): Picture {
    const about = this.#sent.flatMap((sent) => {
      const message = readMessage(sent)
      const content = message && contentFor(message, id)
      return content === undefined ? [] : [{ sent, content }]
    })
    const begin = about[0]?.sent.at ?? 0
    const end = Math.max(begin, ...about.map(({ sent }) => sent.at))
    const messages = about.flatMap(({ sent, content }) => copies(sent, content.text))
    const outcome = this.#decided.get(id)
    const events: readonly PictureEvent[] = [
      ...(outcome === undefined ? [] : [decidedEvent(outcome)]),
      ...messages,
      ...this.#log(id, begin, end),
      ...this.#locks(about, end),
    ]
    const lanes = new Set(events.flatMap((event) => (event.kind === 'message' ? [event.from, event.to] : [event.lane])))
    const lives = this.#processes
      .filter(({ atMs, from }) => atMs >= begin && atMs <= end && lanes.has(from))
      .map(({ atMs, from, kind }) => lifeEvent(atMs, from, kind))
    return makePicture(
      `Seed ${this.#system.simulation.seed}: ${id}, ${outcome?.outcome ?? 'not decided by the group'}`,
      'ms',
      [...events, ...lives],
      (lane) => this.#kindOf(lane),
    )
  }

  /** How the decision reaches the disks of the replicas. */
  #log(id: TransactionId, begin: number, end: number): readonly PictureEvent[] {
    const appends = this.#sent
      .filter((sent) => sent.at >= begin && sent.at <= end && isRaftMessage(sent) && hasDecision(sent.payload, id))
      .flatMap((sent) => copies(sent, 'append the decision'))
    const received = new Map<string, number>()
    for (const { from, to, at, arrived } of appends) {
      if (!received.has(from)) received.set(from, at)
      if (to !== undefined && arrived !== undefined && !received.has(to)) received.set(to, arrived)
    }
    const flushes = [...received].flatMap(([lane, since]): readonly WorkEvent[] => {
      const flush = this.#flushes.find(({ from, sentMs = 0 }) => from === lane && sentMs >= since)
      if (flush?.sentMs === undefined) return []
      return [{ kind: 'work', at: flush.sentMs, until: flush.atMs, lane, what: 'flush', text: 'flush the decision' }]
    })
    return [...appends, ...flushes]
  }

  /**
   * How long the branches held locks: from the first request that opened one until the participant has applied the
   * outcome, or dropped it.
   */
  #locks(about: readonly { readonly sent: Sent; readonly content: Content }[], end: number): readonly WorkEvent[] {
    const open = new Map<string, { readonly since: number; isPrepared: boolean }>()
    const locks: WorkEvent[] = []
    const close = (lane: string, until: number): void => {
      const at = open.get(lane)?.since
      if (at === undefined) return
      locks.push({ kind: 'work', at, until, lane, what: 'locks', text: 'holds locks' })
      open.delete(lane)
    }
    const steps = about.flatMap(({ sent, content }) => [
      ...sent.copies.flatMap(({ kind, atMs, to }) =>
        kind === 'deliver' && to !== undefined ? [{ at: atMs, lane: to, does: 'receives', ...content }] : [],
      ),
      { at: sent.at, lane: sent.from, does: 'sends', ...content },
    ])
    const deaths = this.#processes
      .filter(({ kind }) => kind === 'crash' || kind === 'power-cut')
      .map(({ atMs, from }) => ({ at: atMs, lane: from, does: 'dies', type: undefined, text: '' }))
    for (const { at, lane, does, type, text } of [...steps, ...deaths].toSorted((one, other) => one.at - other.at)) {
      const branch = open.get(lane)
      const service = lane.replace(/-\d+$/, '')
      const others = [...open.keys()].filter((name) => name.replace(/-\d+$/, '') === service)
      if (this.#kindOf(lane) !== 'participant') continue
      if (does === 'receives' && (type === 'call' || type === 'alone' || (type === 'prepare' && others.length === 0))) {
        if (branch === undefined) open.set(lane, { since: at, isPrepared: false })
      } else if (does === 'sends' && (type === 'ack' || type === 'loneDecided'))
        for (const name of others) close(name, at)
      else if (does === 'sends' && type === 'vote' && text.includes('prepared') && branch !== undefined)
        branch.isPrepared = true
      else if (does === 'sends' && type === 'vote' && !text.includes('busy')) close(lane, at)
      else if (does === 'dies' && branch?.isPrepared === false) close(lane, at)
    }
    for (const lane of open.keys()) close(lane, end)
    return locks
  }

  #kindOf(lane: string): LaneKind | undefined {
    if (this.#system.group.hasHad(lane)) return 'replica'
    return this.#system.banks.some(({ instances }) => instances.some(({ name }) => name === lane))
      ? 'participant'
      : 'client'
  }
}

/**
 * One arrow for each copy of a message that arrived, or one that was lost. A message without a copy went to a process
 * that died meanwhile.
 */
function copies({ at, from, copies: entries }: Sent, text: string): readonly MessageEvent[] {
  const arrived = entries.flatMap(({ kind, atMs, to }): readonly MessageEvent[] =>
    kind === 'deliver' && to !== undefined ? [{ kind: 'message', at, arrived: atMs, from, to, text }] : [],
  )
  if (arrived.length > 0) return arrived
  const to = entries.find((entry) => entry.to !== undefined)?.to
  return [{ kind: 'message', at, from, text, ...(to !== undefined && { to }) }]
}

function decidedEvent({ at, lane, outcome }: DecidedAt): PictureEvent {
  return { kind: 'moment', at, lane, what: 'decided', text: `${outcome.toUpperCase()}: on a majority of disks` }
}

function lifeEvent(at: number, lane: string, kind: TraceEntry['kind']): PictureEvent {
  const moment = { kind: 'moment', at, lane } as const
  if (kind === 'start') return { ...moment, what: 'started', text: `${lane} starts again` }
  if (kind === 'crash' || kind === 'power-cut') return { ...moment, what: 'died', text: `${lane} is killed` }
  return { ...moment, what: 'note', text: kind === 'pause' ? `${lane} hangs` : `${lane} goes on` }
}

function hasDecision(payload: Uint8Array, id: TransactionId): boolean {
  const message = decodeMessage(payload)
  if (message.kind !== 'append') return false
  return message.entries.some((entry) => {
    const command = entry.kind === 'command' ? decodeCommand(entry.command) : undefined
    return (command?.kind === 'decide' || command?.kind === 'decideUnder') && command.decision.id === id
  })
}

/** The content of a message about a transaction; undefined if it is about other transactions. */
function contentFor(message: Message, id: TransactionId): Content | undefined {
  const { type } = message
  switch (type) {
    case 'inquiry':
      return message.branches.some((branch) => branch.id === id) ? { type, text: 'ask for the outcome' } : undefined
    case 'inquiryAnswer': {
      const found = message.answers.find((answer) => answer.id === id)
      return found && { type, text: `answer: ${found.answer}` }
    }
    case 'looked': {
      const found = message.found.find((one) => one.id === id)
      return found && { type, text: `found: ${found.kind === 'recorded' ? found.outcome : found.kind}` }
    }
    case 'look':
      return message.ids.includes(id) ? { type, text: 'look for a record' } : undefined
    default:
      return 'id' in message && message.id === id ? { type, text: describe(message) } : undefined
  }
}

function describe(message: Message): string {
  switch (message.type) {
    case 'call':
      return `call ${message.operation}`
    case 'result':
      return message.result.kind === 'refused' ? `refused: ${message.result.reason.message}` : 'done'
    case 'alone':
      return 'commit in one phase'
    case 'decided':
    case 'loneDecided':
      return `answer: ${message.answer.kind}`
    case 'vote':
      return `vote: ${message.vote.kind}${message.vote.kind === 'refused' ? `, ${message.vote.reason.message}` : ''}`
    case 'outcome':
      return `outcome: ${message.outcome}`
    case 'ack':
      return `applied: ${message.applied}`
    case 'release':
      return 'drop the branch'
    case 'hazard':
      return `hazard: ${message.kind}`
    case 'operate':
      return `operator: ${message.order.kind}`
    default:
      return message.type
  }
}
