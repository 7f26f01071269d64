import { CommandError, findReplicas, requestStatus, typedName } from '@verdict/admin'
import { type GroupId, parseGroupId } from '@verdict/protocol'
import { envOf } from '@verdict/runtime'
import { nameInToken } from '@verdict/runtime/internal'
import { nameOf, serverVariables, tokenOfMachine } from '@verdict/server'
import type { CommandContext } from '../command-context.ts'

/** Longer than an election, and than the second after which a replica without a leader replies. */
const timeoutSeconds = 3

/**
 * Returns the names of the servers at `VERDICT_PEERS` that still run this group. An empty result proves nothing,
 * because a server may be cut off. Any other group is ignored.
 */
export async function findOldServers(context: CommandContext, group: GroupId): Promise<readonly string[]> {
  const environment = envOf(process.env)
  if (environment[serverVariables.peers] === undefined) return []
  const { VERDICT_OWNER: owner = 'cli', VERDICT_NAMESPACE: namespace = 'verdict' } = environment
  try {
    const servers = environment[serverVariables.nats] ?? tokenOfMachine(environment, typedName(owner))
    if (servers === undefined) return []
    const names = { namespace: typedName(namespace), owner: nameInToken(servers) ?? typedName(owner) }
    return await context.withGroupClient({ servers, ...names, timeout: timeoutSeconds }, async (client) => {
      const { replicas } = await findReplicas(client, parseGroupId(group).name, group)
      const reports = await Promise.all(replicas.map((id) => requestStatus(client, group, id).catch(() => undefined)))
      const running = replicas.filter((_, index) => reports[index] !== undefined)
      // One of them has just replied, even if none reports its status.
      return (running.length > 0 ? running : replicas).map(nameOf)
    })
  } catch (error) {
    if (error instanceof CommandError) return []
    throw error
  }
}
