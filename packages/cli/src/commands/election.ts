import { describeAge } from '@verdict/admin'
import type { Command } from 'commander'
import { type CommandContext, print, withGroup } from '../command-context.ts'
import { readKeys } from '../requests/keys.ts'
import { escapeControlCharacters } from '../terminal/control-characters.ts'
import { describeHolder, nameOf, type ShownClaim, showClaims } from '../terminal/keys.ts'
import { table } from '../terminal/table.ts'
import { addEndCommand } from './lock.ts'
import { type GroupOptions, withGroupOptions } from './options.ts'

/** What `verdict election show --json` prints. */
export interface ElectionList {
  readonly group: string
  readonly elections: readonly {
    readonly name: string
    readonly leader: ShownClaim | null
    /** Processes that would take over. */
    readonly waiting: number
  }[]
}

/** Defines `verdict election show` and `end`. */
export function defineElectionCommand(elections: Command, context: CommandContext): void {
  withGroupOptions(elections.command('show [name]'))
    .description('show the leader of each election and the number of processes on standby')
    .action((name: string | undefined, options: GroupOptions) => show(context, name, options))
  addEndCommand(elections, 'election', context)
}

async function show(context: CommandContext, name: string | undefined, options: GroupOptions): Promise<void> {
  const result = await withGroup(context, options, async (client, group): Promise<ElectionList> => {
    const viewed = await readKeys(client, group, 'election', name)
    const elections = viewed.map((entry) => {
      const { holders, waiting } = showClaims(entry)
      return { name: nameOf(entry.place), leader: holders[0] ?? null, waiting }
    })
    return { group, elections }
  })
  print(context, options.json, result, () => {
    const { group, elections } = result // values are escaped after they are written as JSON, which keeps their meaning
    if (elections.length === 0) return `group ${group}: no process leads ${name ?? 'any election'}\n`
    const columns = [
      { title: 'ELECTION' },
      { title: 'LEADER' },
      { title: 'SINCE', align: 'right' },
      { title: 'STANDING BY', align: 'right' },
      { title: 'SAYS' },
    ] as const
    const rows = elections.map(({ name: election, leader, waiting }) => [
      election,
      leader === null ? '-' : describeHolder(leader),
      describeAge(leader?.ageMs ?? 0),
      String(waiting),
      JSON.stringify(leader?.value ?? null),
    ])
    return table(columns, escapeControlCharacters(rows), context.terminal.paint)
  })
}
