import {
  type AcceptedChange,
  CommandError,
  exitCodes,
  type GroupClient,
  reconfigure,
  type WantedChange,
} from '@verdict/admin'
import { parseManifest } from '@verdict/coordinator'
import { type GroupId, parseGroupId } from '@verdict/protocol'
import { initLmdbStore, type ReplicaId } from '@verdict/raft'
import { describeDiskError, type Random } from '@verdict/runtime'
import { newReplicaId } from '../replica/replica-id.ts'
import { checkLocation, installStore, type StoreLocation, storeLocation, withStagedStore } from './store-location.ts'

/** The name and folder of a replica that does not exist yet. */
export interface NewReplica {
  readonly name: string
  /** Folder of the manifest. The store is in a folder inside it with the name of the replica. */
  readonly folder: string
}

/**
 * Adds a replica to a group, and makes its store on this machine (rule R15). The store is moved into place only after
 * the group has added the replica. Its id has a random part, so that an empty store never uses the id of a replica that
 * has voted.
 * @throws CommandError
 */
export async function joinGroup(
  client: GroupClient,
  group: GroupId,
  { name, folder }: NewReplica,
  random: Random,
): Promise<StoreLocation & { readonly replica: string }> {
  const location = storeLocation(folder, name)
  await checkLocation(group, location)
  const replica = newReplicaId(name, random)
  await withStagedStore(location, async (draft) => {
    await initLmdbStore({ path: draft, group, replica: replica as ReplicaId, members: [] })
    const accepted = await requestAdd(client, { group, change: 'add', replica, retryForMs: client.timeoutMs })
    const manifest = parseManifest(JSON.stringify({ version: 1, ...parseGroupId(group), ...accepted.manifest }))
    await installStore(draft, location, manifest).catch((cause: unknown) => {
      throw missingStoreError(replica, location, cause)
    })
  })
  return { replica, ...location }
}

/**
 * Adds the replica to the group. Each attempt has a new id, so after a missing reply the operator has to check this
 * one.
 */
async function requestAdd(client: GroupClient, wanted: WantedChange): Promise<AcceptedChange> {
  try {
    return await reconfigure(client, wanted)
  } catch (cause) {
    if (!(cause instanceof CommandError) || cause.exitCode !== exitCodes.unknown) throw cause
    const { group, replica } = wanted
    throw new CommandError(
      'unknown',
      `No leader of ${group} answered. The group may have added ${replica}, but no store was created for it. If \`verdict status\` lists it, ` +
        `remove it with \`verdict group remove ${replica}\`. If there is still no reply, ` +
        'check whether NATS lets this owner publish on the subject for operators.',
      { cause },
    )
  }
}

/** The group has added the replica already, so a failure now leaves a member without a store. */
function missingStoreError(replica: string, { dataFolder }: StoreLocation, cause: unknown): CommandError {
  return new CommandError(
    'failure',
    `${replica} has joined, but its store could not be moved into place: ${describeDiskError(cause, dataFolder)}. ` +
      `Remove it with \`verdict group remove ${replica}\`, fix the cause, and add a new replica.`,
    { cause },
  )
}
