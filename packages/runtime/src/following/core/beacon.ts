// The server whose replica leads the group publishes a beacon several times a second. All of its content is in the
// subject.

/** The interval of beacons, which is also the length of a tick in the choice of a connection. */
export const beaconMs = 200

/** The announcement of a leader. */
export interface Beacon {
  readonly term: number
  /** The name of the NATS server to which the leader is connected. */
  readonly server: string
}

/**
 * Matches all beacons. They are outside every namespace, because the NATS of `verdict server` carries only one group.
 */
export const beaconFilter = '_leader.*.*'

export function beaconSubject({ term, server }: Beacon): string {
  return `_leader.${term}.${server}`
}

/** Reads a subject that matches `beaconFilter`. */
export function readBeacon(subject: string): Beacon | undefined {
  const [, term, server] = /^_leader\.(\d{1,15})\.(.+)$/.exec(subject) ?? []
  return server === undefined ? undefined : { term: Number(term), server }
}

/**
 * Ends the name of a NATS server that permits beacons. Any other server may refuse the subscription, and both sides
 * would log that.
 */
const beaconMark = '-b1'

/**
 * Returns the name for the NATS server of a peer.
 * @param run six random hexadecimal digits, because NATS must connect two servers that have the same name by mistake,
 *   so that they can find out
 */
export function natsNameOf(peer: string, run: string, permitsBeacons: boolean): string {
  return `${peer}-${run}${permitsBeacons ? beaconMark : ''}`
}

/** Returns the name of the peer to which a NATS server belongs. */
export function peerNameOf(natsName: string): string {
  return natsName.replace(/-[\da-f]{6}(-b1)?$/, '')
}

export function hasBeacons(natsName: string): boolean {
  return natsName.endsWith(beaconMark)
}
