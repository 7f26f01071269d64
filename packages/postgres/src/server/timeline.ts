import { createHash } from 'node:crypto'

/**
 * Identifies the server and its timeline that prepared a branch (rule R13): 40 bits in hexadecimal. A failover, or a
 * restore to an earlier moment, begins a new timeline. Branches prepared before may then be lost.
 */
export type ServerTimeline = string & { readonly __brand: 'HistoryMark' }

const markLength = 10

/**
 * Made from the server's system identifier, and the timeline of its present log file (8 hexadecimal digits).
 * @param neonTimeline the setting `neon.timeline_id`. On Neon, a copy or a restore of the database changes only this,
 *   and inherits prepared transactions.
 */
export function serverTimeline(
  systemIdentifier: string,
  timeline: string,
  neonTimeline?: string | null,
): ServerTimeline {
  const hash = createHash('sha256').update(`${systemIdentifier} ${timeline}`)
  if (neonTimeline) hash.update(` ${neonTimeline}`)
  return hash.digest('hex').slice(0, markLength) as ServerTimeline
}

const markPattern = new RegExp(`^[0-9a-f]{${markLength}}$`)

export function isServerTimeline(text: string): text is ServerTimeline {
  return markPattern.test(text)
}
