import type { ReadHeader } from './network-requests.ts'

/** A request that its HTTP client has not given a connection yet. */
export interface Holdable {
  readonly method: string
  /** Those that it may be meant for. The first one is named in messages. */
  readonly urls: readonly URL[]
  readonly header: ReadHeader
  bytes(): number
  /** Returns the whole body, or '' while that is unknown. The first call may start to read it. */
  body(): string
  send(): void
  fail(error: Error): void
}
