import {
  CommitCallbacks,
  decodeUndoNote,
  type GroupId,
  groupOf,
  makeId,
  parseId,
  type Reason,
  type TransactionId,
  transactionOfCall,
} from '@verdict/protocol'
import { leftBehindMs } from '@verdict/protocol/internal'
import { inRootContext } from '@verdict/runtime'
import type { CallTry, DeferredCallStore, DueOptions, NewCall, OpenCall } from '../contract/deferred-call-store.ts'
import { ResourceRefusal } from '../contract/resource.ts'
import type { CallBacklog, DueCalls, TryResult } from '../core/job-types.ts'
import { draining, notOpened } from '../core/reasons.ts'
import { WakeTimer } from '../wake-timer.ts'
import { replaceByUndo } from './compensation.ts'
import { dueTimeOf } from './core/cron.ts'
import {
  advanceSchedule,
  type CallSchedule,
  isQuiet,
  maxFound,
  maxTries,
  newSchedule,
  type ScheduleEffect,
  type ScheduleEvent,
  type ScheduleLimits,
  scheduleWakeAtMs,
  stateAfter,
  type Wanted,
} from './core/worker.ts'
import { leaseOf } from './enqueue.ts'
import type { OutboxContext } from './host.ts'
import { UnknownCalls } from './unknown-calls.ts'

/** Limit on the groups whose calls are made. A namespace has few. */
const maxGroups = 1_024

/** How much longer than its time a call is left to the instance that tries it. */
const leaseGraceMs = 15_000

/** The longest that a stop waits for the store to end the tries that it has aborted. */
const maxAbandonMs = 2_000

/**
 * Makes deferred calls (rules R30, R32). Drives `core/deferred-calls.ts`. Each try is one local transaction, which also deletes the row of the call: so
 * that is the only record, and a COMMIT without a reply needs no question.
 */
export class DeferredCalls {
  readonly #context: OutboxContext
  readonly #store: DeferredCallStore | undefined
  readonly #limits: ScheduleLimits
  readonly #schedule: CallSchedule
  /**
   * The groups that this instance has received something from. Calls of others wait: the database may be a copy of one that another environment uses, and
   * both would make them.
   */
  readonly #groups = new Set<GroupId>()
  readonly #running = new Set<AbortController>()
  readonly #performing = new Set<Promise<void>>()
  readonly #whenQuiet = new Set<() => void>()
  readonly #unknown: UnknownCalls
  #hasCheckedStore = false
  /** What the last look has found for an operator. */
  #backlog: CallBacklog | undefined
  readonly #timer: WakeTimer
  #hasStarted = false
  #isAbandoned = false

  constructor(context: OutboxContext) {
    const { facts, settings, world } = context
    const quarter = Math.max(1, Math.floor(facts.capacity / 4))
    this.#context = context
    this.#timer = new WakeTimer(context.world.clock, () => this.#apply({ kind: 'woke' }))
    this.#store = facts.calls
    this.#limits = { callsAtOnce: Math.min(settings.callsAtOnce, quarter), callLookMs: settings.callLookMs }
    this.#schedule = newSchedule(world.clock.nowMs())
    this.#unknown = new UnknownCalls(context)
  }

  get backlog(): CallBacklog | undefined {
    return this.#backlog
  }

  /** Whether no call is being made. */
  get isIdle(): boolean {
    return this.#schedule.running === 0
  }

  /** The instance accepts calls from now on, so what a migration changes is in place. */
  start(): void {
    this.#hasStarted = true
    this.#apply({ kind: 'woke' })
  }

  /** The groups that this instance has received something from, in that order. */
  get groups(): ReadonlySet<GroupId> {
    return this.#groups
  }

  heard(group: GroupId): void {
    if (this.#groups.size < maxGroups) this.#groups.add(group)
  }

  /** Other instances will keep calls, so this one looks for them often from now on. */
  expect(): void {
    this.#apply({ kind: 'committed', keys: [] })
  }

  /** A branch with these calls is committed. Those that need not wait are made at once. */
  committed(id: TransactionId, calls: readonly NewCall[]): void {
    if (calls.length > 0) this.heard(groupOf(id))
    this.#kept(groupOf(id), calls)
  }

  /** The store has these calls now. */
  #kept(group: GroupId, calls: readonly NewCall[]): void {
    if (calls.length === 0) return
    this.#context.callsForOthers?.kept(group, calls)
    this.#unknown.check(calls.filter(({ called }) => called === undefined))
    const keys = calls.flatMap(({ key, leaseMs }) => (leaseMs === undefined ? [] : key))
    this.#apply({ kind: 'committed', keys })
  }

  /**
   * Makes all calls that are due, and resolves once there is none. For tests.
   * @param upTo the calls that wait until then are due now
   * @returns whether there was one
   */
  async makeAll(upTo?: Date): Promise<boolean> {
    if (this.#store === undefined || this.#limits.callsAtOnce === 0) return false
    let isFirst = true
    while (true) {
      await this.#quiet()
      if (isFirst && upTo !== undefined) await this.#store.advance([...this.#groups], upTo)
      const found = await this.#look()
      if ((found.count === 0 && !found.hasInterrupted) || this.#schedule.isDraining) return !isFirst
      isFirst = false
      this.#apply({ kind: 'looked', found })
    }
  }

  /** Deletes calls without making them. For tests. */
  async drop(...gone: Parameters<DeferredCallStore['drop']>): Promise<void> {
    await this.#store?.drop(...gone)
  }

  /** Begins no further call but those that this instance keeps itself. */
  stop(): void {
    this.#timer.cancel()
    this.#apply({ kind: 'draining' })
  }

  /**
   * Ends the tries that still run, without effect. Other instances try the calls again. A store that does not answer is waited for briefly: the end of the
   * resource, which follows, closes its connections.
   */
  async abandon(): Promise<void> {
    this.#apply({ kind: 'stopped' })
    this.#isAbandoned = true
    for (const call of this.#running) call.abort(stopping())
    const late = Promise.withResolvers<void>()
    const { settings, world } = this.#context
    const timer = world.clock.after(Math.min(maxAbandonMs, settings.drainMs), late.resolve)
    await Promise.race([Promise.all(this.#performing), late.promise])
    timer.cancel()
  }

  async #quiet(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#whenQuiet.add(resolve)
      this.#checkQuiet()
    })
  }

  #checkQuiet(): void {
    if (!isQuiet(this.#schedule)) return
    for (const resolve of this.#whenQuiet) resolve()
    this.#whenQuiet.clear()
  }

  #apply(event: ScheduleEvent): void {
    if (this.#store === undefined || !this.#hasStarted) return
    const { clock } = this.#context.world
    const effects = advanceSchedule(this.#schedule, event, clock.nowMs(), this.#limits)
    // An operation belongs to no message or trace that happened to come before it.
    for (const effect of effects) {
      const performing = inRootContext(() => this.#perform(effect)).finally(() => this.#performing.delete(performing))
      this.#performing.add(performing)
    }
    this.#timer.setTo(scheduleWakeAtMs(this.#schedule, this.#limits))
    this.#checkQuiet()
  }

  async #perform(effect: ScheduleEffect): Promise<void> {
    if (effect.kind === 'look') {
      this.#apply({ kind: 'looked', found: await this.#look() })
      return
    }
    const { wanted } = effect
    // Before a try is counted: without a slot a call waits for the next look.
    const release = await this.#context.admit(this.#context.settings.callBudgetMs)
    let found = false
    try {
      found = release !== undefined && !this.#schedule.isStopped && (await this.#try(wanted))
    } catch (error) {
      this.#context.emit({ kind: 'failed', what: 'running a deferred call', error })
    }
    release?.()
    this.#apply({ kind: 'ended', wanted, found })
    this.#context.changed()
  }

  async #look(): Promise<DueCalls> {
    try {
      const found = await this.#opened.look(this.#due, maxFound)
      this.#backlog = found
      if (found.dueForMs > 0 && found.count === 0 && !found.hasInterrupted) await this.#checkStore()
      return found
    } catch (error) {
      this.#context.emit({ kind: 'failed', what: 'looking for deferred calls', error })
      return { count: 0, hasInterrupted: false, isEmpty: false }
    }
  }

  /** Calls are due, and none of them is of an operation of this instance. They may have been kept before its start. */
  async #checkStore(): Promise<void> {
    if (this.#hasCheckedStore) return
    this.#hasCheckedStore = true
    for (const group of this.#groups) {
      const { calls } = await this.#opened.list(group)
      // The name of a call for another participant has a dot.
      this.#unknown.check(calls.filter((call) => call.group === group && !call.operation.includes('.')))
    }
  }

  get #opened(): DeferredCallStore {
    if (this.#store === undefined)
      throw new Error('Broken invariant: a store without deferred calls is asked for them.')
    return this.#store
  }

  get #due(): DueOptions {
    return { groups: [...this.#groups], operations: Object.keys(this.#context.operations) }
  }

  /** Tries one call. Returns whether there was one. */
  async #try(wanted: Wanted): Promise<boolean> {
    const { callBudgetMs } = this.#context.settings
    const of =
      wanted.kind === 'fresh'
        ? { key: wanted.key, tries: 1, forgiven: 0, isCounted: false }
        : await this.#opened.claim({
            ...this.#due,
            isInterrupted: wanted.kind === 'interrupted',
            leaseMs: callBudgetMs + leaseGraceMs,
          })
    if (of === undefined) return false
    const tries = of.tries - of.forgiven
    const made = tries > maxTries ? spent : await this.#make(of)
    const result = made?.kind === 'refused' && made.hasUndo ? await this.#undo(of, made.reason) : made
    if (result === undefined || result.kind === 'done') return true
    const after = stateAfter(result, tries)
    const isSettled = await this.#opened.settle(of, after)
    if (isSettled && after.state === 'failed') {
      // Without the message of the reason: it is meant for callers, and may have their data.
      const { participant } = this.#context
      const error = new Error(
        `${JSON.stringify(after.reason.code)}. Run \`verdict call list ${participant}\` to see the reason, and \`verdict call retry ${participant} ${of.key}\` to retry the call.`,
      )
      // The manual of 0.3.0 told operators to watch their logs for these exact words.
      this.#context.emit({ kind: 'failed', id: transactionOfCall(of.key), what: 'a deferred call, for good', error })
    }
    return true
  }

  /** Replaces a call that was refused for good by its undo. Undefined if its row decides later. */
  async #undo(of: CallTry, refusal: Reason): Promise<TryResult | undefined> {
    const { participant, settings, emit } = this.#context
    const { leaseMs = 0 } = leaseOf(this.#context, {})
    const options = { lockTimeoutMs: settings.lockTimeoutMs, budgetMs: settings.callBudgetMs, leaseMs }
    try {
      const ended = await replaceByUndo(this.#context, this.#opened, of, refusal, options)
      if (ended.kind === 'undone') this.#kept(ended.group, ended.calls)
      if (ended.kind === 'refused') {
        const { code } = ended.reason
        const error = new Error(
          `${JSON.stringify(code)}. Run \`verdict call show ${participant} ${of.key}\` to see the reason.`,
        )
        emit({ kind: 'failed', id: transactionOfCall(of.key), what: 'undoing a deferred call', error })
        return { kind: 'failed', reason: ended.reason }
      }
      return ended.kind === 'undone' ? { kind: 'done' } : undefined
    } catch (error) {
      // The call is tried again, and refused again.
      if (!(error instanceof ResourceRefusal))
        this.#context.threw(transactionOfCall(of.key), 'undoing a deferred call', error)
      return { kind: 'failed', reason: error instanceof ResourceRefusal ? error.reason : notOpened }
    }
  }

  /** Makes a call in its local transaction. Undefined if its row decides later: another instance has it, or the COMMIT had no reply. */
  async #make(of: CallTry): Promise<TryResult | undefined> {
    const { settings, world } = this.#context
    // Each try is a local transaction of its own, with an id by which its locks and its session are told from those of others.
    const parts = parseId(transactionOfCall(of.key))
    const id = makeId({ ...parts, mark: 'once' }, world.random.bytes(12))
    const budgetMs = settings.callBudgetMs
    const lockTimeoutMs = this.#context.lockTimeoutFor(budgetMs)
    try {
      const open = await this.#opened.open(of, { id, lockTimeoutMs, budgetMs })
      if (open === undefined) return undefined
      const call = { id: transactionOfCall(of.key), operation: open.operation, trace: open.trace, attempt: of.tries }
      return await this.#context.instrumentation.deferred(call, () => this.#run(of, id, open))
    } catch (error) {
      // A store without room says nothing of the call. The row of an uncounted try is as it was, and is found when its lease has ended.
      if (error instanceof ResourceRefusal && !of.isCounted) return undefined
      if (!(error instanceof ResourceRefusal)) this.#context.threw(id, 'opening a deferred call', error)
      return { kind: 'failed', reason: error instanceof ResourceRefusal ? error.reason : notOpened }
    }
  }

  async #run(of: CallTry, id: TransactionId, open: OpenCall): Promise<TryResult | undefined> {
    const { settings, world, emit } = this.#context
    const { session, operation, group, input } = open
    const leftMs = settings.callBudgetMs
    const call = new AbortController()
    const over = Promise.withResolvers<void>()
    call.signal.addEventListener('abort', () => over.resolve())
    const timer = world.clock.after(leftMs, () => call.abort(new DOMException('The call timed out.', 'TimeoutError')))
    this.#running.add(call)
    if (this.#isAbandoned) call.abort(stopping())
    const ended = Promise.withResolvers<void>()
    // No other branch waits for the end of this one.
    const finish = async () => ({ kind: 'written' }) as const
    const deferred: NewCall[] = []
    const leftUntilMs = world.clock.nowMs() + leftMs + leftBehindMs
    let isCommitted = false
    const branch = {
      get isOver() {
        return isCommitted || world.clock.nowMs() >= leftUntilMs
      },
      ended: ended.promise,
      callbacks: new CommitCallbacks(),
      finish,
      deferred,
    }
    try {
      const { calls: undo, refusal } = decodeUndoNote(open.undo)
      const dueAt = dueTimeOf(of.key)
      const given = {
        ...{ id: transactionOfCall(of.key), key: of.key },
        ...(dueAt && { dueAt }),
        ...(refusal && { refusal }),
      }
      const run = {
        id,
        session,
        operation: { name: operation, args: input },
        leftMs,
        signal: call.signal,
        branch,
        given,
        group,
      }
      const ran = await Promise.race([this.#context.runOperation(run), over.promise])
      if (ran === undefined && this.#isAbandoned) return { kind: 'failed', reason: draining }
      if (ran === undefined) {
        this.#failed(of, operation, new Error(outOfTime.message))
        return { kind: 'failed', reason: outOfTime }
      }
      const { result, isRefusal, unexpected } = ran
      if (unexpected !== undefined) this.#failed(of, operation, unexpected.error)
      if (result.kind === 'refused' && isRefusal) return { ...result, hasUndo: undo !== undefined }
      if (result.kind === 'refused') return { kind: 'failed', reason: result.reason }
      const committed = await open.commit(deferred)
      if (committed.kind === 'refused') return { kind: 'failed', reason: committed.reason }
      if (committed.kind === 'busy') return undefined
      isCommitted = true
      this.#kept(group, deferred)
      // A callback that never ends must not keep the instance from stopping.
      await Promise.race([
        branch.callbacks.run((error) => emit({ kind: 'failed', id, what: 'an afterCommit callback', error })),
        over.promise,
      ])
      return { kind: 'done' }
    } finally {
      timer.cancel()
      this.#running.delete(call)
      await open.rollback()
      ended.resolve()
    }
  }

  /** Reports a try that failed unexpectedly. */
  #failed({ key, tries, forgiven }: CallTry, operation: string, error: unknown): void {
    const { participant, instrumentation, emit } = this.#context
    const after = stateAfter({ kind: 'failed', reason: outOfTime }, tries - forgiven)
    const retryInMs = after.state === 'waiting' ? after.pauseMs : undefined
    instrumentation.threw(error)
    emit({
      ...{ kind: 'failed', id: transactionOfCall(key), what: `${participant}.${operation}`, error, call: key },
      ...(retryInMs !== undefined && { retryInMs }),
    })
  }
}

const stopping = (): DOMException => new DOMException('The instance is stopping.', 'AbortError')

const outOfTime = {
  code: 'budget-spent',
  message: 'The operation did not return within the time limit for one attempt (settings.callBudgetMs of serve).',
  retryable: true,
} as const

const spent: TryResult = {
  kind: 'failed',
  reason: {
    code: 'budget-spent',
    message: 'The last attempt started but never finished. The call may have crashed its process on every attempt.',
    retryable: false,
  },
}
