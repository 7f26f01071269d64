import type { ReplyAddress } from '@verdict/protocol'
import {
  type Alone,
  type Call,
  makeToken,
  type Operation,
  type Outcome,
  ownerOf,
  type Payload,
  type Prepare,
  type Reason,
  type Release,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import type { LocalBranch } from '@verdict/protocol/internal'
import type { Timer } from '@verdict/runtime'
import { areReadOnly } from '../contract/operation.ts'
import {
  advanceBranch,
  arrivedCall,
  type BranchEffect,
  type BranchEvent,
  branchWakeAtMs,
  canOpenAgain,
  canRunAgain,
  type FinishAnswer,
  isDenied,
  isFinished,
  mayBeDropped,
  newBranch,
  newOneShot,
  type OnePhaseRequest,
  voteFromStore,
} from '../core/branch.ts'
import type { Inbound } from '../core/inbound.ts'
import { usedOtherStore } from '../core/instance-id.ts'
import { abortedMeanwhile, draining, expired, poisoned } from '../core/reasons.ts'
import type { InDoubtBranch } from '../core/recovery.ts'
import type { Row } from '../core/row.ts'
import { busyNothing, lostBranch, refusedVote, unknownBranch } from '../core/unsigned-vote.ts'
import type { AdmissionQueue, Admittable } from './admission-queue.ts'
import { BranchRunner } from './branch-runner.ts'
import type { BranchCounts, BranchTable } from './branch-table.ts'
import type { InDoubtBranches } from './in-doubt-branches.ts'
import type { InstanceContext } from './instance-context.ts'
import type { JournalCleanup } from './journal-cleanup.ts'
import { OnePhaseOutcomes } from './one-phase.ts'
import { StoreVoter } from './store-voter.ts'

type Effect<K extends BranchEffect['kind']> = Extract<BranchEffect, { kind: K }>

type Arrived<K extends Inbound['kind']> = Extract<Inbound, { kind: K }>

/** All branches of one instance: passes messages to them as events, and performs their effects. */
export class Branches {
  readonly #context: InstanceContext
  readonly #voter: StoreVoter
  readonly #inDoubt: InDoubtBranches
  readonly #cleanup: JournalCleanup
  readonly #onePhase: OnePhaseOutcomes
  readonly #wakeTimers: WakeTimers
  readonly #table: BranchTable
  readonly #admission: AdmissionQueue<Admittable>
  readonly #rollbacks = new Set<Promise<void>>()
  /** Callbacks of committed branches that are running. */
  readonly #callbacks = new Set<Promise<void>>()
  /** Functions that take a reply to `finish`, for clients of this process. */
  readonly #localAskers = new WeakMap<ReplyAddress, (answer: FinishAnswer) => void>()

  constructor(
    context: InstanceContext,
    table: BranchTable,
    inDoubt: InDoubtBranches,
    cleanup: JournalCleanup,
    admission: AdmissionQueue<Admittable>,
  ) {
    this.#context = context
    this.#table = table
    this.#voter = new StoreVoter(context, table, inDoubt, (id) => this.look(id))
    this.#inDoubt = inDoubt
    this.#cleanup = cleanup
    this.#onePhase = new OnePhaseOutcomes(context, (id) => this.ended(id, 'aborted'))
    this.#wakeTimers = new WakeTimers(context, (runner) => this.#apply(runner, { kind: 'woke' }))
    this.#admission = admission
  }

  /** Whether no branch is waiting, open, prepared, or being rolled back, and no callback of a committed one is running. */
  get isIdle(): boolean {
    return this.#table.isEmpty && this.#admission.isEmpty && this.#onePhase.isIdle && this.#callbacks.size === 0
  }

  /** How many branches are in each state. */
  get counts(): BranchCounts {
    return this.#table.counts(this.#admission.waiting.filter((one) => one instanceof BranchRunner).length)
  }

  call({ message, asker }: Arrived<'call'>): void {
    const { id, token } = message
    const runner = token === undefined ? undefined : this.#table.find(id)
    if (token === undefined) this.#firstCall(message, asker)
    else if (runner === undefined) {
      this.#context.publisher.result(asker, message, undefined, { kind: 'refused', reason: unknownBranch })
    } else this.#apply(runner, { kind: 'called', token, call: arrivedCall(message, asker) })
  }

  /**
   * Handles the question which instance runs a call. An instance that does not know the call offers to take it, if it has a slot. Otherwise
   * it stays silent (rule R5).
   */
  takenCall({ message, asker }: Arrived<'taken-call'>): void {
    const runner = this.#table.find(message.id)
    if (runner === undefined) {
      if (this.#wouldTake(message.id)) this.#context.publisher.result(asker, message, undefined, { kind: 'free' })
      return
    }
    if (runner.branch.nonce !== message.nonce) return
    this.#apply(runner, { kind: 'asked-for', call: arrivedCall(message, asker) })
  }

  /** Handles the same question for a one-shot. An unknown one is not looked up in the resource: a copy of it that runs finds the row. */
  takenPrepare({ message, listed }: Arrived<'taken-prepare'>): void {
    const { id, list, digest } = message
    const known = this.#table.find(id)
    if (known !== undefined && !canRunAgain(known.branch, digest)) {
      this.#apply(known, { kind: 'prepare-asked', sealed: { list, digest }, listed, named: false, ofAll: true })
    } else if (this.#wouldTake(id)) this.#context.publisher.vote(id, digest, busyNothing)
  }

  takenOnePhase({ message, listed, asker }: Arrived<'taken-alone'>): void {
    const { id, list, digest, again, lastHeard } = message
    const known = this.#table.find(id)
    if (known !== undefined) {
      const request = { asker, again }
      this.#apply(known, { kind: 'alone-asked', sealed: { list, digest }, listed, named: false, request, ofAll: true })
    } else if (this.#table.hasEnded(id)) {
      void this.#onePhase.look({ id, digest, asker }, unknownBranch)
    } else if (this.#wouldTake(id) && !(lastHeard && usedOtherStore(lastHeard, this.#context.facts.store))) {
      this.#context.publisher.onePhaseAnswer(asker, id, digest, { kind: 'free' })
    }
  }

  release({ id, token }: Release): void {
    const runner = this.#table.live(id)
    if (runner !== undefined) this.#apply(runner, { kind: 'released', token })
  }

  /** Handles a client's request to end a branch that has only read. Only the instance that holds the branch is asked (rule R9). */
  finish({ message, asker }: Arrived<'finish'>): void {
    const { id, token, calls } = message
    const runner = this.#table.find(id)
    if (runner === undefined)
      this.#context.publisher.finished(asker, message, { kind: 'refused', reason: unknownBranch })
    else this.#apply(runner, { kind: 'finish-asked', token, calls, asker })
  }

  /** Does the same for a client of this process, without a message. */
  #finishHere(runner: BranchRunner, asked: Parameters<LocalBranch['finish']>[0]): Promise<FinishAnswer> {
    const { promise, resolve } = Promise.withResolvers<FinishAnswer>()
    const asker: ReplyAddress = { inbox: '', request: 0 }
    this.#localAskers.set(asker, resolve)
    this.#apply(runner, { kind: 'finish-asked', ...asked, asker })
    return promise
  }

  #finished({ id }: BranchRunner, { asker, token, answer }: Effect<'finished'>): void {
    const take = this.#localAskers.get(asker)
    if (take === undefined) this.#context.publisher.finished(asker, { id, token }, answer)
    else take(answer)
  }

  prepare({ message, listed, named }: Arrived<'prepare'>): void {
    const { id, list, digest, operations } = message
    const sealed = { list, digest }
    const known = this.#table.find(id)
    const isAnew = known === undefined || canRunAgain(known.branch, digest)
    if (listed.kind === 'oneShot' && operations !== undefined && isAnew && !this.#table.hasEnded(id)) {
      this.#oneShot(message, operations)
    } else if (known !== undefined) {
      this.#apply(known, { kind: 'prepare-asked', sealed, listed, named })
    } else {
      const { otherwise } = voteFromStore(sealed, listed, named)
      void this.#voter.vote(id, sealed, otherwise)
    }
  }

  commitOnePhase({ message, listed, named, asker }: Arrived<'alone'>): void {
    const { id, list, digest, operations, lastCall: last, leftMs, again, lastHeard } = message
    const known = this.#table.find(id)
    const question = { id, digest, asker }
    const request = { asker, again }
    const ranAt = listed.kind === 'called' ? listed.instance : lastHeard
    if (known !== undefined) {
      const lastCall = last && { operation: last, leftMs }
      this.#apply(known, { kind: 'alone-asked', sealed: { list, digest }, listed, named, request, lastCall })
    } else if (ranAt !== undefined && usedOtherStore(ranAt, this.#context.facts.store)) {
      void this.#onePhase.look(question, unknownBranch)
    } else if (operations === undefined || this.#table.hasEnded(id)) {
      void this.#onePhase.settle(question, unknownBranch)
    } else {
      const reason = this.#refusalOf(id)
      if (reason === draining && again) this.#context.publisher.onePhaseAnswer(asker, id, digest, { kind: 'busy' })
      else if (reason !== undefined) void this.#onePhase.settle(question, reason)
      else this.#beginOneShot(message, operations, request)
    }
  }

  /** Rolls an open branch back, since its transaction was aborted (rule R8). */
  drop(id: TransactionId): void {
    const runner = this.#table.live(id)
    if (runner !== undefined) this.#apply(runner, { kind: 'dropped', reason: abortedMeanwhile })
  }

  /** The id has an outcome that is durable here. */
  ended(id: TransactionId, outcome: Outcome): void {
    const runner = this.#table.live(id)
    const isCommitted = outcome === 'committed' && runner?.branch.stage === 'prepared'
    this.drop(id)
    this.notPrepared(id)
    this.#table.ended(id)
    if (runner !== undefined && isCommitted) this.#committed(runner)
  }

  #committed(runner: BranchRunner): void {
    this.#context.outbox.onCommitted(runner.id, runner.deferred.splice(0))
    const running = runner.committed().then(() => {
      this.#callbacks.delete(running)
      this.#context.changed()
    })
    this.#callbacks.add(running)
  }

  /** Does what waits for the commit of a branch whose one-phase commit had no reply from the resource, if its row exists. */
  async #checkCommitted(runner: BranchRunner): Promise<void> {
    if (!runner.awaitsCommit) return
    const row = await this.#voter.look(runner.id)
    if (row.state === 'committed' && row.token === runner.branch.token) this.#committed(runner)
  }

  /** The resource has no prepared branch of this id. An open branch is not touched. */
  notPrepared(id: TransactionId): void {
    this.#inDoubt.ended(id)
    this.#forget(id)
  }

  #forget(id: TransactionId): void {
    const runner = this.#table.live(id)
    if (runner === undefined) return
    this.#apply(runner, { kind: 'ended' })
    if (runner.branch.stage === 'gone') this.#free(runner)
  }

  /**
   * Reads the row of an id. If memory says `prepared` and the row does not, the branch is removed from memory: a failover, an operator or
   * another instance has ended it.
   * Two such branches stay in doubt. A committed one, since an operator may have committed it against the outcome, which only an inquiry
   * brings here (rule R16). And a lost one-shot, whose vote the next sweep revokes (rule R13).
   * @throws what the resource throws
   */
  async look(id: TransactionId): Promise<Row> {
    const before = this.#table.live(id)
    // A branch that is prepared during the look may not be in the row yet.
    const remembered = before?.branch.stage === 'prepared' ? before : undefined
    const row = await this.#context.resource.look(id)
    if (remembered !== undefined && remembered === this.#table.live(id) && isDenied(remembered.branch, row)) {
      const isLostOneShot = row.state === 'nothing' && remembered.branch.nonce === undefined
      if (row.state === 'committed' || isLostOneShot) this.#forget(id)
      else this.notPrepared(id)
      if (row.state === 'committed' && row.token === remembered.branch.token) this.#committed(remembered)
    }
    return row
  }

  /**
   * Handles a branch that was prepared, and that the resource does not list. If it is lost without an outcome, its vote is revoked, so that
   * the other branches do not commit. Returns false if the resource cannot tell now. Never rejects.
   */
  async missed({ id, digest }: InDoubtBranch): Promise<boolean> {
    const { state } = await this.#voter.look(id)
    if (state === 'nothing' || state === 'aborted') this.notPrepared(id)
    if (state === 'nothing') this.#context.publisher.vote(id, digest, refusedVote(lostBranch))
    return state !== 'underway'
  }

  /** Rolls open branches back. One-shots are left to other instances. Prepared branches stay for those, or for the next start. */
  async stop(): Promise<void> {
    for (const runner of this.#table.all) {
      if (mayBeDropped(runner.branch)) this.#apply(runner, { kind: 'left', reason: draining })
    }
    await Promise.all(this.#rollbacks)
    this.#wakeTimers.stop()
  }

  #firstCall(message: Call, asker: ReplyAddress): void {
    const { id, nonce, trace } = message
    const { world, settings } = this.#context
    const known = this.#table.find(id)
    const call = arrivedCall(message, asker)
    if (this.#table.hasEnded(id)) {
      this.#context.publisher.result(asker, message, undefined, { kind: 'busy' })
      return
    }
    if (known !== undefined && !canOpenAgain(known.branch, nonce)) {
      this.#apply(known, { kind: 'first-called', nonce, call })
      return
    }
    const reason = this.#refusalOf(id, message.args)
    if (reason !== undefined) this.#context.publisher.result(asker, message, undefined, { kind: 'refused', reason })
    else this.#begin(newBranch({ id, token: this.#newToken(), nonce, trace }, call, world.clock.nowMs(), settings))
  }

  #oneShot(message: Prepare, operations: readonly Operation[]): void {
    const { id, list, digest } = message
    const reason = this.#refusalOf(id)
    // Another instance may have prepared the first copy already. So the one-shot is refused only if it has no row.
    if (reason !== undefined) void this.#voter.vote(id, { list, digest }, refusedVote(reason))
    else this.#beginOneShot(message, operations, undefined)
  }

  #beginOneShot(
    message: Prepare | Alone,
    operations: readonly Operation[],
    onePhase: OnePhaseRequest | undefined,
  ): void {
    const { id, list, digest, leftMs, ageMs, trace } = message
    const readOnly = areReadOnly(this.#context.operations, operations)
    // In a one-phase commit the branch keeps its locks until its end in any case.
    const serializable = message.type === 'prepare' && message.isolation === 'serializable'
    const opening = { id, token: this.#newToken(), trace, readOnly, onePhase, ageMs, serializable }
    this.#begin(newOneShot(opening, { list, digest }, operations, leftMs, this.#context.world.clock.nowMs()))
  }

  #wouldTake(id: TransactionId): boolean {
    const isKnown = this.#table.hasEnded(id) || this.#cleanup.isExpired(id)
    return !isKnown && this.#context.takesCalls() && this.#admission.hasSlotFor(ownerOf(id))
  }

  /** Why no branch of this id may be opened now. Undefined if it may. */
  #refusalOf(id: TransactionId, args?: Payload): Reason | undefined {
    if (this.#cleanup.isExpired(id)) return expired
    const { isDraining, outbox } = this.#context
    // An instance that stops passes on the deferred calls that it keeps, by transactions of its own.
    if (isDraining() && !(args !== undefined && outbox.isRelaying(args))) return draining
    return this.#admission.refusal(ownerOf(id))
  }

  #newToken(): Token {
    return makeToken<Token>(this.#context.world.random.bytes(12))
  }

  #begin({ branch, effects }: ReturnType<typeof newBranch>): void {
    const runner = new BranchRunner(this.#context, branch, (asked) => this.#finishHere(runner, asked))
    this.#table.add(runner)
    for (const effect of effects) this.#perform(runner, effect)
    this.#wakeTimers.set(runner)
  }

  /** Sends an event to a branch. An error that this throws affects no other branch. */
  #apply(runner: BranchRunner, event: BranchEvent): void {
    try {
      this.#advance(runner, event)
    } catch (error) {
      this.#poisoned(runner, error)
    }
  }

  /**
   * Reports a branch whose handling threw. An open one is rolled back, so that it blocks no other. A prepared one stays, and the sweep
   * finds it in the resource.
   */
  #poisoned(runner: BranchRunner, error: unknown): void {
    this.#context.stuckBranches.poisoned(runner.id, error)
    if (!mayBeDropped(runner.branch)) return
    try {
      this.#advance(runner, { kind: 'dropped', reason: poisoned })
    } catch {
      // Sending the event threw again. The branch is ended all the same.
      this.#retire(runner)
      this.#rollback(runner)
    }
  }

  #advance(runner: BranchRunner, event: BranchEvent): void {
    const { branch } = runner
    const before = branch.stage
    const effects = advanceBranch(branch, event, this.#context.world.clock.nowMs(), this.#context.settings)
    this.#context.instrumentation.stepped(branch, event, effects)
    if (branch.stage !== before) runner.report()
    // Before the effects, since they may look the branch up.
    if (isFinished(branch)) this.#retire(runner)
    for (const effect of effects) this.#perform(runner, effect)
    this.#wakeTimers.set(runner)
  }

  #perform(runner: BranchRunner, effect: BranchEffect): void {
    const { id, branch } = runner
    const { instrumentation, publisher } = this.#context
    const next = (event: BranchEvent): void => this.#apply(runner, event)
    switch (effect.kind) {
      case 'open':
        void instrumentation
          .during(branch, effect, () => this.#open(runner, effect))
          .then((event) => {
            if (event.kind !== 'opened') this.#free(runner)
            next(event)
          })
        return
      case 'run':
        instrumentation.answering(id, effect.n, () => void runner.run(effect).then(next))
        return
      case 'finish':
        void runner.endReadOnly().then((result) => {
          // A branch that was given up meanwhile frees its slot when it is rolled back.
          if (result.kind !== 'written' && branch.stage === 'open') this.#free(runner)
          next({ kind: 'finish-ended', result })
        })
        return
      case 'finished':
        this.#finished(runner, effect)
        return
      case 'prepare':
        this.#prepareBranch(runner, effect)
        return
      case 'commit':
        void runner.commit(effect).then((result) => {
          this.#free(runner)
          next({ kind: 'commit-ended', result })
          if (result.kind === 'committed' || result.kind === 'read-only') this.#committed(runner)
        })
        return
      case 'tell':
        this.#sendOnePhaseAnswer(runner, effect)
        return
      case 'settle':
        void this.#onePhase.settle({ id, ...effect }, effect.reason).then(() => this.#checkCommitted(runner))
        return
      case 'rollback':
        this.#rollback(runner)
        return
      case 'answer':
        publisher.result(effect.asker, { id, n: effect.n }, branch.token, effect.result)
        return
      case 'vote':
        publisher.vote(id, effect.digest, effect.vote)
        return
      case 'consult':
        instrumentation.answering(
          id,
          effect.sealed.digest,
          () => void this.#voter.vote(id, effect.sealed, effect.otherwise),
        )
        return
      case 'look':
        void this.#voter.look(id).then((row) => {
          next({ kind: 'looked', row })
          if (runner.branch.stage === 'gone') this.#free(runner)
        })
        return
      case 'held':
        this.#hold(runner, effect)
        return
    }
  }

  #sendOnePhaseAnswer({ id, took }: BranchRunner, { asker, digest, answer }: Effect<'tell'>): void {
    const isFirst = took !== undefined && (answer.kind === 'committed' || answer.kind === 'read-only')
    this.#context.publisher.onePhaseAnswer(asker, id, digest, isFirst ? { ...answer, took } : answer)
    if (answer.kind !== 'committed') return
    this.#context.emit({ kind: 'finished', id, outcome: 'committed' })
    this.ended(id, 'committed')
  }

  #prepareBranch(runner: BranchRunner, { sealed, results }: Effect<'prepare'>): void {
    void runner.prepare(sealed, results).then((result) => {
      if (result.kind !== 'prepared' && result.kind !== 'busy') this.#free(runner)
      this.#apply(runner, { kind: 'prepare-ended', result })
    })
  }

  #hold({ id, branch }: BranchRunner, { sealed }: Effect<'held'>): void {
    const { token, trace } = branch
    const { list, digest } = sealed
    this.#context.emit({ kind: 'prepared', id, digest, token })
    this.#inDoubt.prepared({ id, digest, token, list, ...(trace === undefined ? {} : { trace }) })
  }

  async #open(runner: BranchRunner, effect: Effect<'open'>): Promise<BranchEvent> {
    const entered = await this.#admission.admit(runner, effect.endsAtMs - this.#context.world.clock.nowMs())
    if (entered) return runner.open(effect)
    if (runner.branch.stage === 'opening') this.#context.instrumentation.refused('capacity')
    return { kind: 'not-opened', reason: this.#admission.overloaded(runner.owner) }
  }

  #rollback(runner: BranchRunner): void {
    const rollback = runner.rollback().then(() => {
      this.#rollbacks.delete(rollback)
      this.#free(runner)
    })
    this.#rollbacks.add(rollback)
  }

  #retire(runner: BranchRunner): void {
    if (!this.#table.retire(runner)) return
    this.#admission.cancel(runner)
    this.#context.changed()
  }

  #free(runner: BranchRunner): void {
    this.#admission.release(runner)
    runner.freed()
    this.#context.changed()
  }
}

/** The timers that send `woke` to branches. A timer that is too early is kept: that costs less than a new one for each call. */
export class WakeTimers {
  readonly #context: Pick<InstanceContext, 'world' | 'settings'>
  readonly #wake: (runner: BranchRunner) => void
  readonly #timers = new Map<BranchRunner, { readonly atMs: number; readonly timer: Timer }>()
  #stopped = false

  constructor(context: Pick<InstanceContext, 'world' | 'settings'>, wake: (runner: BranchRunner) => void) {
    this.#context = context
    this.#wake = wake
  }

  /** Sets the timer of a branch, if it needs one. */
  set(runner: BranchRunner): void {
    const { clock } = this.#context.world
    const wakeAtMs = this.#stopped ? undefined : branchWakeAtMs(runner.branch, this.#context.settings)
    const armed = this.#timers.get(runner)
    if (armed !== undefined && wakeAtMs !== undefined && armed.atMs <= wakeAtMs) return
    armed?.timer.cancel()
    if (wakeAtMs === undefined) {
      this.#timers.delete(runner)
      return
    }
    const timer = clock.after(wakeAtMs - clock.nowMs(), () => {
      this.#timers.delete(runner)
      this.#wake(runner)
    })
    this.#timers.set(runner, { atMs: wakeAtMs, timer })
  }

  stop(): void {
    this.#stopped = true
    for (const { timer } of this.#timers.values()) timer.cancel()
    this.#timers.clear()
  }
}
