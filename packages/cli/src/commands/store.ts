import { CommandError, type GroupClient, leaderStatus, noReplyError, typedName } from '@verdict/admin'
import { restoreOwner } from '@verdict/coordinator/internal'
import {
  type GroupId,
  groupName,
  type Move,
  type Moved,
  type ParticipantName,
  participantName,
  type RememberedStore,
} from '@verdict/protocol'
import type { Command } from 'commander'
import { type CommandContext, print, withGroup } from '../command-context.ts'
import { requestServices } from '../requests/instances.ts'
import type { Paint } from '../terminal/terminal.ts'
import { type DecisionOptions, groupOption, withDatabaseOptions, withDecisionOptions } from './options.ts'
import type { AcceptOptions } from './store-accept.ts'
import { type ShownResolution, showResolution } from './transaction.ts'

interface MovedOptions extends DecisionOptions {
  readonly group: string
  readonly again?: true
}

interface BackOptions extends MovedOptions {
  readonly to?: string
  readonly acceptPartialTransactions?: true
}

/** Within this time, a move of a running service counts as a repeat even if it gives another reason. */
const repeatMs = 3_600_000

/** Neither the group nor the command can reach such an instance (rule R42). */
const cutOffWarning =
  "An instance with duringOutage: 'local' keeps writing to the database that is left while it is cut off from the servers. Stop every instance, or make that database read-only."

/** Defines `verdict store moved`, `back` and `accept`. */
export function defineStoreCommand(store: Command, context: CommandContext): void {
  withDecisionOptions(store.command('moved <participant>'))
    .description('record that a participant has moved, so that it may start on a different database')
    .option('--again', 'record a further move, although it looks like a repeat of the last one')
    .addOption(groupOption())
    .addHelpText(
      'after',
      '\nExample:\n  verdict store moved payments --by alice --because "new cluster, by pg_upgrade" --yes',
    )
    .action((participant: string, options: MovedOptions) => moved(context, participant, options))
  withDecisionOptions(store.command('back <participant>'))
    .description('take a move back, so that a participant may use a database that it has left')
    .option('--to <id>', 'the id of the database to return to (default: the one that was left last)')
    .option(
      '--accept-partial-transactions',
      'leave a database of `verdict restore`, although transactions will then exist in only some of their services',
    )
    .addOption(groupOption())
    .addHelpText(
      'after',
      '\nExample:\n  verdict store back payments --by alice --because "the upgrade was cancelled" --yes',
    )
    .action((participant: string, options: BackOptions) => back(context, participant, options))
  withDatabaseOptions(store.command('accept <participant>'))
    .description('let a participant use a database that is marked as a copy; needs only a login to that database')
    .option('--yes', 'confirm the change; without it, the command only shows whether the database is marked')
    .addHelpText('after', '\nExample:\n  verdict store accept payments --database DATABASE_URL --yes')
    .action(async (participant: string, options: AcceptOptions) =>
      (await import('./store-accept.ts')).accept(context, participant, options),
    )
}

async function moved(context: CommandContext, name: string, options: MovedOptions): Promise<void> {
  const { by, because, yes, json } = options
  const participant = participantName(typedName(name))
  const { isRepeat, ...result } = await withGroup(
    context,
    options,
    async (client, group): Promise<ShownStore & { readonly isRepeat?: true }> => {
      const { store, leftStores, lastMove } = await requestStore(client, group, participant)
      if (lastMove !== undefined && store.left === undefined && !options.again) {
        const isRecent = context.wallMs() - lastMove.atMs < repeatMs
        const isAlike = isRecent || lastMove.because === because
        if (
          (isRecent && lastMove.as === restoreOwner) ||
          (isAlike && (await runsOnStore(client, options.group, participant)))
        ) {
          context.terminal.err(
            `${participant} has already moved to this store, so nothing was changed. For a further move, add --again.\n`,
          )
          return { ...showStore(group, participant, store), isRepeat: true }
        }
        // A script may move a stopped service twice.
        if (isAlike)
          context.terminal.err(
            `${participant} has already moved to this store. If you repeat the command by mistake, \`verdict store back\` undoes it.\n`,
          )
      }
      if (leftStores === undefined)
        context.terminal.err(
          `This group will accept the old store again. To have it refused, first run: verdict group upgrade\n`,
        )
      if (!yes) return showStore(group, participant, store)
      // The request names the store to leave, so that a delayed duplicate cannot make the group forget the next store.
      const order = { from: store.mark, by, because }
      return showStore(group, participant, (await requestStore(client, group, participant, { order })).store)
    },
  )
  print(context, json, result, (data) => describeStore(data, context.terminal.paint))
  if (!yes && !isRepeat) {
    const why = `After this command ${participant} cannot start on this store, and may start once on any other. ${cutOffWarning} Check the output above, then add --yes.`
    throw new CommandError('unsafe', `Nothing was done. ${why}`)
  }
}

/** Whether an instance works on the recorded store, and none is waiting to be accepted on another. */
async function runsOnStore(client: GroupClient, name: string, participant: ParticipantName): Promise<boolean> {
  const { group, replica, refusedStores = [] } = await leaderStatus(client, groupName(name))
  if (refusedStores.some((one) => one.participant === participant)) return false
  const { instances = [] } = await requestServices(client, group, replica, true)
  return instances.some((one) => one.participant === participant && !one.isStopping && one.pause === undefined)
}

async function back(context: CommandContext, name: string, options: BackOptions): Promise<void> {
  const { by, because, yes, json, to } = options
  const participant = participantName(typedName(name))
  const show = (shown: ShownStore): void =>
    print(context, json, shown, (data) => describeStore(data, context.terminal.paint))
  await withGroup(context, options, async (client, group) => {
    const { store, leftStores = [], lastMove } = await requestStore(client, group, participant)
    const target = to === undefined ? leftStores.at(-1) : leftStores.find(({ mark }) => mark === to)
    if (target === undefined) {
      if (to === store.mark) return show(showStore(group, participant, store))
      const known = leftStores.map(({ mark, text }) => `\n  ${mark}  ${text}`).join('')
      const problem =
        known === ''
          ? `${group} has no move of ${participant} to take back.`
          : `${participant} has not left a store with the id ${to}.`
      throw new CommandError('notFound', `${problem} Nothing was changed.${known && ` It has left:${known}`}`)
    }
    const replaces = target.mark !== store.mark
    if (replaces && lastMove?.as === restoreOwner && !options.acceptPartialTransactions) {
      show(showStore(group, participant, store))
      throw new CommandError(
        'unsafe',
        `Nothing was done, because \`verdict restore\` has moved ${participant} to the store above. Start ${participant} with the address of that store. If it returns to ${target.text}, it keeps its part of the transactions that the restore has discarded in the other services, and loses its part of those since the restore. If you will repair that data yourself, add --accept-partial-transactions.`,
      )
    }
    // Without an id, a repeated command would switch the two stores again.
    if (!yes || (replaces && to === undefined)) {
      show(showStore(group, participant, store))
      const loss = replaces
        ? ` ${participant} has started on the store above since then. Whatever it has committed there will be missing, unless you have copied it back. ${cutOffWarning}`
        : ''
      const next = `Check this, then ${replaces ? `run the command with --to ${target.mark} --yes` : 'add --yes'}.`
      throw new CommandError(
        'unsafe',
        `Nothing was done. This command returns ${participant} to ${target.text}.${loss} ${next}`,
      )
    }
    const after = await requestStore(client, group, participant, {
      back: { from: store.mark, to: target.mark, by, because },
    })
    show(showStore(group, participant, after.store))
    if (after.store.mark !== target.mark)
      throw new CommandError('unsafe', `Nothing was done, because ${participant} has just started on the store above.`)
  })
}

/** What `verdict store moved` and `verdict store back` print with `--json`. */
export interface ShownStore {
  readonly group: string
  readonly participant: string
  /** Description of the store that the group has recorded. */
  readonly store: string
  /** The operator who recorded that the participant has left the store; null if it has not. */
  readonly left: ShownResolution | null
}

/**
 * Requests the remembered store of a participant from the leader, after it has run the operator command, if there is
 * one.
 * @throws CommandError
 */
async function requestStore(
  client: GroupClient,
  group: GroupId,
  participant: ParticipantName,
  order?: Pick<Move, 'order' | 'back'>,
): Promise<Moved & { readonly store: RememberedStore }> {
  const reply = await client.sendOrder(group, { type: 'move', participant, ...order }, 'moved')
  if (reply === undefined) {
    const advice =
      'The command is safe to repeat. If there is still no reply, check with `verdict status` which replica leads.'
    throw noReplyError(client, group, order === undefined ? 'unavailable' : 'unknown', advice)
  }
  const { store } = reply.message
  if (store !== undefined) return { ...reply.message, store }
  throw new CommandError(
    'notFound',
    `${group} has no store recorded for ${participant}, so its instances may start on any store. Nothing was changed.`,
  )
}

function showStore(group: GroupId, participant: ParticipantName, { text, left }: RememberedStore): ShownStore {
  return { group, participant, store: text, left: left === undefined ? null : showResolution(left) }
}

function describeStore({ participant, store, left }: ShownStore, paint: Paint): string {
  const facts = [
    ['participant', participant],
    ['store', store],
    [
      'left',
      left === null ? 'no' : paint('yellow', `yes: the next store that ${participant} starts on replaces this one`),
    ],
    ...(left === null ? [] : [['by', `${left.by} (as ${left.as}) at ${left.at}: ${left.because}`]]),
  ]
  return facts.map(([name = '', value]) => `${name.padEnd(11)}  ${value}\n`).join('')
}
