import {
  type AcceptedChange,
  CommandError,
  findGroup,
  type GroupClient,
  type GroupMembers,
  type RetryOptions,
  reconfigure,
  requestMembers,
  requestStatus,
  waitForLog,
} from '@verdict/admin'
import { groupName, type MemberChange, maxReplicas } from '@verdict/protocol'
import { hasName, replicaName } from '@verdict/server'
import { type Command, Option } from 'commander'
import { type CommandContext, print } from '../command-context.ts'
import { type AddedReplica, addReplica } from './add-replica.ts'
import {
  matchAddedReplica,
  matchLeavingReplica,
  matchReplacement,
  matchReplica,
  noSuchReplica,
  type Replacement,
} from './match-replica.ts'
import { type GroupOptions, seconds, withGroupOptions } from './options.ts'
import { describeRights, program } from './start-command.ts'

interface AddOptions extends GroupOptions {
  readonly folder: string
}

interface PromoteOptions extends GroupOptions {
  readonly wait: number
}

interface ReplaceOptions extends PromoteOptions {
  readonly with?: string
}

/** What `verdict group promote`, `replace`, `remove` and `transfer` print with `--json`. */
export interface ChangedGroup {
  readonly group: string
  readonly voters: readonly string[]
  readonly learners: readonly string[]
  /** The current leader, after `transfer`. */
  readonly leader?: string
}

/** How long a new replica may take to receive the log, in seconds. The state of a large group is a gigabyte. */
const defaultWait = 600

/** Adds the commands that change the members of a group, and its leader. */
export function addMemberCommands(groups: Command, context: CommandContext): void {
  const member = (usage: string, help: string): Command => withGroupOptions(groups.command(usage)).description(help)
  const waiting = (command: Command): Command =>
    command.addOption(
      new Option('--wait <seconds>', 'how long to wait for the new replica to catch up with the log')
        .argParser(seconds)
        .default(defaultWait),
    )

  member('add <name>', 'add a non-voting replica to the group and create its store on this machine')
    .requiredOption('--folder <dir>', "folder in which to create the manifest and the replica's store")
    .addHelpText('after', '\nExample:\n  verdict group add n2 --folder /var/lib/verdict')
    .action((name: string, { folder, ...options }: AddOptions) =>
      withMembers(context, options, async (client, members) => {
        const wanted = { name: replicaName(name), folder }
        const added = await addReplica(client, members.group, wanted, context.random)
        print(context, options.json, added, (data) => describeAdded(data, wanted.name, members))
      }),
    )

  waiting(member('promote <replica>', 'make an added replica a voter as soon as it is running and has caught up'))
    .addHelpText('after', '\nExample:\n  verdict group promote n4')
    .action((text: string, { wait, ...options }: PromoteOptions) =>
      changeMembers(context, options, ({ order }, members) => order('promote', matchAddedReplica(members, text), wait)),
    )

  waiting(member('replace <replica>', 'remove a replica and make the newly added replica a voter in its place'))
    .option('--with <replica>', 'the new replica, if several were added')
    .addHelpText('after', '\nExample:\n  verdict group add n2 --folder /var/lib/verdict\n  verdict group replace n2')
    .action((text: string, { wait, with: successor, ...options }: ReplaceOptions) =>
      changeMembers(context, options, (orders, members) =>
        replace(orders, members, matchReplacement(members, text, successor), wait),
      ),
    )

  member('remove <id>', 'permanently remove a replica from the group')
    .addHelpText('after', '\nExample:\n  verdict group remove n5-4kq7xzd')
    .action((text: string, options: GroupOptions) =>
      changeMembers(context, options, ({ order }, members) => order('remove', matchLeavingReplica(members, text))),
    )

  member('transfer [replica]', 'transfer leadership to the given replica, or to any other replica')
    .addHelpText('after', '\nExample:\n  verdict group transfer n1')
    .action((text: string | undefined, options: GroupOptions) =>
      changeMembers(context, options, async ({ order, leader }, members) => {
        const next = text === undefined ? successorOf(members) : matchReplica(members.voters, text)
        if (next === undefined) throw noSuchReplica(members, text ?? '')
        return { ...(await order('lead', next)), leader: await leader() }
      }),
    )
}

/** Requests about the members of one group. */
interface Orders {
  readonly order: (change: MemberChange, replica: string, waitSeconds?: number) => Promise<AcceptedChange>
  /** Waits until a replica has the log. */
  readonly awaitLog: (replica: string, waitSeconds: number) => Promise<void>
  readonly isReachable: (replica: string) => Promise<boolean>
  readonly leader: () => Promise<string>
}

/**
 * Replaces a member after the new replica has the log. The order of the two steps keeps the number of replicas low that
 * must be running. A lost replica is removed first, which helps the group at once; a running one is removed last.
 */
async function replace(
  { order, awaitLog, isReachable }: Orders,
  { voters, silent }: GroupMembers,
  { old, next }: Replacement,
  waitSeconds: number,
): Promise<AcceptedChange> {
  if (old === undefined) return await order('promote', next, waitSeconds)
  const isLost = silent.includes(old) || !(await isReachable(old))
  if (isLost || voters.length >= maxReplicas) {
    await awaitLog(next, waitSeconds)
    await order('remove', old, waitSeconds)
    return await order('promote', next, waitSeconds)
  }
  await order('promote', next, waitSeconds)
  return await order('remove', old, waitSeconds)
}

async function withMembers(
  context: CommandContext,
  options: GroupOptions,
  use: (client: GroupClient, members: GroupMembers) => Promise<void>,
): Promise<void> {
  const name = groupName(options.group)
  await context.withGroupClient(options, async (client) => {
    await use(client, await requestMembers(client, await findGroup(client, name)))
  })
}

async function changeMembers(
  context: CommandContext,
  options: GroupOptions,
  change: (orders: Orders, members: GroupMembers) => Promise<AcceptedChange & Pick<ChangedGroup, 'leader'>>,
): Promise<void> {
  await withMembers(context, options, async (client, members) => {
    const { group } = members
    const retryFor = (seconds: number): RetryOptions => ({
      retryForMs: seconds * 1000,
      waits: (why) => context.terminal.err(`Retrying for up to ${seconds} s: ${why}\n`),
    })
    const orders: Orders = {
      order: (change, replica, waitSeconds = options.timeout) =>
        reconfigure(client, { group, change, replica, ...retryFor(waitSeconds) }),
      awaitLog: (replica, waitSeconds) => waitForLog(client, group, replica, retryFor(waitSeconds)),
      isReachable: async (replica) => (await requestStatus(client, group, replica)) !== undefined,
      leader: async () => (await findGroup(client, groupName(options.group))).leader,
    }
    const { voters, learners, leader } = await change(orders, members)
    print(context, options.json, { group, voters, learners, ...(leader && { leader }) }, describeChanged)
  })
}

/**
 * Picks a voter that can lead at once.
 * @throws CommandError
 */
function successorOf({ leader, voters, silent }: GroupMembers): string {
  const next = voters.find((id) => id !== leader && !silent.includes(id))
  if (next !== undefined) return next
  throw new CommandError('unsafe', `${leader} remains the leader, because no other voting replica answers.`)
}

function describeAdded(
  { group, replica, manifest, dataFolder, start }: AddedReplica,
  name: string,
  before: GroupMembers,
): string {
  const old = before.voters.find((id) => hasName(id, name))
  const next =
    old === undefined
      ? `make it a voter:\n  ${program()} group promote ${replica}`
      : `let it replace ${old}:\n  ${program()} group replace ${old} --with ${replica}`
  return `${replica} has joined ${group}, without a vote yet\nmanifest  ${manifest}\nstore     ${dataFolder}\n\n${describeRights()}Start it:\n  ${start}\nThen ${next}\n`
}

function describeChanged({ group, voters, learners, leader }: ChangedGroup): string {
  const led = leader === undefined ? '' : `, led by ${leader},`
  const joining = learners.length === 0 ? '' : `; without a vote: ${learners.join(', ')}`
  const even =
    voters.length % 2 === 0
      ? `A group of ${voters.length} replicas tolerates the failure of ${voters.length / 2 - 1 || 'none'} of them, ` +
        `the same as a group of ${voters.length - 1}. Add or remove one replica.\n`
      : ''
  return `group ${group}${led} has ${voters.length === 1 ? 'the replica' : 'the replicas'} ${voters.join(', ')}${joining}\n${even}`
}
