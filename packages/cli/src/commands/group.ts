import { CommandError, findGroup } from '@verdict/admin'
import { defaultSettings, type Manifest, ManifestError, makeManifest } from '@verdict/coordinator'
import { groupName } from '@verdict/protocol'
import type { Random } from '@verdict/runtime'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { type CommandContext, print } from '../command-context.ts'
import { addBackupCommands } from './backup-commands.ts'
import { currentMembers } from './current-members.ts'
import { initGroup, type MadeGroup } from './group-init.ts'
import { addMemberCommands } from './members.ts'
import { consensusName, type GroupOptions, jsonOption, list, minutes, replicaIds, withGroupOptions } from './options.ts'
import { passwordLines } from './passwords.ts'
import {
  type ClientCalls,
  describeForNsc,
  describeForServer,
  type GroupUsers,
  passwordOf,
  type ServiceNames,
  usersOf,
  usersOfServers,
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
  readonly serverLogin?: true | readonly string[]
}

const permissionsHelp = `
Call chains:
  The client that begins a transaction makes every call in it. If orders calls
  stock, and stock calls ledger, then orders needs the permission to call both,
  and stock needs no client role. A client may call every participant unless you
  pass --calls. That option does not restrict submit or deferred calls, so use
  the callers option of defineParticipant to protect a service.

Examples:
  verdict group permissions --manifest main/manifest.json --participants payments,stock --clients checkout --operators ops
  verdict group permissions --participants stock,ledger,mail --clients orders --calls orders=stock,ledger
  verdict group permissions --server-login --participants payments,stock --clients checkout --operators ops`

/** Defines `verdict group` with its subcommands. */
export function defineGroupCommand(group: Command, context: CommandContext): void {
  group
    .command('init')
    .description("create a group: a manifest, and one store per replica that you then move to the replica's machine")
    .requiredOption('--name <name>', "the group's name")
    .requiredOption('--replicas <ids>', "comma-separated ids of the group's 1, 3, 5 or 7 replicas", list)
    .requiredOption('--folder <dir>', 'folder in which to create the group; must be empty or not exist yet')
    .option('--retention-minutes <n>', 'how long to keep settled transactions; at least 0.5', minutes, 60)
    .option(
      '--consensus <name>',
      'raft or paxos; only a group on raft can change its members or replace a lost disk',
      consensusName,
      'raft',
    )
    .addOption(jsonOption())
    .addHelpText('after', '\nExample:\n  verdict group init --name main --replicas n1,n2,n3 --folder ./main')
    .action(async ({ json, ...options }: InitOptions) => {
      const manifest = newManifest(options, context.random)
      print(context, json, await initGroup(manifest, options.folder, options.consensus), describeCreated)
    })
  addMemberCommands(group, context)
  addBackupCommands(group, context)
  withGroupOptions(group.command('permissions'))
    .description('print the NATS users for a group, each limited to the subjects that it needs')
    .option('--manifest <file>', "the group's manifest, instead of --group; also works when no replica is running")
    .option('--replicas <ids>', 'comma-separated ids of the current replicas, if the group is unreachable', replicaIds)
    .option('--participants <names>', 'comma-separated names of the services that take part in transactions', list)
    .option(
      '--clients <names>',
      'names of the services that begin transactions (the `owner` option of `connect`)',
      list,
    )
    .option(
      '--calls <client=names>',
      'let a client call only these participants, which must include every service in its call chains; repeat for each client',
      addCalls,
    )
    .option('--tools <names>', '`--owner` names that may run read-only commands', list)
    .option('--operators <names>', '`--owner` names that may also run commands that change state', list)
    .option('--no-replica-operator', "do not give each replica's login the rights of an operator")
    .addOption(
      new Option(
        '--server-login [groups]',
        'print one user for all servers of `verdict server --nats` instead of one per replica; needs no running group; with comma-separated names of groups, one user for each',
      )
        .argParser(list)
        .conflicts(['manifest', 'replicas', 'replicaOperator']),
    )
    .addOption(
      new Option('--for <what>', 'output format: a server configuration file, or nsc commands for operator mode')
        .choices(['server', 'nsc'])
        .default('server'),
    )
    .option(
      '--passwords <file>',
      'include the passwords from this file; missing passwords are generated and added to it',
    )
    .addHelpText('after', permissionsHelp)
    .action(async (options: PermissionOptions) => {
      const { passwords } = options
      const serverLogin = options.serverLogin !== undefined
      const groups = typeof options.serverLogin === 'object' ? options.serverLogin : [options.group]
      if (passwords !== undefined && options.for === 'nsc')
        throw new CommandError('usage', 'nsc users have keys instead of passwords. Omit --passwords.')
      const members = serverLogin ? undefined : await currentMembers(context, options)
      const users =
        members === undefined
          ? usersOfServers([...new Set(groups.map(groupName))], options)
          : usersOf(members.founded, { ...options, replicas: members.replicas })
      const forServer = (all: GroupUsers): string => {
        if (passwords === undefined) return describeForServer(all, undefined, serverLogin)
        const { lines, added } = passwordLines(passwords, all.users.map(passwordOf), context.random)
        if (added.length > 0) {
          const names = added.join(', ')
          context.terminal.err(
            `${passwords} has new passwords: ${names}. Any old passwords of these users stop working once a NATS server loads this configuration.\n`,
          )
        }
        return describeForServer(all, lines, serverLogin)
      }
      print(context, options.json, users, options.for === 'nsc' ? describeForNsc : forServer)
    })
  withGroupOptions(group.command('upgrade'))
    .description('raise the group to the newest format that all its replicas support; cannot be undone')
    .addHelpText('after', '\nExample:\n  verdict group upgrade --group main')
    .action(async (options: GroupOptions) => {
      const upgraded = await context.withGroupClient(options, async (client) =>
        upgradeGroup(client, await findGroup(client, groupName(options.group))),
      )
      print(context, options.json, upgraded, describeUpgraded)
    })
}

/** Reads one `--calls` option. */
function addCalls(text: string, earlier: readonly ClientCalls[] = []): ClientCalls[] {
  const [client = '', names = '', ...rest] = text.split('=').map((part) => part.trim())
  const called = list(names)
  if (rest.length === 0 && ![client, ...called].includes('')) return [...earlier, { client, called }]
  throw new InvalidArgumentError('Expected one client and the participants that it calls, such as orders=stock,ledger.')
}

function newManifest({ name, replicas, retentionMinutes }: InitOptions, random: Random): Manifest {
  try {
    const retainedEpochs = Math.ceil((retentionMinutes * 60_000) / defaultSettings.epochMs)
    return makeManifest(name, replicas, random, retainedEpochs)
  } catch (cause) {
    if (cause instanceof ManifestError) throw new CommandError('usage', cause.message, { cause })
    throw cause
  }
}

function describeCreated({ group, manifest, replicas }: MadeGroup): string {
  const stores = replicas.map(({ replica, dataFolder }) => `store of ${replica}  ${dataFolder}\n`)
  const starts = replicas.map(({ start }) => `  ${start}\n`)
  return `group ${group}\nmanifest  ${manifest}\n${stores.join('')}\nStart each replica with its command:\n${starts.join('')}`
}

function describeUpgraded({ group, before, format }: UpgradedGroup): string {
  if (format === before) return `group ${group} already has format ${format}, the newest that its replicas support\n`
  return `group ${group} was upgraded from format ${before} to format ${format}\n`
}
