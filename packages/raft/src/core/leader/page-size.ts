import type { RaftSettings } from './settings.ts'

// During a Paxos takeover, entries are sent in pages, one at a time. Every later message on the link waits behind a page, so a page has to arrive well within
// an election timeout. The speed of the link is unknown, so the first page is small, and each later one is sized by how long the previous one took.

const firstPageBytes = 16 * 1024

/** Smaller pages cost more in round trips than they save the messages behind them. */
const minPageBytes = 4 * 1024

/** The most that a page grows in one step. The time of a small page says little about the link. */
const maxGrowth = 4

/** The share of the shortest election timeout that a page should take, and the share above which the next page is smaller. */
const targetShare = 0.4
const slowShare = 0.75

/** The size of the pages for one replica. */
export interface PageSize {
  /** The most bytes of a page. A page always has at least one entry. */
  maxBytes: number
  /** The time since the last page was sent. */
  elapsedMs: number
}

export function firstPageSize({ maxAppendBytes }: RaftSettings): PageSize {
  return { maxBytes: Math.min(firstPageBytes, maxAppendBytes), elapsedMs: 0 }
}

/** Sizes the next page, now that the previous one has arrived. */
export function adaptPageSize(size: PageSize, { electionTimeoutMinMs, maxAppendBytes }: RaftSettings): void {
  const share = size.elapsedMs / electionTimeoutMinMs
  if (share >= targetShare && share <= slowShare) return
  const bytes = Math.floor(size.maxBytes * Math.min(maxGrowth, targetShare / share))
  size.maxBytes = Math.min(maxAppendBytes, Math.max(minPageBytes, bytes))
}
