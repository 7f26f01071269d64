import { type GroupClient, noReplyError } from '@verdict/admin'
import {
  type GroupId,
  type Key,
  type KeyKind,
  makeKey,
  maxPlacesPerAnswer,
  type Revision,
  type Viewed,
} from '@verdict/protocol'
import { envText } from '@verdict/runtime'

/**
 * Parses the name of a key that the user has entered. It may contain capital letters.
 * @throws ProtocolError
 */
export function typedKey(kind: KeyKind, name: string): Key {
  return makeKey(kind, envText(name))
}

/**
 * Reads what a key holds.
 * @throws CommandError
 */
export async function readKey(client: GroupClient, group: GroupId, key: Key): Promise<Viewed> {
  const viewed = await client.sendQuery(group, { type: 'view', place: key }, 'viewed')
  if (viewed !== undefined) return viewed.message
  throw noReplyError(client, group, 'unavailable', 'Try again.')
}

/** Waits for the next change of a key. Undefined if there was none in this time. */
export async function waitForChange(
  client: GroupClient,
  group: GroupId,
  key: Key,
  revision: Revision,
  withinMs: number,
): Promise<Viewed | undefined> {
  return (await client.sendQuery(group, { type: 'view', place: key, known: revision }, 'viewed', withinMs))?.message
}

/**
 * Reads all keys of a kind that hold something, or the one that is named.
 * @throws CommandError
 */
export async function readKeys(
  client: GroupClient,
  group: GroupId,
  kind: KeyKind,
  name: string | undefined,
): Promise<readonly Viewed[]> {
  const keys = name === undefined ? await listKeys(client, group, kind, Infinity) : [typedKey(kind, name)]
  const viewed = await Promise.all(keys.map((key) => readKey(client, group, key)))
  return viewed.filter(({ occupants }) => occupants.length > 0)
}

/**
 * Lists the first `limit` keys of a kind, or those that follow `start`.
 * @throws CommandError
 */
export async function listKeys(
  client: GroupClient,
  group: GroupId,
  kind: KeyKind,
  limit: number,
  start?: Key,
): Promise<readonly Key[]> {
  const keys: Key[] = []
  for (;;) {
    const after = keys.at(-1) ?? start
    const request = { type: 'survey', kind, ...(after !== undefined && { after }) } as const
    const surveyed = await client.sendQuery(group, request, 'surveyed')
    if (surveyed === undefined) throw noReplyError(client, group, 'unavailable', 'Try again.')
    keys.push(...surveyed.message.places)
    if (surveyed.message.places.length < maxPlacesPerAnswer || keys.length >= limit) return keys.slice(0, limit)
  }
}
