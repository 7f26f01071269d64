import type { Entry } from '../log/entry.ts'
import { bytesOf, within } from './log.ts'
import type { RaftSettings } from './settings.ts'

// During a Paxos takeover, entries are sent in pages, one at a time. Every later message on the link waits behind a
// page, so a page has to arrive well within an election timeout. The speed of the link is unknown, so the first page is
// small, and each later one is sized by how long the previous one took. Latency is left out of that time, because a
// smaller page would not reduce it.

const firstPageBytes = 16 * 1024

/** Smaller pages would cost more in round trips than they save in delay for the messages queued behind them. */
const minPageBytes = 4 * 1024

/** The maximum factor by which a page grows in one step. The time of a small page reveals little about the link. */
const maxGrowth = 4

/** The share of the shortest election timeout that a page should take, without the latency. */
const targetShare = 0.4

/** The latency can be estimated from two pages only if their sizes differ by more than this factor. */
const minSizeRatio = 1.5

/** How long a page took to arrive. */
interface Sample {
  readonly bytes: number
  readonly ms: number
}

/** The size of the pages for one replica. */
export interface PageSize {
  /** The maximum size of a page. A page always has at least one entry, even if that entry is larger. */
  maxBytes: number
  /** The time since the last page was sent. */
  elapsedMs: number
  /** The size of the last page that was sent. */
  sentBytes: number
  /** The number of pages that have arrived. */
  arrived: number
  previous: Sample | undefined
  /** The estimated time that even an empty page would take: the round trip, and a follower's flush. */
  latencyMs: number
}

export function firstPageSize({ maxAppendBytes }: RaftSettings): PageSize {
  const maxBytes = Math.min(firstPageBytes, maxAppendBytes)
  return { maxBytes, elapsedMs: 0, sentBytes: 0, arrived: 0, previous: undefined, latencyMs: 0 }
}

/** Returns the entries of the next page, and starts to time it. */
export function takePage(size: PageSize, available: readonly Entry[]): readonly Entry[] {
  const entries = within(available, size.maxBytes)
  size.elapsedMs = 0
  size.sentBytes = bytesOf(entries)
  return entries
}

/** Sizes the next page, now that the previous one has arrived. */
export function adaptPageSize(size: PageSize, { electionTimeoutMinMs, maxAppendBytes }: RaftSettings): void {
  const sample = { bytes: size.sentBytes, ms: size.elapsedMs }
  size.latencyMs = Math.min(sample.ms, latencyOf(size.previous ?? sample, sample) ?? size.latencyMs)
  size.previous = sample
  size.arrived += 1
  const share = (sample.ms - size.latencyMs) / electionTimeoutMinMs
  const factor = Math.min(maxGrowth, targetShare / share)
  // Pages of one size cannot distinguish latency from low bandwidth. So a larger page is tried after 2, 4, 8 and so on
  // have arrived.
  const isTrial = size.arrived > 1 && Number.isInteger(Math.log2(size.arrived)) && sample.ms < 2 * electionTimeoutMinMs
  const bytes = Math.max(minPageBytes, Math.floor(size.maxBytes * factor), isTrial ? 2 * sample.bytes : 0)
  size.maxBytes = Math.min(maxAppendBytes, bytes)
}

/** Extrapolates from two pages to an empty one. Returns undefined if their sizes are too similar. */
function latencyOf(one: Sample, other: Sample): number | undefined {
  const [small, large] = one.bytes < other.bytes ? [one, other] : [other, one]
  if (large.bytes <= minSizeRatio * small.bytes) return undefined
  const msPerByte = (large.ms - small.ms) / (large.bytes - small.bytes)
  return Math.max(0, Math.min(large.ms, small.ms - small.bytes * msPerByte))
}
