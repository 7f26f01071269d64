import { type CallResult, type InstanceId, reasonCodes } from '@verdict/protocol'
import { offerMs } from '@verdict/protocol/internal'
import { refusesReminderIn04 } from './earlier-reasons.ts'

// Which instance gets an HTTP request that opens a branch, and when another one may get it instead (rule H11).

/** A busy owner asks for new offers this often, so that they arrive before the old ones lapse. */
const askEveryMs = 200

/** The instances of one participant that have offered to take requests. Plain data. */
export interface Offers {
  /** When each offer arrived. All are within `offerMs` of the newest one. */
  readonly arrivedAtMs: Map<InstanceId, number>
  askedAtMs: number
}

export function newOffers(): Offers {
  return { arrivedAtMs: new Map(), askedAtMs: Number.NEGATIVE_INFINITY }
}

export function noteOffer({ arrivedAtMs }: Offers, instance: InstanceId, nowMs: number): void {
  for (const [other, atMs] of arrivedAtMs) if (nowMs - atMs >= offerMs) arrivedAtMs.delete(other)
  arrivedAtMs.set(instance, nowMs)
}

/** Whether to ask for offers now. If so, the question is recorded. */
export function beginQuestion(offers: Offers, nowMs: number): boolean {
  if (nowMs - offers.askedAtMs < askEveryMs) return false
  offers.askedAtMs = nowMs
  return true
}

/**
 * Returns an instance whose offer arrived after `sinceMs`, if there is one.
 * @param chance from [0, 1), so that requests are spread evenly
 */
export function offeringInstance({ arrivedAtMs }: Offers, sinceMs: number, chance: number): InstanceId | undefined {
  const instances = [...arrivedAtMs].flatMap(([instance, atMs]) => (atMs > sinceMs ? [instance] : []))
  return instances[Math.floor(chance * instances.length)]
}

/** The messages of one request to the chosen instance. Plain data. */
export interface Delivery {
  sent: number
  /** How many of them are known to have started nothing. */
  turnedAway: number
  /** Whether the next message carries the request. Otherwise it is a reminder, which only asks for the result. */
  sendsRequest: boolean
}

export function newDelivery(): Delivery {
  return { sent: 0, turnedAway: 0, sendsRequest: true }
}

/** Counts the next message, and returns what it is. */
export function nextMessage(delivery: Delivery): 'request' | 'reminder' {
  const { sendsRequest } = delivery
  delivery.sent += 1
  delivery.sendsRequest = false
  return sendsRequest ? 'request' : 'reminder'
}

/**
 * Counts a message that had no responders, or that a stopping instance has refused. Returns whether another instance may get the request. Neither reply
 * says which message it is about, so every message must have one.
 */
export function noteTurnedAway(delivery: Delivery): boolean {
  delivery.turnedAway += 1
  return delivery.turnedAway >= delivery.sent
}

/**
 * What a reply of the chosen instance means.
 *
 * - `turned-away`: the instance is stopping, and has opened no branch for this message.
 * - `missing`: the instance has never started the request, so the next message carries it again.
 * - `lost`: an instance of 0.4.0 has no branch for the request, and has taken a reminder for it. It may have forgotten the branch.
 * - `ordinary`: it means the same as for any other call.
 */
export function readDeliveryReply(
  delivery: Delivery,
  { token, result }: CallResult,
): 'turned-away' | 'missing' | 'lost' | 'ordinary' {
  if (result.kind === 'free') {
    delivery.sendsRequest = true
    return 'missing'
  }
  if (result.kind !== 'refused') return 'ordinary'
  const { code } = result.reason
  // A refusal with a token comes from a branch, in which the route may have run.
  if (code === reasonCodes.draining && token === undefined) return 'turned-away'
  const isNoRequest = refusesReminderIn04(result.reason)
  return isNoRequest && delivery.sent > 1 ? 'lost' : 'ordinary'
}
