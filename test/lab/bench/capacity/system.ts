import type { Write } from '../common/closed-loop.ts'

/** The processes of a system, by their current role. */
export interface Roles {
  readonly leader: number
  readonly followers: readonly number[]
  readonly nats: readonly number[]
  /** Changes with each election. */
  readonly term: number
}

/** The messages that were sent again so far. */
export interface Repeats {
  prepares: number
  commits: number
}

/** Three replicas with the load that makes them decide. */
export interface System {
  readonly name: string
  readonly decide: Write
  readonly repeats: Readonly<Repeats>
  roles(): Promise<Roles>
  /** @throws Error unless the system has stored what it has confirmed since the last audit. */
  audit(): Promise<void>
  /** The bytes that one replica stores for a decision, without its log. The system cannot be used afterwards. */
  storedBytes(): Promise<number>
}
