import type { CommitCallbacks } from '@verdict/context'
import {
  type CallKey,
  type DeferredCall,
  encodePayload,
  type GroupId,
  groupOf,
  maxDeferredBytesPerBranch,
  maxDeferredInputBytes,
  maxDeferredPerBranch,
  maxLabelLength,
  type ParticipantName,
  ProtocolError,
  participantName,
  type Reason,
  reasonCodes,
  type TraceContext,
} from '@verdict/protocol'
import {
  type After,
  bytesOfCall,
  callKey,
  callsTo,
  checkOneArgument,
  deferredInSavepoint,
  faultInAfter,
  type OutboxCall,
  termsOf,
  withLabel,
} from '@verdict/protocol/internal'
import { localName } from '../context/local-code.ts'
import type { DeferredCallStore } from '../contract/deferred-call-store.ts'
import type { NewCall } from '../contract/new-call.ts'
import { isRefusal, Refusal } from '../contract/refusal.ts'
import type { Run } from '../contract/run.ts'
import { compensationJobs, relayRefusal } from './compensation.ts'
import type { OutboxContext } from './host.ts'

// Collects and validates new jobs, and adds them to the branch that stores them.

/** How long a new job is hidden from other instances. An instance that runs no jobs does not hide them. */
export function firstLeaseMs({ callsAtOnce }: Pick<OutboxContext['settings'], 'callsAtOnce'>): number {
  return callsAtOnce === 0 ? 0 : 15_000
}

type Context = Pick<OutboxContext, 'participant' | 'checkOperation' | 'facts' | 'settings' | 'relay' | 'isPaused'>

/**
 * The jobs that one run of an operation defers with `after`. They are added to its branch once the operation has
 * returned (rule R29).
 */
export class PendingJobs {
  readonly #context: Context & Pick<OutboxContext, 'world'>
  readonly #callbacks: CommitCallbacks
  readonly #onLate: (error: Error) => void
  /**
   * The first error of `after`. It refuses the operation, even if that has caught it: the branch must not commit
   * without the call.
   */
  #failure: { readonly error: unknown } | undefined
  #hasReturned = false

  /** @param onLate gets the error of a call that is deferred after the operation has returned */
  constructor(
    context: Context & Pick<OutboxContext, 'world'>,
    callbacks: CommitCallbacks,
    onLate: (error: Error) => void,
  ) {
    this.#context = context
    this.#callbacks = callbacks
    this.#onLate = onLate
  }

  readonly after: After = (participant, options = {}) =>
    this.#attempt(() => {
      const { participant: storingParticipant, relay } = this.#context
      const called = participantName(participant)
      if (called !== storingParticipant && relay === undefined)
        throw new TypeError(
          `The database of ${storingParticipant} cannot store deferred calls for other participants, such as ${called}. Defer the call in the caller of the operation instead, with tx.after('${called}').`,
        )
      const fault = faultInAfter(options, this.#context.world.clock.wallMs())
      if (fault !== undefined) throw new TypeError(fault)
      const terms = termsOf(options)
      return callsTo((operation, input, others) =>
        this.#attempt(() => {
          checkOneArgument(`${called}.${operation}`, input, others)
          this.#defer(called, operation, input, terms)
        }),
      )
    })

  /**
   * Adds the jobs to the branch, after the operation has returned.
   * @param branchJobs the jobs that the branch already has
   * @param group the group that decides the branch
   * @param keyOf returns the key of the nth job of the branch
   * @throws the first error of `after`, or Refusal
   */
  async addToBranch(branchJobs: NewCall[], group: GroupId, keyOf: (n: number) => CallKey): Promise<void> {
    this.#hasReturned = true
    if (this.#failure !== undefined) throw this.#failure.error
    const { ambiguous, deferred } = this.#callbacks
    if (ambiguous !== undefined) throw new TypeError(deferredInSavepoint(ambiguous))
    if (deferred.length === 0) return
    const { participant: storingParticipant } = this.#context
    const calls = deferred.splice(0).map(({ participant, call }, index) => ({
      ...call,
      key: keyOf(branchJobs.length + index + 1),
      ...(participant !== storingParticipant && { called: participant }),
    }))
    checkSize([...branchJobs, ...calls])
    branchJobs.push(...(await validateJobs(this.#context, group, calls)))
  }

  #defer(participant: ParticipantName, operation: string, input: unknown, terms: ReturnType<typeof termsOf>): void {
    const what = `${participant}.${operation}`
    if (this.#hasReturned)
      throw new TypeError(
        `${what} was deferred after the operation had returned, and will not be called. Await everything that the operation starts.`,
      )
    const args = encodePayload(input, `The arguments of ${what}`)
    const call = { operation, input: args, ...terms }
    const bytes = bytesOfCall(call)
    if (bytes > maxDeferredInputBytes)
      throw tooLarge(`The input of ${what}${call.undo ? ', including its compensation,' : ''} takes ${bytes}`, {
        maxDeferredInputBytes,
      })
    this.#callbacks.defer({ participant, call })
  }

  #attempt<T>(work: () => T): T {
    try {
      return work()
    } catch (error) {
      this.#failure ??= { error }
      if (this.#hasReturned && error instanceof Error) this.#onLate(error)
      throw error
    }
  }
}

function checkSize(calls: readonly Pick<NewCall, 'input' | 'undo'>[]): void {
  if (calls.length > maxDeferredPerBranch)
    throw new RangeError(
      `The branch defers ${calls.length} calls, but the fixed limit is ${maxDeferredPerBranch}. Defer one call to an operation that defers the other calls.`,
    )
  const bytes = calls.reduce((sum, call) => sum + bytesOfCall(call), 0)
  if (bytes > maxDeferredBytesPerBranch)
    throw tooLarge(`The input of all calls that the branch defers takes ${bytes}`, { maxDeferredBytesPerBranch })
}

function tooLarge(found: string, limit: Readonly<Record<string, number>>): ProtocolError {
  const [[name, bytes] = ['', 0]] = Object.entries(limit)
  return new ProtocolError(
    'payload-too-large',
    `${found} bytes, but the fixed limit for deferred calls is ${bytes}. Store large data in the database, and pass its key.`,
    name === undefined ? {} : { limit: name },
  )
}

/**
 * Returns the store of jobs.
 * @throws Refusal if the resource has none
 */
export function jobStore({ participant, facts }: Pick<Context, 'participant' | 'facts'>): DeferredCallStore {
  if (facts.calls !== undefined) return facts.calls
  const message = `${participant} cannot store deferred calls, because its resource does not support them or lacks their table. \`verdict postgres schema\` or \`verdict mysql schema\` prints the SQL for the table.`
  throw new Refusal(reasonCodes.keepsNoCalls, message)
}

/**
 * Validates each job and its compensation, so that the caller learns of a misspelt operation or invalid input while the
 * transaction can still abort. For a job of another participant, only the length of its name and whether it can be
 * forwarded are checked. Returns the jobs with their leases.
 * @throws Refusal
 */
export async function validateJobs(
  context: Context,
  group: GroupId,
  calls: readonly (Omit<DeferredCall, 'n'> & Pick<NewCall, 'key' | 'called'>)[],
): Promise<readonly NewCall[]> {
  const { participant } = context
  jobStore(context)
  const all = calls.flatMap((call) => [call, ...compensationJobs(participant, call.undo)])
  const unnamed = all.find(
    ({ called, operation }) => called !== undefined && (operation.length === 0 || operation.length > maxLabelLength),
  )
  if (unnamed !== undefined) {
    const message = `${unnamed.called} has no such operation. The name of an operation must have 1 to ${maxLabelLength} characters.`
    throw new Refusal(reasonCodes.unknownOperation, message)
  }
  const refusal = await relayRefusal(context, group, all)
  if (refusal) throw new Refusal(refusal.code, refusal.message, refusal.retryable)
  for (const { operation, input, called } of all) {
    if (called !== undefined) continue
    if (operation === localName)
      throw new Refusal(
        reasonCodes.unknownOperation,
        `A tx.local callback cannot be deferred at ${participant}. Defer an operation instead.`,
      )
    await context.checkOperation({ name: operation, args: input })
  }
  return calls.map((call) => ({ ...leaseOf(context, call), ...call }))
}

/**
 * The lease of a job without a delay, which lets the instance that stores the job run it at once. A paused instance
 * takes none, because it would hide the job from the others.
 */
export function leaseOf(
  { settings, isPaused }: Pick<OutboxContext, 'settings' | 'isPaused'>,
  { at, delayMs, called }: Pick<NewCall, 'at' | 'delayMs' | 'called'>,
): Pick<NewCall, 'leaseMs'> {
  if (isPaused()) return {}
  return at !== undefined || delayMs !== undefined || called !== undefined ? {} : { leaseMs: firstLeaseMs(settings) }
}

/**
 * Puts the label of each job into its trace context, where a store keeps it. A job without a label is left as it is,
 * and the store gives it the trace context of its origin.
 * @param trace the trace context of the branch or job that defers the jobs
 * @param inherited the label of the jobs that have none of their own
 */
export function labelJobs(
  jobs: readonly (NewCall & Pick<DeferredCall, 'about'>)[],
  trace: TraceContext | undefined,
  inherited?: string,
): readonly NewCall[] {
  return jobs.map((job) => {
    const about = job.about ?? inherited
    return about === undefined ? job : { ...job, trace: withLabel(trace, about) }
  })
}

/** Adds the jobs that a client in this process has deferred to a branch. Returns the reason if they are refused. */
export async function enqueueLocalJobs(
  context: Context,
  { id, branch }: Run,
  calls: readonly OutboxCall[],
): Promise<Reason | undefined> {
  try {
    branch.deferred.push(
      ...(await validateJobs(
        context,
        groupOf(id),
        calls.map(({ called, call: { n, ...call } }) => ({ ...call, called, key: callKey(id, n) })),
      )),
    )
    return undefined
  } catch (error) {
    if (!isRefusal(error)) throw error
    const { code, message, retryable } = error
    return { code, message, retryable }
  }
}
