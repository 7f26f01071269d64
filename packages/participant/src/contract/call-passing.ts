import type { Namespace, ParticipantName } from '@verdict/protocol'
import type { CallPassing } from '@verdict/protocol/internal'
import type { NatsAccess, World } from '@verdict/runtime'

/** The options of the client with which the relay of an instance forwards jobs. */
export interface CallPassingOptions extends NatsAccess {
  /**
   * The `world` of the instance. Without it, the client opens a separate connection to the same servers, because NATS
   * may deny it a client's permissions.
   */
  readonly world?: World
  readonly participant: ParticipantName
  /** The name of the group that decides the transactions. Undefined for the one that clients use by default. */
  readonly group: string | undefined
  readonly namespace: Namespace
  /** Ends the waiting for the group. */
  readonly signal: AbortSignal
}

export type ConnectCallPassing = (options: CallPassingOptions) => Promise<CallPassing>

let provided: ConnectCallPassing | undefined

/**
 * Lets the instances of this process forward jobs. The root package calls this, because this package cannot import the
 * client.
 */
export function provideCallPassing(connect: ConnectCallPassing): void {
  provided = connect
}

/** Returns undefined if no client was provided. Instances then store no jobs for other participants. */
export function callPassing(): ConnectCallPassing | undefined {
  return provided
}
