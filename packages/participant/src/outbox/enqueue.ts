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
} from '@verdict/protocol'
import {
  type After,
  bytesOfCall,
  type CommitCallbacks,
  callKey,
  callsTo,
  checkOneArgument,
  deferredInSavepoint,
  faultInAfter,
  type KeptCall,
  termsOf,
} from '@verdict/protocol/internal'
import { localName } from '../context/local-code.ts'
import type { DeferredCallStore, NewCall } from '../contract/deferred-call-store.ts'
import { isRefusal, Refusal } from '../contract/refusal.ts'
import type { Run } from '../contract/run.ts'
import { passingRefusal, plannedUndo } from './compensation.ts'
import type { OutboxContext } from './host.ts'

/** How long a new call is left to the instance that keeps it. One that makes no calls leaves it to all. */
export function firstLeaseMs({ callsAtOnce }: Pick<OutboxContext['settings'], 'callsAtOnce'>): number {
  return callsAtOnce === 0 ? 0 : 15_000
}

type Context = Pick<OutboxContext, 'participant' | 'checkOperation' | 'facts' | 'settings' | 'callsForOthers'>

/** `after` of one run of an operation: the calls that it defers. Its branch keeps them once the operation has returned (rule R29). */
export class Deferral {
  readonly #context: Context & Pick<OutboxContext, 'world'>
  readonly #callbacks: CommitCallbacks
  readonly #onLate: (error: Error) => void
  /** The first error of `after`. It refuses the operation, even if that has caught it: the branch must not commit without the call. */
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
      const { participant: own, callsForOthers } = this.#context
      const called = participantName(participant)
      if (called !== own && callsForOthers === undefined)
        throw new TypeError(
          `The database of ${own} cannot store deferred calls for other participants, such as ${called}. Defer the call in the caller of the operation instead, with tx.after('${called}').`,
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
   * Keeps the calls, now that the operation has returned.
   * @param kept the calls that the branch has already
   * @param group the one that decides the branch
   * @param keyOf the key of the nth call of the branch
   * @throws the first error of `after`, Refusal
   */
  async keep(kept: NewCall[], group: GroupId, keyOf: (n: number) => CallKey): Promise<void> {
    this.#hasReturned = true
    if (this.#failure !== undefined) throw this.#failure.error
    const { ambiguous, deferred } = this.#callbacks
    if (ambiguous !== undefined) throw new TypeError(deferredInSavepoint(ambiguous))
    if (deferred.length === 0) return
    const { participant: own } = this.#context
    const calls = deferred.splice(0).map(({ participant, call }, index) => ({
      ...call,
      key: keyOf(kept.length + index + 1),
      ...(participant !== own && { called: participant }),
    }))
    checkSize([...kept, ...calls])
    kept.push(...(await newCalls(this.#context, group, calls)))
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
 * The store of deferred calls.
 * @throws Refusal if the resource has none
 */
export function callStore({ participant, facts }: Context): DeferredCallStore {
  if (facts.calls !== undefined) return facts.calls
  const message = `${participant} cannot store deferred calls, because its resource does not support them or lacks their table. \`verdict postgres schema\` or \`verdict mysql schema\` prints the SQL for the table.`
  throw new Refusal(reasonCodes.keepsNoCalls, message)
}

/**
 * Checks each call as if it were made now: whoever defers it learns of a misspelt operation, or of input that does not fit, while the transaction can
 * still abort. That holds for an undo, too. Of a call to another participant nothing is known but whether it can be passed on.
 * @throws Refusal
 */
export async function newCalls(
  context: Context,
  group: GroupId,
  calls: readonly (Omit<DeferredCall, 'n'> & Pick<NewCall, 'key' | 'called'>)[],
): Promise<readonly NewCall[]> {
  const { participant } = context
  callStore(context)
  const all = calls.flatMap((call) => [call, ...plannedUndo(participant, call.undo)])
  const unnamed = all.find(
    ({ called, operation }) => called !== undefined && (operation.length === 0 || operation.length > maxLabelLength),
  )
  if (unnamed !== undefined) {
    const message = `${unnamed.called} has no such operation. The name of an operation must have 1 to ${maxLabelLength} characters.`
    throw new Refusal(reasonCodes.unknownOperation, message)
  }
  const refusal = await passingRefusal(context, group, all)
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

/** The lease of a call that need not wait: the instance that keeps it makes it at once. */
export function leaseOf(
  { settings }: Pick<OutboxContext, 'settings'>,
  { at, delayMs, called }: Pick<NewCall, 'at' | 'delayMs' | 'called'>,
): Pick<NewCall, 'leaseMs'> {
  return at !== undefined || delayMs !== undefined || called !== undefined ? {} : { leaseMs: firstLeaseMs(settings) }
}

/** Keeps calls that the client of this process has deferred. Returns why it cannot. */
export async function keepCalls(
  context: Context,
  { id, branch }: Run,
  calls: readonly KeptCall[],
): Promise<Reason | undefined> {
  try {
    branch.deferred.push(
      ...(await newCalls(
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
