import { CommandError, findGroup, findReplicas, type KnownGroup, requestMembers } from '@verdict/admin'
import { groupIdOf } from '@verdict/coordinator'
import { type GroupName, groupName, parseGroupId } from '@verdict/protocol'
import { hasName, isNameCut, nameOf, readManifest } from '@verdict/server'
import type { CommandContext } from '../command-context.ts'
import type { GroupOptions } from './options.ts'
import type { FoundingMembers } from './permissions.ts'

interface MemberOptions extends GroupOptions {
  readonly manifest?: string
  readonly replicas?: readonly string[]
}

/** A group, and its present members. */
interface CurrentMembers {
  readonly founded: FoundingMembers
  readonly replicas: readonly string[]
}

/**
 * Returns the members of a group: from the options, else from its replicas. If none replies, as before the first start,
 * it takes those that the group began with from the manifest.
 * @throws CommandError
 */
export async function currentMembers(context: CommandContext, options: MemberOptions): Promise<CurrentMembers> {
  const founded = options.manifest === undefined ? undefined : readManifest(options.manifest)
  if (founded !== undefined && options.replicas !== undefined) return { founded, replicas: options.replicas }
  try {
    const { group, replicas } = await membersOf(context, options, founded?.name ?? groupName(options.group))
    if (founded !== undefined && groupIdOf(founded) !== group)
      throw new CommandError(
        'unavailable',
        `The running group ${group} has the same name as ${groupIdOf(founded)}, the group in the manifest. Pass the manifest of the running group.`,
      )
    const founders = replicas.filter((id) => nameOf(id) === id)
    const cut = replicas.find((id) => isNameCut(id) && !founders.some((founder) => hasName(id, founder)))
    if (founded === undefined && cut !== undefined) throw truncatedNameError(cut)
    return {
      founded: founded ?? { ...parseGroupId(group), replicas: founders },
      replicas: options.replicas ?? replicas,
    }
  } catch (error) {
    if (founded === undefined || !(error instanceof CommandError)) throw error
    context.terminal.err(
      `No replica of ${founded.name} was reached, so the group's original replicas are used. If the members have changed, ` +
        'list all current replicas with --replicas.\n',
    )
    return { founded, replicas: founded.replicas }
  }
}

/** The id has only the end of the name, and the NATS user of the replica needs all of it. */
function truncatedNameError(replica: string): CommandError {
  return new CommandError(
    'usage',
    `The id ${replica} contains only the end of a longer name, but its NATS user needs the full name. Pass --manifest FILE, ` +
      'which lists the original names.',
  )
}

/**
 * The leader knows the members. Without one its followers name them: they may lack a permission that has to be printed.
 */
function membersOf(context: CommandContext, options: GroupOptions, name: GroupName): Promise<KnownGroup> {
  return context.withGroupClient(options, async (client) => {
    const known = await findGroup(client, name).catch(() => undefined)
    if (known === undefined) return await findReplicas(client, name)
    const { group, voters, learners } = await requestMembers(client, known)
    return { group, replicas: [...voters, ...learners] }
  })
}
