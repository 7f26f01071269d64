import type { GroupClient } from '@verdict/admin'
import type { GroupId } from '@verdict/protocol'
import type { Random } from '@verdict/runtime'
import { joinGroup, type NewReplica } from '@verdict/server'
import { startCommand } from './start-command.ts'

/** What `verdict group add --json` prints. */
export interface AddedReplica {
  /** The group's name and incarnation, such as `main_ct7ikp4z5ebxm`. */
  readonly group: string
  /** The new id of the replica, such as `n2-4kq7xzd`. */
  readonly replica: string
  /** Path of the manifest. */
  readonly manifest: string
  /** The folder of the store. */
  readonly dataFolder: string
  /** The shell command that starts the replica. */
  readonly start: string
}

/**
 * Adds a replica to a group, and returns what an operator needs to start it.
 * @throws CommandError
 */
export async function addReplica(
  client: GroupClient,
  group: GroupId,
  wanted: NewReplica,
  random: Random,
): Promise<AddedReplica> {
  const { replica, ...location } = await joinGroup(client, group, wanted, random)
  return { group, replica, ...location, start: startCommand({ replica: wanted.name, ...location }) }
}
