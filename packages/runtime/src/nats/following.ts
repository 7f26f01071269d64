import type { Bus, Reach } from '../bus.ts'
import { hasBeacons, peerNameOf } from '../following/core/beacon.ts'
import { FollowingBus } from '../following/following-bus.ts'
import { systemClock, systemRandom } from '../system.ts'
import { allowsPlainText, tokenTiming } from './access.ts'
import { accessOf, ConnectedBus, connectFirst, type NatsOptions, openConnection, warnings } from './bus.ts'
import { attemptUntil } from './cancellable-attempt.ts'
import { readGreeting } from './greeting.ts'
import type { Access } from './options.ts'
import { ReachProbe } from './reach-probe.ts'

/**
 * Connects like `connectNats`. With a token, the bus then stays at the NATS server of the leader, so that a broken link
 * between two servers does not separate it from the group or from other services.
 * @throws NatsConnectionError
 */
export async function connectFollowing(options: NatsOptions): Promise<Bus> {
  const access = accessOf(options)
  const reporting = { ...options, onStatus: options.onStatus ?? warnings() }
  const connection = await connectFirst(access, reporting)
  return access.isToken ? new TokenBus(connection, access, reporting) : connection
}

/** Returns the version of the NATS server to which a bus is connected. */
export function natsVersionOf(bus: Bus): string | undefined {
  const connection: Bus = bus instanceof TokenBus ? bus.current : bus
  return connection instanceof ConnectedBus ? connection.serverVersion : undefined
}

/** Whether a bus that was connected with these options crosses a network without TLS. */
export function isPlainText(bus: Bus, options: NatsOptions): boolean {
  return bus instanceof ConnectedBus && !bus.isEncrypted && allowsPlainText(options)
}

type ReportingOptions = NatsOptions & Required<Pick<NatsOptions, 'onStatus'>>

/** The bus of a process that has a token of `verdict server`. Only its current connection reports events. */
class TokenBus extends FollowingBus<ConnectedBus> {
  readonly #closed: AbortController
  readonly #probe: ReachProbe
  readonly #authorities: readonly string[]

  constructor(connection: ConnectedBus, access: Access, options: ReportingOptions) {
    const closed = new AbortController()
    const { addresses } = access
    super({
      connection,
      clock: systemClock,
      chance: systemRandom.fraction(),
      dialer: {
        addresses,
        dial: (address, wanted) => {
          // A stalled leader makes all processes dial at once, and a second login at its server would only stall it
          // further.
          const isUseful = (server: string): boolean =>
            wanted === undefined ? hasBeacons(server) && server !== this.current.server : server === wanted
          return dial({ access, options, signal: closed.signal }, address, isUseful)
        },
      },
      onMove: (from, to) => {
        from.reportTo(() => undefined)
        to.reportTo(options.onStatus)
        if (!from.isConnected) options.onStatus({ kind: 'reconnected', server: to.serverAddress })
      },
    })
    this.#closed = closed
    this.#authorities = access.authorities ?? []
    // A load balancer's address says nothing about single servers, and a server without beacons may log a warning for
    // each probe.
    this.#probe = new ReachProbe(
      addresses,
      () => addresses.length > 1 && hasBeacons(this.current.server),
      closed.signal,
    )
  }

  reach(): Reach | undefined {
    const { server, isConnected } = this.current
    if (!hasBeacons(server)) return undefined
    return {
      server: isConnected ? peerNameOf(server) : undefined,
      hearsLeader: this.hearsLeader,
      authorities: this.#authorities,
      ...this.#probe.results,
    }
  }

  override close(): Promise<void> {
    this.#closed.abort()
    return super.close()
  }
}

interface Dialling {
  readonly access: Access
  readonly options: NatsOptions
  readonly signal: AbortSignal
}

/** Reads the greeting first, which saves the TLS handshake and the login at a server that is of no use. */
async function dial(
  { access, options, signal }: Dialling,
  address: string,
  isUseful: (server: string) => boolean,
): Promise<ConnectedBus | undefined> {
  // Behind a load balancer, the connection would not reach the server that has greeted.
  if (access.addresses.length > 1) {
    const server = await readGreeting(address, { limitMs: tokenTiming.timeout, signal })
    if (server === undefined || !isUseful(server)) return undefined
  }
  try {
    const connection = await attemptUntil(signal, () => openConnection(access, options.name, [address]))
    return new ConnectedBus(connection, access, () => undefined, options.permissions ?? [])
  } catch {
    return undefined // the current connection reports lasting problems, such as a revoked token
  }
}
