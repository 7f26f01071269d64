import { CommandError, describeAge, leaderStatus, typedName } from '@verdict/admin'
import { encodePayload, groupName, participantName } from '@verdict/protocol'
import { retiredKey } from '@verdict/protocol/internal'
import { type Command, Option } from 'commander'
import { type CommandContext, print, withGroup } from '../command-context.ts'
import { abandonedCalls } from '../findings/abandoned-calls.ts'
import { assign } from '../requests/assign.ts'
import { requestDetails } from '../requests/instances.ts'
import { readKey, readKeys } from '../requests/keys.ts'
import { escapeControlCharacters } from '../terminal/control-characters.ts'
import { describeHolder, nameOf, type ShownClaim, showClaims } from '../terminal/keys.ts'
import { table } from '../terminal/table.ts'
import {
  type DecisionOptions,
  type GroupOptions,
  groupOption,
  seconds,
  withDatabaseOptions,
  withDecisionOptions,
  withGroupOptions,
} from './options.ts'
import type { RecoverOptions } from './service-recover.ts'

/** What `verdict service list --json` prints. */
export interface ServiceList {
  readonly group: string
  readonly services: readonly { readonly name: string; readonly instances: readonly ShownClaim[] }[]
}

/** What `verdict service retire --json` and `verdict service restore --json` print. */
export interface ServiceRetirement {
  readonly group: string
  readonly participant: string
  /** Whether the service is marked as retired now. */
  readonly retired: boolean
}

/** Defines `verdict service list`, `recover`, `retire` and `restore`. */
export function defineServiceCommand(services: Command, context: CommandContext): void {
  withGroupOptions(services.command('list [name]'))
    .description('show the instance lists of service discovery; `verdict status` lists the participants')
    .action((name: string | undefined, options: GroupOptions) => list(context, name, options))
  withDatabaseOptions(withGroupOptions(services.command('recover <participant>')))
    .description("apply the group's outcomes to the prepared branches of a service; needs that service's token")
    .option('--wait <seconds>', 'how long to wait for transactions that are undecided', seconds, 30)
    .addOption(new Option('--durability <kind>', "as in the service's options").choices(['trust-storage', 'weak']))
    .addHelpText('after', '\nExample:\n  verdict service recover stock --database DATABASE_URL')
    .action(async (name: string, options: RecoverOptions) =>
      (await import('./service-recover.ts')).recover(context, name, options),
    )
  withDecisionOptions(services.command('retire <participant>'))
    .description('mark a participant as permanently removed, so that health checks no longer expect it to run')
    .addOption(groupOption())
    .addHelpText(
      'after',
      '\nExample:\n  verdict service retire coupons --by alice --because "merged into orders" --yes',
    )
    .action((name: string, options: DecisionOptions & { readonly group: string }) => retire(context, name, options))
  withGroupOptions(services.command('restore <participant>'))
    .description('remove the mark that `verdict service retire` has set')
    .action((name: string, options: GroupOptions) => restore(context, name, options))
}

async function retire(
  context: CommandContext,
  name: string,
  options: DecisionOptions & { readonly group: string },
): Promise<void> {
  const { by, because, yes } = options
  const participant = participantName(typedName(name))
  const result = await withGroup(context, options, async (client, group): Promise<ServiceRetirement> => {
    const details = await requestDetails(client, await leaderStatus(client, groupName(options.group)))
    const { survey } = details
    if (survey === undefined)
      throw new CommandError('unavailable', 'The leader has not listed its services. Try again.')
    const names = survey.services.map((service) => service.participant)
    if (!names.includes(participant) && survey.known === names.length)
      throw new CommandError(
        'notFound',
        `The group ${group} has no service named ${participant}. Its services: ${names.join(', ') || 'none'}. Nothing was changed.`,
      )
    const [left] = abandonedCalls(details, participant).filter(({ services }) => services?.includes(participant))
    if (left) context.terminal.err(`Warning: ${left.summary} ${left.action}\n`)
    else if (!options.json)
      context.terminal.err(
        `If ${participant} has deferred calls left, no other service will run them. \`verdict call list ${participant}\` shows them while it is running.\n`,
      )
    const key = retiredKey(participant)
    const { version, occupants } = await readKey(client, group, key)
    if (yes)
      await assign(client, group, key, {
        value: encodePayload(true, 'The mark'),
        order: { by, because },
        expect: version,
      })
    return { group, participant, retired: yes === true || occupants.length > 0 }
  })
  print(context, options.json, result, describeRetirement)
  if (!yes)
    throw new CommandError(
      'unsafe',
      `Nothing was done. Once ${participant} is retired, no finding reports that it is not running. To confirm, add --yes.`,
    )
  if (!options.json)
    context.terminal.err(
      `If you use the alerts for Prometheus, silence VerdictServiceDown for ${participant} for one day.\n`,
    )
}

async function restore(context: CommandContext, name: string, options: GroupOptions): Promise<void> {
  const participant = participantName(typedName(name))
  const result = await withGroup(context, options, async (client, group): Promise<ServiceRetirement> => {
    const key = retiredKey(participant)
    const { version, occupants } = await readKey(client, group, key)
    if (occupants.length > 0) await assign(client, group, key, { expect: version })
    return { group, participant, retired: false }
  })
  print(context, options.json, result, describeRetirement)
}

function describeRetirement({ participant, retired }: ServiceRetirement): string {
  return `${participant} is ${retired ? '' : 'not '}retired.\n`
}

async function list(context: CommandContext, name: string | undefined, options: GroupOptions): Promise<void> {
  const result = await withGroup(context, options, async (client, group): Promise<ServiceList> => {
    const viewed = await readKeys(client, group, 'service', name)
    return { group, services: viewed.map((key) => ({ name: nameOf(key.place), instances: showClaims(key).holders })) }
  })
  print(context, options.json, result, () => {
    const { group, services } = result // values are escaped after they are written as JSON, which keeps their meaning
    if (services.length === 0) return `group ${group}: no instance has registered in ${name ?? 'any instance list'}\n`
    const columns = [
      { title: 'INSTANCE LIST' },
      { title: 'OWNER' },
      { title: 'SINCE', align: 'right' },
      { title: 'SAYS' },
    ] as const
    const rows = services.flatMap(({ name: service, instances }) =>
      instances.map((instance) => {
        const { ageMs, value } = instance
        return [service, describeHolder(instance), describeAge(ageMs), JSON.stringify(value)]
      }),
    )
    return table(columns, escapeControlCharacters(rows), context.terminal.paint)
  })
}
