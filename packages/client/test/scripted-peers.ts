import { connect, type Verdict } from '@verdict/client'
import {
  type Abort,
  type Alone,
  type Answer,
  type Answerer,
  answerSubject,
  type Call,
  type CallResult,
  type Commit,
  type Decided,
  decodePacket,
  type EndReadOnly,
  type Epoch,
  encodePacket,
  encodePayload,
  type Found,
  type GroupId,
  groupId,
  groupName,
  type InstanceId,
  type LoneDecided,
  type Message,
  makeIncarnation,
  makeToken,
  namespace,
  type Payload,
  participantName,
  type ReadOnlyEnded,
  type Release,
  subjects,
  type Token,
} from '@verdict/protocol'
import type { BusMessage } from '@verdict/runtime'
import { type SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import { expect } from 'vitest'

const names = subjects(namespace())
export const group: GroupId = groupId(groupName('main'), makeIncarnation(new Uint8Array(8).fill(7)))
/** Long enough for every budget of these tests. */
const withinMs = 600_000

type Scripted<T> = T | 'silence'

/** A scripted group and scripted participants, which a real client talks to in virtual time. */
export class ScriptedPeers {
  readonly simulation: Simulation = new Simulation({ seed: 11 })
  /** Requests to the group, in order. */
  readonly requests: Message[] = []
  readonly calls: { readonly participant: string; readonly subject: string; readonly call: Call }[] = []
  readonly alones: { readonly participant: string; readonly subject: string; readonly alone: Alone }[] = []
  readonly endRequests: { readonly participant: string; readonly finish: EndReadOnly }[] = []
  /** The tokens of all openings. */
  readonly opened = new Set<Token>()
  readonly releases: { readonly participant: string; readonly release: Release }[] = []
  epoch: Epoch = 5 as Epoch
  retentionMs = 3_600_000
  /** The group that replies. A test may replace it by another one of the same name. */
  group: GroupId = group

  // The script. A test may replace each function.
  onHello: (nth: number) => boolean = () => true
  onCommit: (commit: Commit, nth: number) => Scripted<Decided['answer']> = () => ({
    kind: 'committed',
    applied: true,
    hazards: [],
  })
  onAbort: (abort: Abort, nth: number) => Scripted<Decided['answer']> = () => 'silence'
  onAlone: (alone: Alone, nth: number) => Scripted<LoneDecided['answer']> = () => ({ kind: 'committed' })
  onEndReadOnly: (finish: EndReadOnly, nth: number) => Scripted<ReadOnlyEnded['answer']> = () => ({ kind: 'read-only' })
  onLook: (
    id: string,
    nth: number,
  ) => Scripted<Omit<Extract<Found, { kind: 'recorded' }>, 'id'> | { kind: 'none' | 'expired' }> = () => ({
    kind: 'none',
  })

  readonly groupProcess = this.simulation.process('group', (world) => {
    const listen = (subject: string): void => {
      world.bus.subscribe(subject, (message) => this.receiveRequest(world, message))
    }
    listen(names.hello(groupName('main'), '*'))
    listen(names.group(group, '*'))
    listen(names.look(group, '*'))
  })
  private readonly client = this.simulation.process('client')

  constructor() {
    this.groupProcess.start()
  }

  get commits(): Commit[] {
    return this.requests.filter((message) => message.type === 'commit')
  }

  get aborts(): Abort[] {
    return this.requests.filter((message) => message.type === 'abort')
  }

  /**
   * Adds an instance of a participant that replies to calls as `script` says: with a value, a result, or not at all;
   * `lost` means that it has taken the call.
   */
  participant(
    name: string,
    script: (call: Call, nth: number) => Scripted<CallResult['result'] | { value: unknown }> | 'lost' = () => ({
      value: 'done',
    }),
    instanceName: string = name,
  ): { readonly instance: InstanceId; readonly crash: () => void } {
    const participant = participantName(name)
    const branches = new Map<string, Token>()
    let instance: InstanceId | undefined
    let received = 0
    const process = this.simulation.process(instanceName, (world) => {
      const own = makeToken<InstanceId>(world.random.bytes(12))
      instance = own
      const handle = ({ subject, payload, replyTo }: BusMessage): void => {
        const { request, message } = decodePacket(payload)
        if (message.type === 'release') this.releases.push({ participant: name, release: message })
        if (message.type === 'finish') {
          const answer = this.onEndReadOnly(message, this.endRequests.push({ participant: name, finish: message }) - 1)
          if (answer === 'silence') return
          const { id, token } = message
          const finished: Answer = { type: 'finished', id, token, instance: own, answer }
          const from = answerSubject(replyTo ?? '', { kind: 'participant', participant })
          world.bus.publish(from, encodePacket({ request, message: finished }))
        }
        if (message.type === 'alone') {
          this.lastAlone = { inbox: replyTo ?? '', request }
          const nth = this.alones.push({ participant: name, subject, alone: message }) - 1
          const answer = this.onAlone(message, nth)
          if (answer === 'silence') return
          const { id, digest } = message
          const decided: Answer = { type: 'loneDecided', id, digest, instance: own, answer }
          const from = answerSubject(replyTo ?? '', { kind: 'participant', participant })
          world.bus.publish(from, encodePacket({ request, message: decided }))
        }
        if (message.type !== 'call') return
        this.lastCall = { inbox: replyTo ?? '', request }
        this.calls.push({ participant: name, subject, call: message })
        const scripted = script(message, received++)
        if (scripted === 'silence') return
        const token = branches.get(message.id) ?? makeToken<Token>(world.random.bytes(12))
        branches.set(message.id, token)
        this.opened.add(token)
        if (scripted === 'lost') return
        const result =
          'kind' in scripted ? scripted : { kind: 'value' as const, value: encodePayload(scripted.value, 'it') }
        const answer: Answer = { type: 'result', id: message.id, n: message.n, instance: own, token, result }
        const to = answerSubject(replyTo ?? '', { kind: 'participant', participant })
        world.bus.publish(to, encodePacket({ request, message: answer }))
      }
      world.bus.subscribe(names.firstCall(participant, '*'), handle, { queue: 'instances' })
      world.bus.subscribe(names.call(participant, own, '*'), handle)
      world.bus.subscribe(names.takenCall(participant, '*'), (message) => {
        const requests = decodePacket(message.payload).message
        if ('id' in requests && branches.has(requests.id)) handle(message)
      })
    })
    process.start()
    return {
      get instance(): InstanceId {
        if (instance === undefined) throw new Error(`${name} has not started`)
        return instance
      },
      crash: () => process.crash(),
    }
  }

  /** Connects a client and runs `act` with it. Rejects with the error of `act`. */
  async run<T>(act: (verdict: Verdict, world: SimulatedWorld) => Promise<T> | T): Promise<T> {
    this.client.start()
    let ended: { readonly value: T } | { readonly error: unknown } | undefined
    const begun = async (): Promise<void> => {
      const { world } = this.client
      const verdict = await connect({ world, owner: 'checkout' })
      ended = { value: await act(verdict, world) }
    }
    begun().catch((error: unknown) => {
      ended = { error }
    })
    await this.simulation.runUntil(() => ended !== undefined, { withinMs })
    if (ended === undefined) throw new Error('the play did not end')
    if ('error' in ended) throw ended.error
    return ended.value
  }

  /** As `run`, but returns the error that it rejects with. */
  async runToError(act: (verdict: Verdict, world: SimulatedWorld) => Promise<unknown>): Promise<unknown> {
    try {
      await this.run(act)
    } catch (error) {
      return error
    }
    return expect.fail('it was expected to fail')
  }

  /** Address of the reply to the last one-phase commit request. */
  lastAlone: { readonly inbox: string; readonly request: number } = { inbox: '', request: 0 }
  /** Address of the reply to the last call. */
  lastCall: { readonly inbox: string; readonly request: number } = { inbox: '', request: 0 }
  /** Reply subject of the client's inbox, from its last message. */
  lastInbox = ''
  /** The number of the last request to the group. */
  lastRequest = 0

  private receiveRequest(world: SimulatedWorld, { payload, replyTo = '' }: BusMessage): void {
    const { request, message } = decodePacket(payload)
    const nth = this.requests.filter(({ type }) => type === message.type).length
    this.requests.push(message)
    this.lastInbox = replyTo
    this.lastRequest = request
    const answer = this.answer(message, nth)
    if (answer !== undefined) this.reply(world, answer, request, replyTo)
  }

  /** Sends a reply to the client in the name of any sender. */
  publish(world: SimulatedWorld, message: Answer, as: Answerer): void {
    world.bus.publish(answerSubject(this.lastInbox, as), encodePacket({ request: this.lastRequest, message }))
  }

  /** Sends a reply in the name of a replica. */
  reply(
    world: SimulatedWorld,
    message: Answer,
    request: number = this.lastRequest,
    inbox: string = this.lastInbox,
    as: GroupId = this.group,
  ): void {
    const to = answerSubject(inbox, { kind: 'replica', group: as, replica: 'n1' })
    world.bus.publish(to, encodePacket({ request, message }))
  }

  private answer(message: Message, nth: number): Answer | undefined {
    const { epoch, group, retentionMs } = this
    switch (message.type) {
      case 'hello':
        return this.onHello(nth)
          ? { type: 'welcome', group, replicas: ['n1'], epoch, horizon: 0 as Epoch, retentionMs }
          : undefined
      case 'abort':
      case 'commit': {
        const answer = message.type === 'commit' ? this.onCommit(message, nth) : this.onAbort(message, nth)
        return answer === 'silence'
          ? undefined
          : { type: 'decided', id: message.id, digest: message.digest, epoch, answer }
      }
      case 'look': {
        const [id] = message.ids
        if (id === undefined) return undefined
        const found = this.onLook(id, nth)
        return found === 'silence' ? undefined : { type: 'looked', epoch, found: [{ ...found, id } as Found] }
      }
      default:
        return undefined
    }
  }
}

/** The record of a decided transaction. */
export function recorded(
  outcome: 'committed' | 'aborted',
  more: Partial<Extract<Found, { kind: 'recorded' }>> = {},
): Omit<Extract<Found, { kind: 'recorded' }>, 'id'> {
  return {
    kind: 'recorded',
    outcome,
    digest: 'a'.repeat(26) as never,
    branches: [{ participant: participantName('payments'), vote: 'prepared' }],
    actor: { kind: 'owner' },
    settled: true,
    hazards: [],
    decidedAtMs: 1,
    ...more,
  }
}

export function value(of: unknown): Payload {
  return encodePayload(of, 'it')
}

/** Contracts of the participants, as their services would export them. */
export interface Payments {
  readonly name: 'payments'
  readonly operations: {
    readonly debit: {
      readonly '~types'?: { readonly input: { account: string; cents: number }; readonly output: string }
    }
    readonly audit: { readonly '~types'?: { readonly input: undefined; readonly output: number } }
  }
}
export interface Inventory {
  readonly name: 'inventory'
  readonly operations: {
    readonly reserve: { readonly '~types'?: { readonly input: { sku: string }; readonly output: string } }
  }
}
