import {
  type InstanceId,
  ownerOf,
  type ParticipantName,
  type TransactionNote,
  type TransactionNotes,
} from '@verdict/protocol'
import { type LaneKind, makePicture, type Picture, type PictureEvent } from './picture.ts'

/** The clock of an instance, compared with the leader's. */
interface FittedClock {
  /** Is added to the instance's times to get the leader's. */
  readonly offsetMs: number
  /** The offset may be wrong by so much. Null if the messages give only one bound. */
  readonly uncertainMs: number | null
}

type Reply = TransactionNote & Required<Pick<TransactionNote, 'participant' | 'instance' | 'times'>>

/**
 * Makes a picture of a real transaction from the notes of its leader. What the participants did is drawn at the times
 * that they sent with their votes and acknowledgements.
 */
export function pictureOfNotes({ id, sinceMs, notes }: TransactionNotes, leader: string): Picture {
  const timeline = new Timeline(notes, ownerOf(id), leader)
  const events = notes.flatMap((note) => timeline.eventsOf(note))
  const outcome = notes.find(({ what }) => what === 'decide')?.detail ?? 'not decided'
  const since = new Date(sinceMs).toISOString().replace('T', ' ').replace(/\..*/, ' UTC')
  const title = `${id}, ${outcome}, ${since}`
  const drawn = makePicture(title, 'ms', [...events, ...timeline.locks()], (lane) => timeline.kindOf(lane))
  const lanes = drawn.lanes.map((lane) => ({ ...lane, uncertainMs: timeline.uncertaintyOf(lane.name) }))
  return { ...drawn, lanes }
}

class Timeline {
  readonly #notes: readonly TransactionNote[]
  readonly #replies: readonly Reply[]
  readonly #clocks: ReadonlyMap<InstanceId, FittedClock>
  readonly #lanes: ReadonlyMap<InstanceId, string>
  readonly #client: string
  readonly #leader: string

  constructor(notes: readonly TransactionNote[], client: string, leader: string) {
    this.#notes = notes
    this.#replies = notes.filter(hasTimes)
    this.#clocks = fitClocks(notes, this.#replies)
    this.#lanes = nameLanes(notes)
    // A service may begin transactions in which it takes part, and a replica may have the name of a service.
    const participants = new Set<string>([
      ...this.#lanes.values(),
      ...notes.flatMap(({ participant = [], called = [] }) => [participant, called].flat()),
    ])
    this.#client = participants.has(client) ? `${client} (client)` : client
    this.#leader = participants.has(leader) || leader === client ? `${leader} (leader)` : leader
  }

  kindOf(lane: string): LaneKind {
    if (lane === this.#client) return 'client'
    return lane === this.#leader ? 'replica' : 'participant'
  }

  uncertaintyOf(lane: string): number | null {
    const instance = [...this.#lanes].find(([, name]) => name === lane)?.[0]
    if (instance === undefined) return 0
    return this.#clocks.get(instance)?.uncertainMs ?? null
  }

  eventsOf(note: TransactionNote): readonly PictureEvent[] {
    const { atMs: at, what, detail = '', participant, called } = note
    const client = this.#client
    const leader = this.#leader
    const moment = (text: string): readonly PictureEvent[] => [{ kind: 'moment', at, lane: leader, what: 'note', text }]
    switch (what) {
      case 'commit':
      case 'abort':
        return [{ kind: 'message', at: this.#sentAt(note), arrived: at, from: client, to: leader, text: what }]
      case 'decided':
        return [{ kind: 'message', at, arrived: at, from: leader, to: client, text: `answer: ${detail}` }]
      case 'relayed': {
        // The leader learns of these calls with the commit request, so they are drawn at its time.
        const sent = this.#sentAt(note)
        const text = `called earlier: ${detail}`
        return participant && called
          ? [{ kind: 'message', at: sent, arrived: sent, from: participant, to: called, text }]
          : []
      }
      case 'seal':
        return participant === undefined ? [] : [this.#seal(note, participant)]
      case 'prepare':
      case 'outcome':
        return participant === undefined ? [] : [this.#request(note, participant)]
      case 'vote':
      case 'ack':
      case 'hazard':
      case 'inquiry':
        return participant === undefined ? [] : this.#reply(note, participant)
      case 'propose': {
        const until = this.#notes.find((later) => later.what === 'decide' && later.atMs >= at)?.atMs ?? at
        const text = `write the decision, ${detail}`
        return [{ kind: 'work', at, until, lane: leader, what: 'flush', text }]
      }
      case 'decide':
        return [
          {
            kind: 'moment',
            at,
            lane: leader,
            what: 'decided',
            text: `${detail.toUpperCase()}: on a majority of disks`,
          },
        ]
      case 'resume':
        return moment(`resumed, because ${participant} asked for the outcome`)
      case 'undecided':
        return moment(`not decided here: ${detail}`)
      default:
        return moment(`${what} ${detail}`) // of a later version
    }
  }

  /** How long the branches held locks, as far as is known. */
  locks(): readonly PictureEvent[] {
    const last = this.#notes.at(-1)?.atMs ?? 0
    const lanes = new Map<string, { readonly at: number; readonly until: number }>()
    for (const reply of this.#replies) {
      const { what, detail, instance, times } = reply
      const lane = this.#laneOf(reply.participant, instance)
      const [, arrivedMs = 0, sentMs = 0, openedMs = arrivedMs] = times
      const at = lanes.get(lane)?.at ?? this.#timeOf(instance, openedMs)
      const holdsOn = what === 'vote' && (detail === 'prepared' || detail === 'busy')
      lanes.set(lane, { at, until: holdsOn ? last : this.#timeOf(instance, sentMs) })
    }
    return [...lanes].map(([lane, held]) => ({ kind: 'work', ...held, lane, what: 'locks', text: 'holds locks' }))
  }

  /** The owner's request for a vote. */
  #seal(note: TransactionNote, participant: ParticipantName): PictureEvent {
    const message = { kind: 'message', at: this.#sentAt(note), from: this.#client, text: 'seal' } as const
    const vote = this.#votesForSeals().find((reply) => reply.participant === participant)
    if (vote === undefined) return { ...message, to: this.#laneOf(participant, undefined), missing: 'no reply' }
    const arrived = this.#timeOf(vote.instance, vote.times[1])
    return { ...message, arrived, to: this.#laneOf(participant, vote.instance) }
  }

  /**
   * When the client sent a message, at the latest. The client sends its commit request and then each `seal` at once, so
   * they all left before the first of them arrived. That is often a `seal`, and the leader notes them only when the
   * commit request arrives.
   */
  #sentAt(note: TransactionNote): number {
    const firstSeal = this.#notes.findIndex(({ what }) => what === 'seal')
    const request = this.#notes.findLast(({ what }, index) => what === 'commit' && index < firstSeal)
    const isSentWithSeals = note === request || note.what === 'seal' || note.what === 'relayed'
    if (request === undefined || !isSentWithSeals) return note.atMs
    const arrivals = this.#votesForSeals().map(({ instance, times }) => this.#timeOf(instance, times[1]))
    return Math.min(note.atMs, request.atMs, ...arrivals)
  }

  /** The votes that were sent in reply to a seal. Their first time, that of the leader's request, is 0. */
  #votesForSeals(): readonly Reply[] {
    return this.#replies.filter(({ what, times }) => what === 'vote' && times[0] === 0)
  }

  #request({ atMs: at, what, detail }: TransactionNote, participant: ParticipantName): PictureEvent {
    const text = detail === undefined ? what : `${what}: ${detail}`
    const message = { kind: 'message', at, from: this.#leader, text } as const
    const reply = this.#replies.find((candidate) => candidate.participant === participant && candidate.times[0] === at)
    if (reply !== undefined) {
      const { instance, times } = reply
      return {
        ...message,
        to: this.#laneOf(participant, instance),
        arrived: Math.max(at, this.#timeOf(instance, times[1])),
      }
    }
    const to = this.#laneOf(participant, undefined)
    // The times in a reply are optional.
    const isAnswered = this.#notes.some(
      (note) =>
        note.participant === participant && note.atMs >= at && note.instance !== undefined && note.times === undefined,
    )
    return isAnswered ? { ...message, to, arrived: at } : { ...message, to, missing: 'no reply' }
  }

  #reply(note: TransactionNote, participant: ParticipantName): readonly PictureEvent[] {
    const { what, detail, instance, atMs } = note
    const lane = this.#laneOf(participant, instance)
    const words = { vote: 'vote:', ack: 'applied:', hazard: 'hazard:' }[what]
    const text = words === undefined ? 'ask for the outcome' : `${words} ${detail}`
    const at = hasTimes(note) ? Math.min(atMs, this.#timeOf(note.instance, note.times[2])) : atMs
    return [...this.#opening(note, lane), { kind: 'message', at, arrived: atMs, from: lane, to: this.#leader, text }]
  }

  /** When the first call of a branch came, according to the first reply of its instance. */
  #opening(note: TransactionNote, lane: string): readonly PictureEvent[] {
    const first = this.#replies.find(({ instance }) => instance === note.instance)
    const [, arrivedMs = 0, , openedMs = arrivedMs] = first?.times ?? []
    if (first !== note || openedMs >= arrivedMs) return []
    const at = this.#timeOf(first.instance, openedMs)
    return [{ kind: 'moment', at, lane, what: 'note', text: 'first call' }]
  }

  #timeOf(instance: InstanceId, theirMs = 0): number {
    return theirMs + (this.#clocks.get(instance)?.offsetMs ?? 0)
  }

  #laneOf(participant: ParticipantName, instance: InstanceId | undefined): string {
    return (instance && this.#lanes.get(instance)) ?? participant
  }
}

function hasTimes(note: TransactionNote): note is Reply {
  return note.participant !== undefined && note.instance !== undefined && note.times !== undefined
}

/** The first instance of a participant has its name, others a number. */
function nameLanes(notes: readonly TransactionNote[]): ReadonlyMap<InstanceId, string> {
  const lanes = new Map<InstanceId, string>()
  const counts = new Map<ParticipantName, number>()
  for (const { participant, instance } of notes) {
    if (participant === undefined || instance === undefined || lanes.has(instance)) continue
    const count = (counts.get(participant) ?? 0) + 1
    counts.set(participant, count)
    lanes.set(instance, count === 1 ? participant : `${participant} ${count}`)
  }
  return lanes
}

/**
 * Compares the clock of each instance with the leader's. A message arrives after it was sent: a request bounds the
 * offset from below, a reply from above. The middle is taken.
 */
function fitClocks(notes: readonly TransactionNote[], replies: readonly Reply[]): ReadonlyMap<InstanceId, FittedClock> {
  const sent = new Set(notes.filter(({ what }) => what === 'prepare' || what === 'outcome').map(({ atMs }) => atMs))
  const bounds = new Map<InstanceId, { readonly least: number; readonly most: number }>()
  for (const { instance, atMs, times } of replies) {
    const [requestMs = 0, arrivedMs = 0, sentMs = 0] = times
    const { least, most } = bounds.get(instance) ?? { least: Number.NEGATIVE_INFINITY, most: Number.POSITIVE_INFINITY }
    bounds.set(instance, {
      // A reply to a request of an earlier leader has the time of that one's clock.
      least: sent.has(requestMs) ? Math.max(least, requestMs - arrivedMs) : least,
      most: Math.min(most, atMs - sentMs),
    })
  }
  return new Map([...bounds].map(([instance, { least, most }]) => [instance, fit(least, most)]))
}

function fit(least: number, most: number): FittedClock {
  if (!Number.isFinite(least)) return { offsetMs: most, uncertainMs: null }
  return { offsetMs: (least + most) / 2, uncertainMs: Math.abs(most - least) / 2 }
}
