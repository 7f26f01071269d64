import type { Answer, Request } from '@verdict/protocol'
import { ClientError } from '../core/errors.ts'
import { persistentTiming, type ResendTiming } from '../core/resend.ts'
import type { ClientContext, Group } from './group.ts'
import { type RequestResult, request } from './request.ts'

/** A leader replies within milliseconds. A new one is elected within seconds, and does not know earlier requests. */
const defaultTiming = persistentTiming(300)

/** The group refused a request. */
export class GroupRefusal extends ClientError {}

/** Long polls are resent with a pause that grows to about 5 s, because a new leader does not know them. */
export const longPollTiming: ResendTiming = persistentTiming(2_000, 5_000)

export interface LeaderRequest<T> {
  readonly message: Request
  /** Reads a reply. Undefined if it belongs to another request. */
  readonly read: (answer: Answer) => T | undefined
  readonly timing?: ResendTiming
  readonly deadlineMs?: number
  readonly signal?: AbortSignal | undefined
}

/**
 * Sends a request about locks, elections, settings or instance lists to the leader.
 * @throws ClientError if the group refuses it, or the client has too many open requests
 */
export async function requestFromLeader<T extends object>(
  { world, inbox, subjects, owner }: ClientContext,
  group: Group,
  { message, read, timing = defaultTiming, deadlineMs = Infinity, signal }: LeaderRequest<T>,
): Promise<RequestResult<T>> {
  const response = await request<T | GroupRefusal>(world, inbox, {
    subject: subjects.group(group.id, owner),
    message: () => message,
    from: group.isMember,
    read: (answer) => {
      const value = answer.type === 'failure' ? refused(answer) : read(answer)
      return value === undefined ? undefined : { kind: 'answer', value }
    },
    timing,
    deadlineMs,
    signal,
  })
  if (response.kind === 'answered' && response.value instanceof GroupRefusal) throw response.value
  return response as RequestResult<T>
}

function refused({ code, message }: { readonly code: string; readonly message: string }): GroupRefusal {
  return new GroupRefusal(code === 'overloaded' || code === 'needs-upgrade' ? code : 'bad-option', message)
}
