import { advanceResending, newResending, type ResendTiming } from '@verdict/client/internal'
import {
  type Answer,
  type Answerer,
  DecodeErrors,
  decodePacket,
  encodePacket,
  type GroupId,
  type InboxToken,
  type Message,
  makeToken,
  type Namespace,
  type OwnerName,
  type Request,
  readAnswerer,
  type Subjects,
  subjects,
  WireError,
} from '@verdict/protocol'
import type { Bus, BusMessage, Subscription, World } from '@verdict/runtime'
import { isTokenRefusal } from '@verdict/runtime/internal'
import { CommandError } from '../process/exit-codes.ts'
import type { SideConnections } from './side-connections.ts'

/**
 * A request is sent again at a constant interval. Messages may be lost, and a new leader gets none from before its
 * election.
 */
const timing: ResendTiming = { resendMs: 300, maxResendMs: 300, unreachableMs: 300, unreachableTimeoutMs: Infinity }

/** Few commands run at the same time, so their pauses need no random part. */
const noSpread = 0

/** Longest wait for a reply by default. An election that is running ends within it. */
export const defaultTimeoutMs = 3_000

/** A replica, as it is named in the subject of its replies. */
type AnsweringReplica = Extract<Answerer, { kind: 'replica' }>

export interface GroupReply<T extends Answer['type']> {
  readonly by: AnsweringReplica
  readonly message: Extract<Answer, { type: T }>
}

export interface GroupRequest<T extends Answer['type']> {
  readonly subject: string
  readonly message: Request
  /** Type of the expected reply. */
  readonly answer: T
  /** Whether this replica may reply. Replies of others are ignored (rule R15). */
  readonly from: (replica: AnsweringReplica) => boolean
  /** Whether this reply ends the request, if not every one does. */
  readonly isEnough?: (reply: GroupReply<T>) => boolean
  /**
   * Whether the request is repeated through each server's own address, so that it also reaches a replica behind a
   * broken link.
   */
  readonly usesEveryServer?: true
  /** Set for a request that is not idempotent. */
  readonly isSentOnce?: boolean
  /** That of the client by default. */
  readonly timeoutMs?: number | undefined
}

/**
 * Sends the requests of a command, and repeats them until there is a reply. It has its own inbox,
 * because that of `@verdict/client` rejects the replies to operator commands, and prints warnings.
 */
export class GroupClient {
  readonly subjects: Subjects
  readonly owner: OwnerName
  readonly namespace: Namespace
  readonly world: World
  /** Longest wait for one reply. */
  readonly timeoutMs: number
  /** Subject of the subscription for replies. */
  readonly filter: string
  readonly sides: Pick<SideConnections, 'open'> | undefined
  readonly #inbox: string
  readonly #subscriptions = new Map<Bus, Subscription>()
  readonly #waiting = new Map<number, (by: AnsweringReplica, message: Message) => void>()
  readonly #decodeErrors = new DecodeErrors<AnsweringReplica>()
  #lastRequest = 0

  constructor(
    world: World,
    namespace: Namespace,
    owner: OwnerName,
    timeoutMs: number = defaultTimeoutMs,
    sides?: Pick<SideConnections, 'open'>,
  ) {
    this.sides = sides
    this.world = world
    this.timeoutMs = timeoutMs
    this.owner = owner
    this.namespace = namespace
    this.subjects = subjects(namespace)
    const token = makeToken<InboxToken>(world.random.bytes(12))
    this.#inbox = this.subjects.inbox(owner, token)
    this.filter = this.subjects.answers(owner, token)
    this.#listenOn(world.bus)
  }

  /**
   * Sends an operator command to the leader. Undefined if there was no reply in time; the leader may have run it all
   * the same.
   * @throws as `request`
   */
  sendOrder<T extends Answer['type']>(
    group: GroupId,
    message: Request,
    answer: T,
    options: Pick<GroupRequest<T>, 'isSentOnce' | 'timeoutMs'> = {},
  ): Promise<GroupReply<T> | undefined> {
    const subject = this.subjects.operate(group, this.owner)
    return this.request({ subject, message, answer, from: (by) => by.group === group, ...options })
  }

  /** Sends a request that changes nothing to the leader of a group. Returns undefined if no leader has answered. */
  sendQuery<T extends Answer['type']>(
    group: GroupId,
    message: Request,
    answer: T,
    timeoutMs?: number,
  ): Promise<GroupReply<T> | undefined> {
    const subject = this.subjects.look(group, this.owner)
    return this.request({ subject, message, answer, from: (by) => by.group === group, timeoutMs })
  }

  /**
   * Sends a request until there is a reply. Undefined if there was none in time.
   * @throws CommandError if a NATS permission is missing, the group cannot read the request, or the reply cannot be
   *   read
   */
  request<T extends Answer['type']>(options: GroupRequest<T>): Promise<GroupReply<T> | undefined> {
    const { subject, message, answer, from, isEnough = () => true, timeoutMs = this.timeoutMs } = options
    const { bus, clock } = this.world
    this.#lastRequest += 1
    const request = this.#lastRequest
    const packet = encodePacket({ request, message })
    const { promise, resolve, reject } = Promise.withResolvers<GroupReply<T> | undefined>()
    const sinceMs = clock.nowMs()
    const resending = newResending(sinceMs + timeoutMs)
    const giveUp = (): void => {
      const decodeError = this.#decodeErrors.since(sinceMs, from)
      if (decodeError === undefined) resolve(undefined)
      else reject(unreadable(decodeError.message, message))
    }
    const send = (isRepeated: boolean): void => {
      const sides = isRepeated && options.usesEveryServer ? (this.sides?.open() ?? []) : []
      for (const side of sides) this.#listenOn(side)
      for (const each of [bus, ...sides]) each.publish(subject, packet, { replyTo: this.#inbox })
    }
    const advance = (kind: 'begun' | 'timer'): void => {
      for (const effect of advanceResending(resending, { kind }, clock.nowMs(), noSpread, timing)) {
        if (effect.kind === 'giveUp') giveUp()
        else if (kind === 'begun' || !options.isSentOnce) send(kind === 'timer')
      }
      if (resending.over) return
      const wakeAtMs = Math.min(resending.resendAtMs, resending.deadlineMs)
      timer = clock.after(Math.max(0, wakeAtMs - clock.nowMs()), () => advance('timer'))
    }
    let timer = clock.after(0, () => {
      advance('begun')
      // A refused permission proves that the first attempt was not delivered. Later ones may fail after a permission
      // was taken away.
      void bus.refusalOf?.([subject]).then((refusal) => refusal && reject(permissionError(refusal, this.owner)))
    })
    this.#waiting.set(request, (by, reply) => {
      if (!from(by)) return
      if (reply.type === 'failure') reject(new CommandError('failure', `${by.replica} answered: ${reply.message}`))
      else if (isOf(reply, answer) && isEnough({ by, message: reply })) resolve({ by, message: reply })
    })
    return promise.finally(() => {
      timer.cancel()
      this.#waiting.delete(request)
    })
  }

  close(): void {
    for (const subscription of this.#subscriptions.values()) subscription.unsubscribe()
  }

  #listenOn(bus: Bus): void {
    if (this.#subscriptions.has(bus)) return
    this.#subscriptions.set(
      bus,
      bus.subscribe(this.filter, (message) => this.#received(message)),
    )
  }

  #received({ subject, payload }: BusMessage): void {
    const by = readAnswerer(subject)
    if (by?.kind !== 'replica') return
    try {
      const { request, message } = decodePacket(payload)
      this.#waiting.get(request)?.(by, message)
    } catch (error) {
      if (!(error instanceof WireError)) throw error
      this.#decodeErrors.note(by, by.replica, error, this.world.clock.nowMs())
    }
  }
}

/**
 * No leader replied in time. `advice` explains what the user can do; an operator command may have been run (`unknown`).
 */
export function noReplyError(
  { timeoutMs }: Pick<GroupClient, 'timeoutMs'>,
  group: GroupId,
  failure: 'unavailable' | 'unknown',
  advice: string,
): CommandError {
  return new CommandError(failure, `No leader of ${group} answered within ${timeoutMs / 1000} s. ${advice}`)
}

/** The NATS permission to send requests or to receive replies is missing. */
export function permissionError(refusal: Error, owner: OwnerName): CommandError {
  const asOwner = `This command sends requests as the owner ${owner}.`
  // The sentences after the first advise a service, and would lead to another token with the same role.
  const [refused] = refusal.message.split('. ')
  const message = isTokenRefusal(refusal)
    ? `${refused}. ${asOwner} Make a token for commands with \`verdict token NAME --role operator\`, or with \`--role tool\` if you only read. Omit --owner and VERDICT_OWNER, and use the namespace of the servers.`
    : `${refusal.message} ${asOwner} If the login belongs to another owner, set that name with --owner or VERDICT_OWNER.`
  return new CommandError('unavailable', message, { cause: refusal })
}

/** An operator command may have been run even if its reply cannot be read. */
function unreadable(why: string, request: Request): CommandError {
  const isOrder =
    ['operate', 'upgrade', 'reconfigure', 'dismiss', 'act'].includes(request.type) ||
    (request.type === 'move' && 'order' in request) ||
    (request.type === 'endCall' && ('end' in request || 'request' in request))
  if (!isOrder) return new CommandError('failure', why)
  return new CommandError(
    'unknown',
    `${why} The command may have taken effect. Check the current state with a release of this tool that is compatible with the group.`,
  )
}

function isOf<T extends Answer['type']>(message: Message, type: T): message is Extract<Answer, { type: T }> {
  return message.type === type
}
