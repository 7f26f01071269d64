import { defaultSettings, type Manifest, ManifestError, makeManifest } from '@verdict/coordinator'
import { groupName } from '@verdict/protocol'
import type { Random } from '@verdict/runtime'
import { type Command, Option } from 'commander'
import { type CommandContext, print } from '../command-context.ts'
import { findGroup } from '../requests/group.ts'
import { CommandError } from '../terminal/exit-codes.ts'
import { addBackupCommands } from './backup-commands.ts'
import { currentMembers } from './current-members.ts'
import { initGroup, type MadeGroup } from './group-init.ts'
import { addMemberCommands } from './members.ts'
import { consensusName, type GroupOptions, jsonOption, list, minutes, replicaIds, withGroupOptions } from './options.ts'
import { passwordLines } from './passwords.ts'
import {
  describeForNsc,
  describeForServer,
  type GroupUsers,
  passwordOf,
  type ServiceNames,
  usersOf,
} from './permissions.ts'
import { type UpgradedGroup, upgradeGroup } from './upgrade.ts'

interface InitOptions {
  readonly name: string
  readonly replicas: readonly string[]
  readonly folder: string
  readonly retentionMinutes: number
  readonly consensus: 'raft' | 'paxos'
  readonly json?: true
}

interface PermissionOptions extends ServiceNames, GroupOptions {
  readonly manifest?: string
  readonly for: 'server' | 'nsc'
  readonly passwords?: string
}

/** Adds `verdict group` with its subcommands. */
export function addGroupCommand(program: Command, context: CommandContext): void {
  const group = program.command('group').description('coordinator groups')
  group
    .command('init')
    .description('make a new group: its manifest, and a store for each replica, to be moved to its machine')
    .requiredOption('--name <name>', "the group's name")
    .requiredOption('--replicas <ids>', 'ids of its 1, 3, 5 or 7 replicas, with commas between them', list)
    .requiredOption('--folder <dir>', 'where to make it: a folder that is empty or does not exist')
    .option('--retention-minutes <n>', 'how long settled transactions are kept, half a minute at least', minutes, 60)
    .option(
      '--consensus <name>',
      'a group on paxos cannot change its members, nor replace a lost disk; one on raft can',
      consensusName,
      'raft',
    )
    .addOption(jsonOption())
    .addHelpText('after', '\nExample:\n  verdict group init --name main --replicas n1,n2,n3 --folder ./main')
    .action(async ({ json, ...options }: InitOptions) => {
      const manifest = newManifest(options, context.random)
      print(context, json, await initGroup(manifest, options.folder, options.consensus), describeMade)
    })
  addMemberCommands(group, context)
  addBackupCommands(group, context)
  withGroupOptions(group.command('permissions'))
    .description('print the users that NATS needs for a group, each with the subjects that it needs, and no others')
    .option('--manifest <file>', "the group's manifest, instead of --group: works when no replica runs, too")
    .option('--replicas <ids>', 'its replicas, where it cannot be asked for them', replicaIds)
    .option('--participants <names>', 'services that take part in transactions, with commas between them', list)
    .option('--clients <names>', 'those that begin transactions, by the `owner` of `connect`', list)
    .option('--tools <names>', 'who may look with this command line, by `--owner`', list)
    .option('--operators <names>', 'who may also decide with it', list)
    .option('--no-replica-operator', "do not give each replica's login the rights of an operator")
    .addOption(
      new Option('--for <what>', 'the configuration file of a server, or nsc for one in operator mode')
        .choices(['server', 'nsc'])
        .default('server'),
    )
    .option('--passwords <file>', 'define the passwords, too: those in this file, which keeps what it lacks')
    .addHelpText(
      'after',
      '\nExample:\n  verdict group permissions --manifest main/manifest.json --participants payments,stock --clients checkout --operators ops',
    )
    .action(async (options: PermissionOptions) => {
      const { passwords } = options
      if (passwords !== undefined && options.for === 'nsc')
        throw new CommandError('usage', 'Users of nsc have keys, and no passwords: leave out --passwords.')
      const { founded, replicas } = await currentMembers(context, options)
      const forServer = (all: GroupUsers): string => {
        if (passwords === undefined) return describeForServer(all)
        const { lines, added } = passwordLines(passwords, all.users.map(passwordOf), context.random)
        if (added.length > 0) {
          const whose = added.join(', ')
          context.terminal.err(
            `${passwords} has new passwords: ${whose}. Logins with old ones fail once a server has read this.\n`,
          )
        }
        return describeForServer(all, lines)
      }
      print(
        context,
        options.json,
        usersOf(founded, { ...options, replicas }),
        options.for === 'nsc' ? describeForNsc : forServer,
      )
    })
  withGroupOptions(group.command('upgrade'))
    .description('raise a group to the newest format that all its replicas read; it never goes down again')
    .addHelpText('after', '\nExample:\n  verdict group upgrade --group main')
    .action(async (options: GroupOptions) => {
      const upgraded = await context.withGroupClient(options, async (client) =>
        upgradeGroup(client, await findGroup(client, groupName(options.group))),
      )
      print(context, options.json, upgraded, describeUpgraded)
    })
}

function newManifest({ name, replicas, retentionMinutes }: InitOptions, random: Random): Manifest {
  try {
    const keptEpochs = Math.ceil((retentionMinutes * 60_000) / defaultSettings.epochMs)
    return makeManifest(name, replicas, random, keptEpochs)
  } catch (cause) {
    if (cause instanceof ManifestError) throw new CommandError('usage', cause.message, { cause })
    throw cause
  }
}

function describeMade({ group, manifest, replicas }: MadeGroup): string {
  const stores = replicas.map(({ replica, dataFolder }) => `store of ${replica}  ${dataFolder}\n`)
  const starts = replicas.map(({ start }) => `  ${start}\n`)
  return `group ${group}\nmanifest  ${manifest}\n${stores.join('')}\nStart each replica by its command:\n${starts.join('')}`
}

function describeUpgraded({ group, before, format }: UpgradedGroup): string {
  if (format === before) return `group ${group} has format ${format} already: no replica reads a later one\n`
  return `group ${group} has format ${format} now, it had ${before}\n`
}
