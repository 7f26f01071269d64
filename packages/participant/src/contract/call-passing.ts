import type { Namespace, ParticipantName } from '@verdict/protocol'
import type { CallPassing } from '@verdict/protocol/internal'
import type { NatsAccess, World } from '@verdict/runtime'

/** How an instance connects a client by which it passes calls on. */
export interface CallPassingOptions extends NatsAccess {
  /** That of the instance. Without it the client has a connection of its own to the same servers: NATS may refuse it what clients need. */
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

/** Lets the instances of this process pass calls on. The root package does so, since this one knows no client. */
export function provideCallPassing(connect: ConnectCallPassing): void {
  provided = connect
}

/** Undefined if nothing connects a client: then instances keep no calls for other participants. */
export function callPassing(): ConnectCallPassing | undefined {
  return provided
}
