import { CommandError, describeAge, leaderStatus } from '@verdict/admin'
import { groupName, maxIdsPerMessage, type Unaccounted } from '@verdict/protocol'
import { isServerVolume, replicaName, settings, storeOfMachine } from '@verdict/server'
import type { Command } from 'commander'
import { type CommandContext, print } from '../command-context.ts'
import { type ApplyOptions, applyEvidence } from '../reconcile/apply.ts'
import { type RestoredReplica, restoreReplica, type SavedGroup, type SavedReplica, saveGroup } from './backup.ts'
import { becauseOption, byOption, jsonOption, minutes, withGroupOptions } from './options.ts'
import { describeRights, program } from './start-command.ts'

/** Options of a command that saves a group. */
export interface SaveOptions {
  readonly to: string
  readonly dataFolder?: string
  readonly groupFile?: string
  readonly maxAge?: number
  readonly json?: true
}

interface RestoreOptions {
  readonly from: string
  readonly folder: string
  readonly yes?: true
  readonly json?: true
}

/** What `verdict group reconcile --json` prints. */
export interface UnaccountedTransactions {
  readonly group: string
  /** The 50 oldest transactions without an outcome, oldest first. */
  readonly unaccounted: readonly Unaccounted[]
}

/** The command warns if the last decision in a backup is older: a group in production decides all the time. */
const staleBackupMs = 5 * 60_000

/** Adds `verdict group save`, `restore` and `reconcile`. */
export function addBackupCommands(groups: Command, context: CommandContext): void {
  withSaveOptions(groups.command('save'))
    .description('back up a group by copying the store of a replica on this machine; the replica can keep running')
    .addOption(jsonOption())
    .addHelpText(
      'after',
      '\nExample:\n  verdict group save --to /backup/main --data-folder /var/lib/verdict/n1 --group-file /var/lib/verdict/manifest.json',
    )
    .action(async (options: SaveOptions) => {
      const saved = await saveGroup(replicaToSave(options), options.to, oldestDecisionMs(context, options))
      print(context, options.json, saved, describeSaved)
      warnIfStale(context, saved)
    })
  groups
    .command('restore <name>')
    .description('recreate a lost group with one replica, from a backup or from the store of a surviving replica')
    .requiredOption('--from <dir>', "a backup made by `verdict group save`, or a replica's data folder")
    .requiredOption('--folder <dir>', "folder in which to create the manifest and the replica's store")
    .option('--yes', 'confirm that no replica of the old group is running or will ever run again')
    .addOption(jsonOption())
    .addHelpText('after', '\nExample:\n  verdict group restore n1 --from /backup/main --folder /var/lib/verdict --yes')
    .action(async (text: string, { from, folder, yes, json }: RestoreOptions) => {
      if (yes !== true) {
        throw new CommandError(
          'unsafe',
          'Nothing was done. Two groups with the same name would make conflicting decisions. ' +
            'Make sure that no replica of the old group is running or will ever run again, then add --yes.',
        )
      }
      const name = replicaName(text)
      const restored = await restoreReplica(from, { name, folder }, context)
      print(context, json, restored, () => describeRestored(restored, name, isServerVolume(folder)))
    })
  withGroupOptions(groups.command('reconcile'))
    .description('after a restore, list the transactions that participants hold but the group has no outcome for')
    .option(
      '--apply',
      "ask every participant's journal, and decide what the answers prove; also for branches in quarantine or of a lost group",
    )
    .option(
      '--abort-unapplied',
      'with --apply: also abort, without proof, what no known service has committed; a client may have confirmed it',
    )
    .addOption(byOption())
    .addOption(becauseOption())
    .option('--yes', 'with --apply: confirm the plan; without it, the command only shows the plan')
    .addHelpText(
      'after',
      '\nExamples:\n  verdict group reconcile\n  verdict group reconcile --apply --by alice --because "restored the group" --yes',
    )
    .action(async (options: ApplyOptions & { readonly apply?: true }) => {
      if (options.apply) return await applyEvidence(context, options)
      if (options.yes || options.abortUnapplied)
        throw new CommandError('usage', '--yes and --abort-unapplied need --apply.')
      const result = await context.withGroupClient(options, async (client): Promise<UnaccountedTransactions> => {
        const { group, unaccounted = [] } = await leaderStatus(client, groupName(options.group))
        return { group, unaccounted: unaccounted.slice(0, maxIdsPerMessage) }
      })
      print(context, options.json, result, describeUnaccounted)
    })
}

/** Adds the options of `SaveOptions`, except for `--json`. */
export function withSaveOptions(command: Command): Command {
  return command
    .requiredOption('--to <dir>', 'folder for the backup; must be empty or not exist yet')
    .option('--data-folder <dir>', `the replica's data folder (env: ${settings.dataFolder.variable})`)
    .option('--group-file <file>', `the group's manifest (env: ${settings.groupFile.variable})`)
    .option(
      '--max-age <minutes>',
      'fail if the last decision is older than this, which can mean that the replica lags',
      minutes,
    )
}

/** @throws CommandError if neither the options nor the environment name a replica */
export function replicaToSave(options: SaveOptions): SavedReplica {
  const dataFolder = options.dataFolder ?? process.env[settings.dataFolder.variable]
  const groupFile = options.groupFile ?? process.env[settings.groupFile.variable]
  const own = (dataFolder ?? groupFile) === undefined ? storeOfMachine(process.env) : undefined
  if (own !== undefined) return { dataFolder: own.dataFolder, groupFile: own.manifest }
  if (dataFolder === undefined || groupFile === undefined)
    throw new CommandError(
      'usage',
      'Pass --data-folder DIR and --group-file FILE, with the values that the replica was started with. For `verdict server --data DIR`, they are DIR/NAME and DIR/manifest.json. For `verdict dev`, they are .verdict/group/n1 and .verdict/group/manifest.json by default.',
    )
  return { dataFolder, groupFile }
}

/** The earliest time that `--max-age` accepts for the last decision. */
export function oldestDecisionMs(context: CommandContext, { maxAge }: SaveOptions): number | undefined {
  return maxAge === undefined ? undefined : context.wallMs() - maxAge * 60_000
}

function warnIfStale(context: CommandContext, saved: SavedGroup): void {
  const ageMs = context.wallMs() - Date.parse(saved.lastDecision ?? '')
  if (ageMs > staleBackupMs) {
    context.terminal.err(
      `The last decision in the backup is ${describeAge(ageMs)} old. If the group has decided transactions since then, ` +
        `${saved.replica} lags behind, and you should save from another replica.\n`,
    )
  }
}

function describeSaved({ group, replica, folder, lastDecision }: SavedGroup): string {
  const until = lastDecision === null ? '' : `up to    ${lastDecision}, its last decision\n`
  return `saved the state of ${group} from replica ${replica}\nfolder   ${folder}\n${until}`
}

/** A new folder does not show whether a server or a replica will run on it, so it gets the steps for both. */
function describeRestored(restored: RestoredReplica, name: string, isForServer: boolean): string {
  const { group, replica, manifest, dataFolder, start, lastDecision } = restored
  const until = lastDecision === null ? '' : `Its last decision was made at ${lastDecision}. `
  const forServers = `Give every server except ${name} an empty volume. Start all servers that are not running, with their usual command and the existing secret.
The other servers then join ${name} by themselves.
`
  const forReplicas = `${describeRights({ manifest, replica })}Start it:
  ${start}
When the remaining transactions are decided, add replicas:
  ${program()} group add NAME --folder DIR
`
  const steps = isForServer
    ? forServers
    : `If you run servers:\n${forServers}\nIf you run replicas on your own NATS:\n${forReplicas}`
  return `${group} has one replica, ${replica}, and is on Raft
manifest  ${manifest}
store     ${dataFolder}

${until}The restored group does not contain later decisions.

${steps}
Once the group is running:
1. If you have also restored a database as a different store, such as a PostgreSQL dump in a new database, record the move.
   First check that this applies to your copy: docs/operate/changing-a-database.md#which-copies-count-as-the-same-store
   ${program()} store moved PARTICIPANT --by NAME --because TEXT --yes
2. Start all participants.
3. Decide the transactions that have no outcome:
   ${program()} group reconcile --apply
`
}

function describeOthers(missing: Unaccounted['missing']): string {
  if (missing === undefined) return ', possibly not by all its participants'
  return missing.length === 0 ? '' : `, not by ${missing.join(', ')} (rolled back, or not running)`
}

function describeUnaccounted({ group, unaccounted }: UnaccountedTransactions): string {
  if (unaccounted.length === 0) {
    return (
      `${group} has an outcome for every transaction that participants have reported. After a restore, ` +
      'run this command again once all participants have been running for two minutes.\n'
    )
  }
  const lines = unaccounted.map(({ id, heldBy, missing, mayBeForgotten, inLog, ageMs }) => {
    const others = describeOthers(missing)
    const old = mayBeForgotten ? '; may have been committed before its record expired' : ''
    const logged = inLog === undefined ? '' : `; ${inLog} in the old log, and its client may have received that outcome`
    return `${id}  held by ${heldBy.join(', ')}${others} for ${describeAge(ageMs)}${old}${logged}\n`
  })
  return `${lines.join('')}
1. Start every participant that is not running. A stopped participant looks the same as one that has rolled back.
2. Wait two minutes. Transactions that a participant knows to be committed finish automatically.
3. Decide the remaining transactions:
   - If the old log has an outcome, choose it, unless the client received a different one or a participant has rolled back its writes.
   - Otherwise, run this command with --apply. A participant that does not hold it may have committed, so its journal must be read.
   - If it is held "possibly not by all its participants", at least one more took part. Check the data of every service that might have.
   - If all participants hold it, its client may have received either outcome. Check the client's log.
   - If its record may have expired, first check the data of the other participants. They may have applied it before a database was restored.
     Confirm that check with --data-checked.
  ${program()} txn commit ID --by NAME --because TEXT --yes
  ${program()} txn abort ID --by NAME --because TEXT --yes
`
}
