import { z } from 'zod'

/**
 * What a server tells its peers twice a second. It flushes the group and the counts to its volume before it sends them.
 */
export interface Card {
  readonly name: string
  /** Differs for each start of the server's process. */
  readonly process: string
  /** The sorted names of `--peers`. */
  readonly peers: readonly string[]
  /** The first group that this volume has heard of. It never changes. */
  readonly group?: string | undefined
  /** The id in its store, if it has one. */
  readonly replica?: string | undefined
  /** The members according to its store. Both are empty without a store, and until a new store has received the log. */
  readonly voters: readonly string[]
  readonly learners: readonly string[]
  /**
   * The epoch in which the log of its store continued after its last restore, or 0 if it was never restored. Undefined
   * without a store, and until a new store has applied the log.
   */
  readonly restoreEpoch?: number | undefined
  /** Whether its replica is running. */
  readonly isRunning: boolean
  /** For each replica id, the highest count that this volume has heard of. A running replica raises its own. */
  readonly counts: Readonly<Record<string, number>>
  /** A group that a service has addressed lately, while this volume knew of none. */
  readonly wanted?: string | undefined
}

/** Epochs have 32 bits. */
const maxEpoch = 2 ** 32

const text = z.string().max(64)

const texts = z.array(text).max(64)

export const countsSchema: z.ZodType<Card['counts']> = z.record(text, z.int().min(0))

/** Ignores unknown fields, which a later release may add. */
export const cardSchema: z.ZodType<Card> = z.object({
  name: text,
  process: text,
  peers: texts,
  group: text.optional(),
  replica: text.optional(),
  voters: texts,
  learners: texts,
  restoreEpoch: z.int().min(0).max(maxEpoch).optional(),
  isRunning: z.boolean(),
  counts: countsSchema,
  wanted: text.optional(),
})

/** Counts that a volume keeps. Each replacement of a volume adds one, and the oldest are dropped. */
const maxCounts = 256

/**
 * Adds what the peers know to the counts of a volume. The count of its own replica comes only from its own store. Other
 * groups are ignored, because their founder may have the same replica id.
 */
export function mergeCounts(me: Card, heard: readonly Card[]): Card['counts'] {
  const { group, counts, replica, voters, learners } = me
  const others = heard.filter((other) => other.group === group)
  const merged = new Map(Object.entries(counts))
  for (const [id, count] of others.flatMap((other) => Object.entries(other.counts)))
    if (id !== replica && count > (merged.get(id) ?? 0)) merged.set(id, count)
  const current = new Set([replica, ...voters, ...learners, ...others.map((other) => other.replica)])
  const former = [...merged.keys()].filter((id) => !current.has(id))
  for (const id of former.slice(0, Math.max(0, merged.size - maxCounts))) merged.delete(id)
  return Object.fromEntries(merged)
}

/** Reads a JSON message of another server. Returns undefined if it does not match the schema. */
export function readMessage<T>(schema: z.ZodType<T>, payload: Uint8Array): T | undefined {
  try {
    return schema.parse(JSON.parse(Buffer.from(payload).toString()))
  } catch {
    return undefined
  }
}
