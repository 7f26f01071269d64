import {
  type Ack,
  type BranchList,
  type Call,
  type CallResult,
  type Digest,
  digestOf,
  type Epoch,
  type GroupMessage,
  type IdParts,
  type Inquiry,
  type InstanceId,
  type ListedBranch,
  type LoneDecided,
  type Message,
  makeId,
  makeToken,
  type Nonce,
  type Operation,
  type Outcome,
  operationsHash,
  type ParticipantName,
  participantName,
  type ReadOnlyEnded,
  type Reason,
  type Subjects,
  sealList,
  type Token,
  type TransactionId,
  type VoteMessage,
} from '@verdict/protocol'
import type { DelegationRequest, DelegationResult } from '@verdict/protocol/internal'
import { systemRandom } from '@verdict/runtime'
import type { Path } from './crash-point.ts'
import type { Mailbox } from './mailbox.ts'

const nothingForgotten = 0 as Epoch
/** Time for a participant to prepare or to decide, which never runs out in a crash point. */
const plentyMs = 60_000

/** Owner, group and epoch of the scripted transactions. */
export type ScriptNames = Pick<IdParts, 'owner' | 'group' | 'incarnation' | 'epoch'>

/** What all scripted transactions share: names, the operation, and functions to send and receive. */
export interface ScriptContext {
  readonly names: ScriptNames
  readonly subjects: Subjects
  readonly participant: ParticipantName
  readonly operation: Operation
  /** The fields of a call that describe its chain. */
  readonly chain: Partial<Pick<Call, 'operation' | 'relays' | 'via' | 'metadata'>>
  readonly delegate: (request: DelegationRequest) => Promise<DelegationResult>
  readonly clientInbox: Mailbox<Message>
  readonly groupInbox: Mailbox<Message>
  readonly sendAsClient: (subject: string, message: Message) => void
  readonly sendAsGroup: (message: GroupMessage, to?: InstanceId) => void
}

/** One transaction whose messages are sent by the script. */
export class ScriptedTransaction {
  readonly #id: TransactionId
  readonly #nonce = makeToken<Nonce>(systemRandom.bytes(12))
  readonly #context: ScriptContext
  readonly #isLone: boolean
  #opening: { readonly instance: InstanceId; readonly token: Token } | undefined
  #list: BranchList | undefined
  /** The results of the delegated calls, by number. */
  readonly #delegated: Promise<DelegationResult>[] = []
  /** The reason of the first delegated call that was refused. */
  #refusal: Reason | undefined

  /**
   * A transaction with two branches: that of the tested participant, and one of a participant that does not exist. With
   * `isLone` only the first.
   */
  constructor(context: ScriptContext, isLone: boolean) {
    this.#context = context
    this.#isLone = isLone
    const { owner, group, incarnation, epoch } = context.names
    this.#id = makeId({ owner, group, incarnation, epoch, mark: 'once' }, systemRandom.bytes(12))
  }

  /** Sends the call of the client. */
  call(leftMs: number): void {
    const { participant, operation, chain, sendAsClient, subjects, names } = this.#context
    const { name, args } = operation
    const message: Call = { type: 'call', id: this.#id, nonce: this.#nonce, n: 1, operation: name, args, leftMs }
    sendAsClient(subjects.firstCall(participant, names.owner), { ...message, ...chain })
  }

  /** Waits for the result of the call, and makes the delegated calls of its operation meanwhile. */
  async answer(withinMs: number, signal?: AbortSignal): Promise<CallResult | undefined> {
    const fits = (message: Message): message is CallResult => message.type === 'result' && message.id === this.#id
    const endsAtMs = performance.now() + withinMs
    while (!signal?.aborted) {
      const reply = await this.#context.clientInbox.take(fits, Math.max(0, endsAtMs - performance.now()), signal)
      if (reply?.token === undefined) return reply
      const { instance, token, result } = reply
      this.#opening ??= { instance, token }
      if (result.kind === 'relay') void this.#delegate(result, instance, token)
      else if (this.#refusal === undefined) return reply
      else {
        this.release() // the transaction aborts even if the operation has caught the refusal (rule C4)
        return { ...reply, result: { kind: 'refused', reason: this.#refusal } }
      }
    }
    return undefined
  }

  /** Makes each delegated call once, and replies to every copy of its request (rule C3). */
  async #delegate(request: DelegationRequest, instance: InstanceId, token: Token): Promise<void> {
    const { k } = request
    this.#delegated[k] ??= this.#context.delegate(request)
    const result = await this.#delegated[k]
    if (result.kind === 'refused') this.#refusal ??= result.reason
    this.#context.sendAsClient(this.#subjectOf(instance), { type: 'relayed', id: this.#id, token, n: 1, k, result })
  }

  /** Sends the release of a client that gives up before its commit. */
  release(): void {
    if (this.#opening === undefined) return
    const { instance, token } = this.#opening
    this.#context.sendAsClient(this.#subjectOf(instance), { type: 'release', id: this.#id, token })
  }

  /** Requests that the instance ends the branch if it has only read. */
  endReadOnly(): void {
    if (this.#opening === undefined) return
    const { instance, token } = this.#opening
    this.#context.sendAsClient(this.#subjectOf(instance), { type: 'finish', id: this.#id, token, calls: 1 })
  }

  endReadOnlyReply(withinMs: number, signal?: AbortSignal): Promise<ReadOnlyEnded | undefined> {
    const fits = (message: Message): message is ReadOnlyEnded => message.type === 'finished' && message.id === this.#id
    return this.#context.clientInbox.take(fits, withinMs, signal)
  }

  /** Sends the request for a one-phase commit: first to the instance with the branch, then to any. */
  commitOnePhase(path: Path, again: boolean, to?: InstanceId): void {
    const { operation, participant, sendAsClient, subjects, names } = this.#context
    const { list, digest } = this.#sealed(path)
    const operations = path === 'one-shot' ? { operations: [operation] } : {}
    const subject = to === undefined ? subjects.firstCall(participant, names.owner) : this.#subjectOf(to)
    sendAsClient(subject, { type: 'alone', id: this.#id, list, digest, leftMs: plentyMs, again, ...operations })
  }

  decision(withinMs: number, signal?: AbortSignal): Promise<LoneDecided | undefined> {
    const fits = (message: Message): message is LoneDecided => message.type === 'loneDecided' && message.id === this.#id
    return this.#context.clientInbox.take(fits, withinMs, signal)
  }

  /** Sends the group's prepare: first to the instance with the branch, then to any. */
  prepare(path: Path, to?: InstanceId): void {
    const { operation, sendAsGroup } = this.#context
    const { list, digest } = this.#sealed(path)
    const operations = path === 'one-shot' ? { operations: [operation] } : {}
    const message = {
      type: 'prepare',
      id: this.#id,
      list,
      digest,
      leftMs: plentyMs,
      term: 1,
      horizon: nothingForgotten,
    } as const
    sendAsGroup({ ...message, ...operations }, to)
  }

  vote(withinMs: number, signal?: AbortSignal): Promise<VoteMessage | undefined> {
    const fits = (message: Message): message is VoteMessage => message.type === 'vote' && message.id === this.#id
    return this.#context.groupInbox.take(fits, withinMs, signal)
  }

  /** Sends the outcome of the group. */
  outcome(path: Path, outcome: Outcome, token: Token | undefined): void {
    const { digest } = this.#sealed(path)
    const named = token === undefined ? {} : { token }
    this.#context.sendAsGroup({ type: 'outcome', id: this.#id, digest, outcome, horizon: nothingForgotten, ...named })
  }

  acknowledgement(withinMs: number, signal?: AbortSignal): Promise<Ack | undefined> {
    const fits = (message: Message): message is Ack => message.type === 'ack' && message.id === this.#id
    return this.#context.groupInbox.take(fits, withinMs, signal)
  }

  /** Waits for the inquiry of an instance about this branch, and returns its token. */
  async inquiry(by: InstanceId, withinMs: number): Promise<Token | undefined> {
    const fits = (message: Message): message is Inquiry =>
      message.type === 'inquiry' && message.instance === by && message.branches.some(({ id }) => id === this.#id)
    const inquiry = await this.#context.groupInbox.take(fits, withinMs)
    return inquiry?.branches.find(({ id }) => id === this.#id)?.token
  }

  answerInquiry(path: Path, outcome: Outcome, to: InstanceId, token: Token): void {
    const answers = [{ id: this.#id, digest: this.#sealed(path).digest, token, answer: outcome }]
    this.#context.sendAsGroup({ type: 'inquiryAnswer', answers, horizon: nothingForgotten }, to)
  }

  #subjectOf(instance: InstanceId): string {
    const { subjects, participant, names } = this.#context
    return subjects.call(participant, instance, names.owner)
  }

  #sealed(path: Path): { readonly list: BranchList; readonly digest: Digest } {
    this.#list ??= sealList(
      (path === 'called' ? this.#calledBranches() : this.#oneShotBranches()).slice(0, this.#isLone ? 1 : 2),
    )
    return { list: this.#list, digest: digestOf(this.#id, this.#list) }
  }

  #calledBranches(): readonly ListedBranch[] {
    const instance = makeToken<InstanceId>(systemRandom.bytes(12))
    const token = makeToken<Token>(systemRandom.bytes(12))
    const { participant } = this.#context
    // Without a reply to the call there is no known opening. An outcome for an unknown one must change nothing.
    const ours = this.#opening ?? { instance, token: makeToken<Token>(systemRandom.bytes(12)) }
    return [
      { kind: 'called', participant, ...ours, calls: 1 },
      { kind: 'called', participant: other(participant), instance, token, calls: 1 },
    ]
  }

  #oneShotBranches(): readonly ListedBranch[] {
    const { participant, operation } = this.#context
    return [
      { kind: 'oneShot', participant, operations: operationsHash([operation]) },
      { kind: 'oneShot', participant: other(participant), operations: operationsHash([]) },
    ]
  }
}

/** Name of the second participant. With one branch alone no group would decide. */
function other(participant: ParticipantName): ParticipantName {
  return participantName(participant === 'crash-kit' ? 'crash-kit-2' : 'crash-kit')
}
