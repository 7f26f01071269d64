import { CommandError, type GroupClient, noReplyError } from '@verdict/admin'
import { type GroupId, type Key, minLeaseMs, type Revision, type SessionOperation } from '@verdict/protocol'

/** Without a value the setting is deleted. */
export type WantedChange = Pick<Extract<SessionOperation, { kind: 'set' }>, 'value' | 'order'>

/** Changes a setting in a new session, so that the change takes effect once, however often the request arrives. */
export async function assign(
  client: GroupClient,
  group: GroupId,
  key: Key,
  wanted: WantedChange & { readonly expect: Revision },
): Promise<void> {
  const entered = await client.sendOrder(group, { type: 'enter', ttlMs: minLeaseMs }, 'entered')
  if (entered === undefined) throw noReplyError(client, group, 'unavailable', 'Nothing was changed.')
  const { session } = entered.message
  const act = { type: 'act', session, n: 1, deeds: [{ kind: 'set', place: key, ...wanted }] } as const
  const acted = await client.sendOrder(group, act, 'acted')
  if (acted === undefined) {
    const advice = 'The change may have been applied. Check with `verdict setting get`.'
    throw noReplyError(client, group, 'unknown', advice)
  }
  await client.sendOrder(group, { type: 'stay', session, leaves: true }, 'stayed')
  const refused = acted.message.done[0]?.refused
  if (refused !== undefined) throw new CommandError('unsafe', `Nothing was changed: ${refused.message}`)
}
