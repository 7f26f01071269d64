import { type GroupId, type Move, type ParticipantName, participantName, type RememberedStore } from '@verdict/protocol'
import type { Command } from 'commander'
import { type CommandContext, print, withGroup } from '../command-context.ts'
import { type GroupClient, noReplyError } from '../requests/group-client.ts'
import { typedName } from '../requests/typed-names.ts'
import { CommandError } from '../terminal/exit-codes.ts'
import type { Paint } from '../terminal/terminal.ts'
import { type DecisionOptions, groupOption, withDecisionOptions } from './options.ts'
import { type ShownResolution, showResolution } from './transaction.ts'

interface MovedOptions extends DecisionOptions {
  readonly group: string
}

/** Adds `verdict store moved`. */
export function addStoreCommand(program: Command, context: CommandContext): void {
  const store = program.command('store').description('manage which database (store) each participant uses')
  withDecisionOptions(store.command('moved <participant>'))
    .description('record that a participant has moved, so that it may start on a different database')
    .addOption(groupOption())
    .addHelpText(
      'after',
      '\nExample:\n  verdict store moved payments --by alice --because "new cluster, by pg_upgrade" --yes',
    )
    .action((participant: string, options: MovedOptions) => moved(context, participant, options))
}

async function moved(context: CommandContext, name: string, options: MovedOptions): Promise<void> {
  const { by, because, yes, json } = options
  const participant = participantName(typedName(name))
  const result = await withGroup(context, options, async (client, group) => {
    const current = await requestStore(client, group, participant)
    if (!yes) return showStore(group, participant, current)
    // The command names the store that was shown. If it arrives again later, it forgets no newer one.
    const order = { from: current.mark, by, because }
    return showStore(group, participant, await requestStore(client, group, participant, order))
  })
  print(context, json, result, (data) => describeStore(data, context.terminal.paint))
  if (!yes) {
    const why = `This command allows ${participant} to start once on any store. Check the output above, then add --yes.`
    throw new CommandError('unsafe', `Nothing was done. ${why}`)
  }
}

/** What `verdict store moved --json` prints. */
export interface ShownStore {
  readonly group: string
  readonly participant: string
  /** Description of the store that the group has recorded. */
  readonly store: string
  /** The operator who recorded that the participant has left the store; null if it has not. */
  readonly left: ShownResolution | null
}

/**
 * Requests the remembered store of a participant from the leader, after it has run the operator command, if there is one.
 * @throws CommandError
 */
async function requestStore(
  client: GroupClient,
  group: GroupId,
  participant: ParticipantName,
  order?: Move['order'],
): Promise<RememberedStore> {
  const reply = await client.sendOrder(group, { type: 'move', participant, ...(order && { order }) }, 'moved')
  if (reply === undefined) {
    const advice =
      'The command is safe to repeat. If there is still no reply, check with `verdict status` which replica leads.'
    throw noReplyError(client, group, order === undefined ? 'unavailable' : 'unknown', advice)
  }
  const { store } = reply.message
  if (store !== undefined) return store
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
