import type { Command } from 'commander'
import { type CommandContext, print, withGroup } from '../command-context.ts'
import { describeHolder, nameOf, readKeys, type ShownClaim, showClaims } from '../requests/keys.ts'
import { describeAge } from '../terminal/age.ts'
import { escapeControlCharacters } from '../terminal/control-characters.ts'
import { table } from '../terminal/table.ts'
import { type GroupOptions, withGroupOptions } from './options.ts'

/** What `verdict service list --json` prints. */
export interface ServiceList {
  readonly group: string
  readonly services: readonly { readonly name: string; readonly instances: readonly ShownClaim[] }[]
}

/** Adds `verdict service list`. */
export function addServiceCommand(program: Command, context: CommandContext): void {
  const services = program.command('service').description('inspect the service registry')
  withGroupOptions(services.command('list [name]'))
    .description('list the registered instances and the values that they publish')
    .action((name: string | undefined, options: GroupOptions) => list(context, name, options))
}

async function list(context: CommandContext, name: string | undefined, options: GroupOptions): Promise<void> {
  const result = await withGroup(context, options, async (client, group): Promise<ServiceList> => {
    const viewed = await readKeys(client, group, 'service', name)
    return { group, services: viewed.map((key) => ({ name: nameOf(key.place), instances: showClaims(key).holders })) }
  })
  print(context, options.json, result, () => {
    const { group, services } = result // values are escaped after they are written as JSON, which keeps their meaning
    if (services.length === 0) return `group ${group}: no instance of ${name ?? 'any service'} has registered\n`
    const columns = [
      { title: 'SERVICE' },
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
