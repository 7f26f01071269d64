import { cutReason, noLeaderMessage, reasonCodes } from '@verdict/protocol'
import { emitWarning, messageOf } from '@verdict/protocol/internal'
import { type Bus, type NatsOptions, type World, withoutLogins } from '@verdict/runtime'
import { connectFollowing } from '@verdict/runtime/internal'
import { appendToMessage, isInDoubt, isTransactionAborted } from '../core/errors.ts'

/** A healthy group replies within this time, even if it has to elect a leader first. */
const warnAfterMs = 3_000

/** Connects to NATS. If the signal is aborted first, a connection that is made later is closed. */
export async function connectBus(options: NatsOptions, signal: AbortSignal | undefined): Promise<Bus> {
  if (signal === undefined) return await connectFollowing(options)
  signal.throwIfAborted()
  const { promise: ended, reject } = Promise.withResolvers<never>()
  const end = (): void => {
    const address = options.servers === undefined ? '' : ` at ${withoutLogins(options.servers)}`
    reject(
      withExplanation(
        signal.reason,
        `NATS${address} did not answer yet. Check the address, and that a server runs there.`,
      ),
    )
  }
  signal.addEventListener('abort', end)
  const opening = connectFollowing(options)
  try {
    return await Promise.race([opening, ended])
  } catch (error) {
    opening.then((bus) => bus.close()).catch(() => undefined)
    throw error
  } finally {
    signal.removeEventListener('abort', end)
  }
}

/** The group that a client connects to. */
interface GroupAddress {
  readonly group: string
  readonly namespace: string
  /** The subjects of the `hello` request and its reply, for the permission check. */
  readonly subjects: readonly string[]
}

/**
 * Waits for the group's first reply, and emits a warning if that takes long. If the caller's signal aborts the wait,
 * the same explanation is attached to the error.
 * @throws the bus's error if a NATS permission for request or reply is missing
 */
export async function waitForGroup<T>(
  { clock, bus }: World,
  { group, namespace, subjects }: GroupAddress,
  signal: AbortSignal | undefined,
  connectToGroup: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  if (signal?.aborted) throw signal.reason
  const sinceMs = clock.nowMs()
  const describe = (): string => {
    const waitedMs = Math.max(100, Math.round((clock.nowMs() - sinceMs) / 100) * 100)
    return noLeaderMessage({ group, namespace, waitedMs, address: bus.address, trouble: bus.trouble?.(sinceMs) })
  }
  const warning = clock.after(warnAfterMs, () => emitWarning(describe(), { code: 'VERDICT_NO_LEADER' }))
  const denied = new AbortController()
  const connecting = connectToGroup(AbortSignal.any([denied.signal, ...(signal === undefined ? [] : [signal])]))
  void bus.refusalOf?.(subjects).then((refusal) => refusal && denied.abort(refusal))
  try {
    return await connecting
  } catch (error) {
    throw signal?.aborted && error === signal.reason ? withExplanation(error, describe()) : error
  } finally {
    warning.cancel()
  }
}

/**
 * Attaches an explanation to a signal's abort reason. The caller's own error gets it as `cause`. A DOMException has no
 * useful message, so it is replaced by one with the same name.
 */
function withExplanation(reason: unknown, text: string): unknown {
  if (reason instanceof DOMException) return new DOMException(text, { name: reason.name, cause: reason })
  if (reason instanceof Error && reason.cause === undefined && Object.isExtensible(reason))
    reason.cause = new Error(text)
  return reason
}

/** Reason codes of a missing reply. */
const noReplyCodes: readonly string[] = [reasonCodes.budgetSpent, reasonCodes.unreachable, reasonCodes.instanceGone]

/** If a missing reply caused the error, appends any problem that the NATS connection has had since `sinceMs`. */
export function addConnectionError(error: unknown, { bus }: World, sinceMs: number): void {
  if (!isInDoubt(error) && !(isTransactionAborted(error) && noReplyCodes.includes(error.reason.code))) return
  const trouble = bus.trouble?.(sinceMs)
  if (trouble === undefined || messageOf(error).includes(trouble)) return
  appendToMessage(error, trouble)
  // Update the reason too, because a service forwards only the reason to its own caller.
  if (isTransactionAborted(error))
    Object.assign(error, { reason: cutReason({ ...error.reason, message: `${error.reason.message} ${trouble}` }) })
}
