import type { MysqlKind } from './database.ts'

export type ServerName = 'a' | 'b' | 'c' | 'd' | 'e'

/** What a site consists of. The default is three servers and one instance of each service, all of this checkout. */
export interface Layout {
  readonly servers?: 3 | 5
  /** The number of instances of each service. */
  readonly instances?: 1 | 2
  /** How long a packet takes from any server or service to any other, in each direction. */
  readonly delayMs?: number
  /** Whether the tokens have only the address of a load balancer, which gives each connection the next server. */
  readonly hasBalancer?: boolean
  /** The servers that run the previous release. */
  readonly previousServers?: readonly ServerName[]
  /** The version of nats-server on those servers, if it differs from that of the others. */
  readonly previousNats?: string
  readonly hasPreviousServices?: boolean
  /** The server whose volume is small enough to fill. */
  readonly smallVolume?: ServerName
  /** The server whose flushes wait while the site's `stallFlag` exists. */
  readonly stallingDisk?: ServerName
  /** Whether servers and databases have disks that lose unflushed data in a power cut. */
  readonly hasDisks?: boolean
  /** The database of `stock`, if it is not PostgreSQL. */
  readonly stockDatabase?: MysqlKind
  /** Whether the database of `stock` has a synchronous standby. */
  readonly hasStandby?: boolean
  /** Whether the group forms after the default 20 seconds, instead of one. */
  readonly hasDefaultFoundingWait?: boolean
}

export function serverNamesOf({ servers = 3 }: Layout): readonly ServerName[] {
  return (['a', 'b', 'c', 'd', 'e'] as const).slice(0, servers)
}

export function usesPreviousRelease({ previousServers = [], hasPreviousServices = false }: Layout): boolean {
  return previousServers.length > 0 || hasPreviousServices
}
