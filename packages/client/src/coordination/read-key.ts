import { type Answer, describeValue, faultInOptions, type Key, type Revision, type Viewed } from '@verdict/protocol'
import { anySignal } from '../abort-signal.ts'
import { ClientError } from '../core/errors.ts'
import type { ClientContext, Group } from '../requests/group.ts'
import { longPollTiming, requestFromLeader } from '../requests/leader-request.ts'
import { namesOf } from './claim.ts'
import type { SessionManager } from './session-manager.ts'

export interface KeyRequest {
  /** The revision that the client already has. If it is set, the group replies only when the revision differs. */
  readonly known?: Revision
  readonly deadlineMs?: number
  readonly signal?: AbortSignal | undefined
}

/**
 * Requests the state of a key. Returns undefined if no leader replies in time.
 * @throws ClientError
 */
export async function requestKey(
  context: ClientContext,
  group: Group,
  key: Key,
  { known, deadlineMs, signal }: KeyRequest,
): Promise<Viewed | undefined> {
  if (!group.isConnected && !(await group.waitUntilConnected(signal, deadlineMs))) return undefined
  await group.requireFormat()
  const response = await requestFromLeader(context, group, {
    message: { type: 'view', place: key, ...(known !== undefined && { known }) },
    read: (answer: Answer) => (answer.type === 'viewed' && answer.place === key ? answer : undefined),
    ...(known !== undefined && { timing: longPollTiming }),
    ...(deadlineMs !== undefined && { deadlineMs }),
    signal,
  })
  return response.kind === 'answered' ? response.value : undefined
}

/** How long a read waits for a reply: the default budget of a transaction. */
const readTimeoutMs = 10_000

/**
 * Returns the current state of a key.
 * @param method the public method to name in errors, such as `watch`
 * @throws ClientError `bad-option` or `unanswered`, or the signal's reason
 */
export async function readKey(
  sessions: SessionManager,
  key: Key,
  method: string,
  options: { readonly signal?: AbortSignal } = {},
): Promise<Viewed> {
  const { signal } = options
  const isSignal = signal === undefined || signal instanceof AbortSignal
  const fault =
    faultInOptions(method, options, { signal: true }) ??
    (isSignal ? undefined : `signal is ${describeValue(signal)}: expected an AbortSignal.`)
  if (fault !== undefined) throw new ClientError('bad-option', fault)
  signal?.throwIfAborted()
  const { context, group, closing } = sessions
  closing.throwIfAborted()
  const deadlineMs = context.world.clock.nowMs() + readTimeoutMs
  const ended = anySignal(closing, signal)
  const viewed = await sessions
    .keepAliveDuring(() => requestKey(context, group, key, { deadlineMs, signal: ended.signal }))
    .finally(ended.dispose)
  if (viewed !== undefined) return viewed
  signal?.throwIfAborted()
  closing.throwIfAborted()
  const message = `The group did not reply within ${readTimeoutMs} ms (a fixed time limit) with the value of the ${namesOf(key).join(' ')}. Nothing was changed: try again.`
  throw new ClientError('unanswered', message)
}
