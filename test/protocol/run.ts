import {
  type Alone,
  type BranchList,
  type CallResult,
  type Decided,
  type Digest,
  digestOf,
  isLogBranch,
  isOnePhase,
  type ListedBranch,
  type LoneDecided,
  type Looked,
  logBranch,
  type Operation,
  operationsHash,
  type ParticipantName,
  parseId,
  type ReadOnlyEnded,
  sealList,
  type TransactionId,
} from '@verdict/protocol'
import { readDecided, readFound, readLone, type TransactionResult } from '../../packages/client/src/core/answer.ts'
import {
  beginCall,
  calledBranches,
  type EnlistedBranches,
  newEnlistedBranches,
  noteAnswer,
  openings,
  setRollbackOnly,
} from '../../packages/client/src/core/enlisted-branches.ts'
import {
  type BranchEnd,
  branchesLeft,
  branchesToEnd,
  branchForLastCall,
} from '../../packages/client/src/core/read-only-branches.ts'
import {
  advanceResending,
  newResending,
  type Resending,
  type ResendTiming,
} from '../../packages/client/src/core/resend.ts'
import { branchesToAsk } from '../../packages/client/src/core/short-path.ts'
import { type ChainCalls, ChainShell, newChainCalls } from './chain-calls.ts'
import { logOperationsUnderLease } from './lease.ts'
import type { ModelMessage, ToRun } from './message.ts'
import { budgetMs, nonceOf, nothing, refusal } from './names.ts'

/** What a client sets out to do. */
export interface Plan {
  readonly participants: readonly ParticipantName[]
  /** Calls to each participant, one after another; one-shots have none. */
  readonly calls: number
  readonly isOneShot: boolean
  /** Whether its last call waits for the commit request, and travels with that. */
  readonly defers?: true
  /** Whether it requests an abort after it has requested the commit. */
  readonly mayAbort: boolean
  /** Whether its time may be over, at any moment. */
  readonly timesOut: boolean
  /** Distinguishes its operations from those of other runs. */
  readonly operation: string
  /** Whether it makes one more call than it waits for, as no client of ours does. */
  readonly isCareless: boolean
  /** Whether it commits only as long as its client holds a lock (rule R20). */
  readonly isUnderLease: boolean
  /**
   * Whether it makes the calls that operations delegate (rule C6). `first results lost`: only the repetition of a
   * delegated call's result can arrive.
   */
  readonly relays?: true | 'first results lost'
  /**
   * Whether it asks for the votes itself, and lets the branches report to it (rules R35, R36). A leader may ignore
   * both in its request.
   */
  readonly shortPath?: true | 'ignored by the leader'
}

/** The final result that the caller gets. */
export type FinalResult =
  | 'committed'
  /** Committed, but an operator has to repair the data of a participant. */
  | 'committed with hazards'
  | 'read-only'
  | 'replayed'
  /** By the group, for this id or for this run's list. */
  | 'aborted'
  /** Without a record: it gave up before it requested the commit. */
  | 'gave up'
  | 'in doubt'

/** One run of a client's transaction. */
export interface Run {
  readonly number: number
  stage:
    | 'new'
    | 'looking before'
    | 'calling'
    | 'ending readers'
    | 'committing'
    | 'looking after'
    | 'looking at conflict'
    | 'over'
  branches: EnlistedBranches
  /** Its calls, if it accepts delegations. */
  chain?: ChainCalls | undefined
  /** What the branches replied that were to end if they had only read. */
  readonly ends: Map<ParticipantName, BranchEnd>
  /** A call has found another run of this id. */
  busy: boolean
  sealed: { readonly list: BranchList; readonly digest: Digest } | undefined
  resending: Resending | undefined
  /** The result to return if no final one arrives. */
  partial: TransactionResult | undefined
  finalResult: FinalResult | undefined
}

export type RunEvent =
  | { readonly kind: 'received'; readonly mail: ToRun }
  /** `resent`: the request is sent once more, and to another instance if that can help. */
  | { readonly kind: 'began' | 'resent' | 'abort requested' | 'ran out of time' }

// Time stands still until the budget expires. Resending needs no timer, because any message in the set may be delivered
// again.
const timing: ResendTiming = {
  resendMs: 1,
  maxResendMs: 1,
  unreachableMs: 1,
  unreachableTimeoutMs: Number.POSITIVE_INFINITY,
}

export function newRun(number: number): Run {
  return {
    number,
    stage: 'new',
    branches: newEnlistedBranches(),
    ends: new Map(),
    busy: false,
    sealed: undefined,
    resending: undefined,
    partial: undefined,
    finalResult: undefined,
  }
}

/** The events that may happen to a run without a message. */
export function runIdles({ stage, sealed }: Run, { mayAbort, timesOut, participants }: Plan): readonly RunEvent[] {
  if (stage === 'new') return [{ kind: 'began' }]
  if (stage === 'over') return []
  return [
    ...(mayAbort && stage === 'committing' ? [{ kind: 'abort requested' } as const] : []),
    ...(stage === 'committing' && (participants.length === 1 || sealed?.list.length === 1)
      ? [{ kind: 'resent' } as const]
      : []),
    ...(timesOut ? [{ kind: 'ran out of time' } as const] : []),
  ]
}

/**
 * Advances the run in place. The product's cores read the replies and track the branches, and this file connects them
 * as the client does.
 */
export function advanceRun(
  run: Run,
  event: RunEvent,
  id: TransactionId,
  plan: Plan,
  send: (mail: ModelMessage) => void,
): void {
  new ClientShell(run, id, plan, send).happened(event)
}

class ClientShell {
  readonly #run: Run
  readonly #id: TransactionId
  readonly #plan: Plan
  readonly #send: (mail: ModelMessage) => void

  constructor(run: Run, id: TransactionId, plan: Plan, send: (mail: ModelMessage) => void) {
    this.#run = run
    this.#id = id
    this.#plan = plan
    this.#send = send
  }

  happened(event: RunEvent): void {
    switch (event.kind) {
      case 'began':
        if (this.#hasKeptId) this.#look('looking before')
        else this.#begin()
        return
      case 'received':
        this.#received(event.mail)
        return
      case 'resent':
        this.#resend()
        return
      case 'abort requested':
        this.#request('abort')
        return
      case 'ran out of time':
        this.#outOfTime()
        return
    }
  }

  #received({ message, participant }: ToRun): void {
    switch (message.type) {
      case 'result':
        if (this.#run.stage === 'calling' && participant !== undefined) this.#result(participant, message)
        return
      case 'finished':
        if (this.#run.stage === 'ending readers' && participant !== undefined) this.#readerEnded(participant, message)
        return
      case 'decided':
        if (this.#run.stage === 'committing') this.#decided(message)
        return
      case 'loneDecided':
        if (this.#run.stage === 'committing' && participant !== undefined) this.#loneDecided(participant, message)
        return
      case 'looked':
        this.#looked(message)
        return
    }
  }

  #begin(): void {
    const { isOneShot, participants } = this.#plan
    if (isOneShot) {
      const operations = operationsHash([this.#operation])
      this.#seal(participants.map((participant) => ({ kind: 'oneShot', participant, operations })))
      return
    }
    this.#run.stage = 'calling'
    if (this.#plan.relays === undefined) for (const participant of participants) this.#call(participant)
    else this.#beginChain()
  }

  #beginChain(): void {
    const { participants, calls, operation } = this.#plan
    this.#run.chain = newChainCalls()
    const shell = this.#shellOf(this.#run.chain)
    for (const participant of participants)
      for (let n = 1; n <= calls; n += 1) shell.enqueue(participant, { operation })
  }

  #shellOf(chain: ChainCalls): ChainShell {
    const { branches, number: run } = this.#run
    return new ChainShell(chain, {
      id: this.#id,
      branches,
      losesFirstResults: this.#plan.relays === 'first results lost',
      call: (branch, n, operation) => this.#sendCall(branch, n, operation),
      notify: (participant, instance, message) =>
        this.#send({ to: 'participant', participant, instance, run, message }),
    })
  }

  #call(participant: ParticipantName, isSurplus = false): void {
    const { branch, n } = isSurplus ? this.#surplus(participant) : beginCall(this.#run.branches, participant)
    this.#sendCall(branch, n)
  }

  #sendCall(
    { participant, opening }: ReturnType<typeof beginCall>['branch'],
    n: number,
    operation = this.#operation.name,
  ): void {
    this.#send({
      to: 'participant',
      participant,
      instance: opening?.instance,
      run: this.#run.number,
      message: {
        type: 'call',
        id: this.#id,
        nonce: nonceOf(this.#run.number),
        n,
        operation,
        args: this.#operation.args,
        leftMs: budgetMs,
        ...(opening && { token: opening.token }),
        ...(this.#plan.relays && { relays: true }),
      },
    })
  }

  #surplus(participant: ParticipantName): ReturnType<typeof beginCall> {
    const branch = this.#run.branches.byParticipant.get(participant)
    if (branch === undefined) throw new Error('Broken invariant: one call more to a participant that was never called.')
    return { branch, n: branch.sent + 1 }
  }

  #result(participant: ParticipantName, reply: CallResult): void {
    const { n, instance, token, result } = reply
    const { branches, chain } = this.#run
    const branch = branches.byParticipant.get(participant)
    if (branch === undefined || n !== branch.sent || branch.answered === branch.sent) return
    if (chain !== undefined) {
      const progress = this.#shellOf(chain).read(branch, reply)
      if (progress === 'drained') this.#endReaders()
      else if (progress === 'failed') this.#giveUp()
      return
    }
    switch (result.kind) {
      case 'value': {
        const { opening } = branch
        if (token === undefined || (opening !== undefined && opening.token !== token)) return
        noteAnswer(branch, { instance, token }, result)
        if (this.#leavesLastCall(branch)) {
          branches.lastCall = this.#operation
          this.#endReaders()
        } else if (branch.answered < this.#plan.calls) this.#call(participant)
        else if ([...branches.byParticipant.values()].every(({ answered }) => answered === this.#plan.calls))
          this.#endReaders()
        return
      }
      case 'busy':
        this.#run.busy = true
        setRollbackOnly(branches, refusal)
        this.#giveUp()
        return
      case 'refused':
        setRollbackOnly(branches, result.reason)
        this.#giveUp()
        return
    }
  }

  #leavesLastCall(branch: ReturnType<typeof beginCall>['branch']): boolean {
    const { defers, calls, isUnderLease } = this.#plan
    if (!defers || branch.answered !== calls - 1) return false
    return branchForLastCall(this.#id, this.#run.branches, isUnderLease) === branch
  }

  /** Branches that have only read end first (rule R9). */
  #endReaders(): void {
    const called = calledBranches(this.#run.branches)
    if (this.#readers.length === 0) {
      this.#seal(called)
      return
    }
    this.#run.stage = 'ending readers'
    for (const { participant, opening, answered } of this.#readers) {
      if (opening === undefined) throw new Error('Broken invariant: a branch without an opening.')
      const message = { type: 'finish', id: this.#id, token: opening.token, calls: answered } as const
      this.#send({ to: 'participant', participant, instance: opening.instance, run: this.#run.number, message })
    }
  }

  #readerEnded(participant: ParticipantName, { answer, token }: ReadOnlyEnded): void {
    const { branches, ends } = this.#run
    if (branches.byParticipant.get(participant)?.opening?.token !== token) return
    if (answer.kind === 'refused') {
      this.#giveUp()
      return
    }
    ends.set(participant, answer.kind)
    if (!this.#readers.every((reader) => ends.has(reader.participant))) return
    const left = branchesLeft(calledBranches(branches), ends)
    if (left.length === 0) this.#end('read-only')
    else this.#seal(left)
  }

  get #readers(): ReturnType<typeof branchesToEnd> {
    return branchesToEnd(this.#id, this.#run.branches, { hasLogOperations: this.#plan.isUnderLease, hasReadId: false })
  }

  #seal(branches: readonly ListedBranch[]): void {
    const { isOneShot, isCareless, isUnderLease, participants } = this.#plan
    if (isCareless) for (const participant of participants) this.#call(participant, true)
    const ofLog = isUnderLease ? [logBranch(isOneShot ? 'oneShot' : 'called', logOperationsUnderLease)] : []
    const list = sealList([...branches, ...ofLog])
    this.#run.sealed = { list, digest: digestOf(this.#id, list) }
    this.#run.stage = 'committing'
    this.#run.resending = newResending(budgetMs)
    for (const { kind } of advanceResending(this.#run.resending, { kind: 'begun' }, 0, 0, timing))
      if (kind === 'send') this.#requestCommit(false)
  }

  #resend(): void {
    const { stage, branches } = this.#run
    switch (stage) {
      case 'calling':
        for (const branch of branches.byParticipant.values())
          if (branch.answered < branch.sent) this.#sendCall(branch, branch.sent)
        return
      case 'committing':
        this.#requestCommit(true)
        return
      case 'looking before':
      case 'looking after':
      case 'looking at conflict':
        this.#look(stage)
        return
      case 'ending readers':
        this.#endReaders()
        return
      case 'new':
      case 'over':
        return
    }
  }

  /** A one-phase commit is decided by its participant, and any other transaction by its group (rule R9). */
  #requestCommit(again: boolean): void {
    const { sealed, number, branches } = this.#run
    const [only] = sealed?.list ?? []
    if (sealed === undefined || only === undefined || !isOnePhase(this.#id, sealed.list)) {
      this.#request('commit')
      if (this.#plan.shortPath !== undefined) this.#askForVotes()
      return
    }
    const { participant } = only
    const operations = only.kind === 'oneShot' ? { operations: [this.#operation] } : {}
    // After its time it requests only the outcome.
    const last = branches.lastCall !== undefined && !again ? { lastCall: branches.lastCall } : {}
    const message: Alone = { type: 'alone', id: this.#id, ...sealed, leftMs: budgetMs, again, ...operations, ...last }
    // If the instance with the branch is gone, any other one can reply.
    const instance = only.kind === 'called' && !again ? only.instance : undefined
    this.#send({ to: 'participant', participant, instance, run: number, message })
  }

  /**
   * Sends the first attempt of the short path. Its repetitions lack `asked`, like the plain request, and any of them
   * may arrive first.
   */
  #askForVotes(): void {
    const { sealed, number: run, branches } = this.#run
    const askable = sealed === undefined ? [] : branchesToAsk(sealed.list, branches)
    if (sealed === undefined || askable.length === 0) return
    const of = { id: this.#id, ...sealed }
    if (this.#plan.shortPath === true) {
      const message = { type: 'commit', ...of, leftMs: budgetMs, wait: 'decided', asked: true, reportTo: 1 } as const
      this.#send({ to: 'group', from: 'run', run, message })
    }
    for (const { participant, instance } of askable)
      this.#send({ to: 'participant', participant, instance, run, message: { type: 'seal', ...of } })
  }

  #request(type: 'commit' | 'abort'): void {
    const { sealed, number } = this.#run
    if (sealed === undefined) throw new Error('Broken invariant: a commit without a list.')
    const of = { id: this.#id, ...sealed }
    const { isOneShot, isUnderLease } = this.#plan
    const operations = isOneShot ? { operations: this.#operations(sealed.list) } : {}
    const steps = isUnderLease && !isOneShot ? { steps: logOperationsUnderLease } : {}
    this.#send({
      to: 'group',
      from: 'run',
      run: number,
      message:
        type === 'abort'
          ? { type, ...of, reason: refusal }
          : { type, ...of, leftMs: budgetMs, wait: 'decided', ...operations, ...steps },
    })
  }

  #operations(list: BranchList): readonly (readonly Operation[])[] {
    return list.map((branch) => (isLogBranch(branch) ? logOperationsUnderLease : [this.#operation]))
  }

  #decided(decided: Decided): void {
    const { sealed } = this.#run
    if (sealed === undefined) return
    const operations = this.#plan.isOneShot ? this.#operations(sealed.list) : undefined
    const reading = readDecided(decided, { digest: sealed.digest, wait: 'decided', operations })
    if (reading === undefined || reading.kind === 'again') return
    if (reading.kind === 'partial') this.#run.partial = reading.conclusion
    else this.#conclude(reading.conclusion)
  }

  #loneDecided(participant: ParticipantName, decided: LoneDecided): void {
    const { sealed } = this.#run
    if (sealed === undefined) return
    const operations = this.#plan.isOneShot ? this.#operations(sealed.list) : undefined
    const reading = readLone(decided, participant, { digest: sealed.digest, operations })
    if (reading?.kind === 'final') this.#conclude(reading.conclusion)
  }

  #conclude(conclusion: TransactionResult): void {
    switch (conclusion.kind) {
      case 'committed':
        this.#end(conclusion.path === 'read-only' ? 'read-only' : 'committed')
        return
      case 'aborted':
        this.#end('aborted')
        return
      case 'conflict':
        if (this.#hasKeptId) this.#look('looking at conflict')
        else this.#end('aborted')
        return
      case 'hazards':
        this.#end('committed with hazards')
        return
      case 'expired':
      case 'unusable':
        this.#end('in doubt')
        return
    }
  }

  #look(stage: Extract<Run['stage'], `looking ${string}`>): void {
    this.#run.stage = stage
    const message = { type: 'look', ids: [this.#id] } as const
    this.#send({ to: 'group', from: 'run', run: this.#run.number, message })
  }

  #looked({ found: [found] }: Looked): void {
    const { stage, busy } = this.#run
    if (found === undefined || !stage.startsWith('looking')) return
    const advice = readFound(found)
    switch (advice.kind) {
      case 'replay':
        this.#end('replayed')
        return
      case 'aborted':
        this.#end('aborted')
        return
      case 'hazards':
        this.#end('committed with hazards')
        return
      case 'expired':
        this.#end('in doubt')
        return
      case 'run':
        if (stage === 'looking before') this.#begin()
        else if (stage === 'looking at conflict') this.#end('in doubt')
        // Another run is under way: look again, or be in doubt when the time is over.
        else if (!busy) this.#end('gave up')
        return
    }
  }

  /**
   * Giving up before the commit request releases the branches (rule R3). With a kept id, another run may have
   * an outcome.
   */
  #giveUp(): void {
    const { branches, number } = this.#run
    branches.sealed = true
    this.#run.chain = undefined
    for (const { participant, opening } of openings(branches)) {
      const message = { type: 'release', id: this.#id, token: opening.token } as const
      this.#send({ to: 'participant', participant, instance: opening.instance, run: number, message })
    }
    if (this.#hasKeptId) this.#look('looking after')
    else this.#end('gave up')
  }

  #outOfTime(): void {
    const { stage, resending, partial, branches } = this.#run
    if (stage === 'calling' || stage === 'ending readers') {
      setRollbackOnly(branches, refusal)
      this.#giveUp()
    } else if (stage === 'committing' && resending !== undefined) {
      const effects = advanceResending(resending, { kind: 'timer' }, budgetMs, 0, timing)
      if (effects.some(({ kind }) => kind === 'giveUp')) {
        if (partial === undefined) this.#end('in doubt')
        else this.#conclude(partial)
      }
    } else this.#end('in doubt')
  }

  #end(finalResult: FinalResult): void {
    const run = this.#run
    run.stage = 'over'
    run.finalResult = finalResult
  }

  get #operation(): Operation {
    return { name: this.#plan.operation, args: nothing }
  }

  get #hasKeptId(): boolean {
    return parseId(this.#id).mark === 'kept'
  }
}
