import { decodePayload, type Key, type Payload, parseKey, type Viewed } from '@verdict/protocol'

export function nameOf(key: Key): string {
  return parseKey(key).name
}

/** The holder of a key, as `--json` prints it. */
export interface ShownClaim {
  readonly owner: string
  /** The owner's process: machine and process id. Null for a client of a test. */
  readonly process: string | null
  readonly token: number
  readonly ageMs: number
  /** The value that it publishes; null if there is none. */
  readonly value: unknown
}

/** Returns the holders of a key, and the number of waiting claims. */
export function showClaims({ occupants }: Viewed): {
  readonly holders: readonly ShownClaim[]
  readonly waiting: number
} {
  const holders = occupants.filter(({ waits }) => !waits)
  return {
    holders: holders.map(({ owner = '-', process = null, mark, ageMs = 0, value }) => ({
      owner,
      process,
      token: mark,
      ageMs,
      value: toJson(value),
    })),
    waiting: occupants.length - holders.length,
  }
}

/** Describes a holder for a table. */
export function describeHolder({ owner, process }: ShownClaim): string {
  return process === null ? owner : `${owner} (${process})`
}

/** Converts a value to JSON. */
export function toJson(payload: Payload | undefined): unknown {
  if (payload === undefined) return null
  const text = JSON.stringify(decodePayload(payload, 'A value'), (_, value: unknown) => {
    if (typeof value === 'bigint') return String(value)
    if (value instanceof Map) return Object.fromEntries(value)
    if (value instanceof Set) return [...value]
    return value instanceof Uint8Array ? Buffer.from(value).toString('base64') : value
  })
  return text === undefined ? null : JSON.parse(text)
}
