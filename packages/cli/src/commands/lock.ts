import { CommandError, describeAge, noReplyError } from '@verdict/admin'
import type { Revision, Viewed } from '@verdict/protocol'
import type { Command } from 'commander'
import { type CommandContext, print, withGroup } from '../command-context.ts'
import { readKey, readKeys, typedKey } from '../requests/keys.ts'
import { escapeControlCharacters } from '../terminal/control-characters.ts'
import { describeHolder, nameOf, type ShownClaim, showClaims } from '../terminal/keys.ts'
import { type Cell, table } from '../terminal/table.ts'
import type { Paint } from '../terminal/terminal.ts'
import {
  type DecisionOptions,
  type GroupOptions,
  groupOption,
  revision,
  withDecisionOptions,
  withGroupOptions,
} from './options.ts'

interface EndOptions extends DecisionOptions {
  readonly group: string
  readonly token?: Revision
}

/** Defines `verdict lock list` and `end`. */
export function defineLockCommand(locks: Command, context: CommandContext): void {
  withGroupOptions(locks.command('list [name]'))
    .description('show the holders of each lock and the number of waiting processes')
    .action((name: string | undefined, options: GroupOptions) => list(context, name, options))
  addEndCommand(locks, 'lock', context)
}

/**
 * Adds the command that revokes a claim. Its holder is notified within seconds, and cannot commit under it any more.
 */
export function addEndCommand(to: Command, kind: 'lock' | 'election', context: CommandContext): void {
  withDecisionOptions(to.command('end <name>'))
    .description(
      `take a ${kind === 'lock' ? kind : 'leadership'} away from its holder; the holder's uncommitted work under it cannot commit`,
    )
    .addOption(groupOption())
    .option('--token <number>', 'fencing token of the holder, if there are several holders', revision)
    .addHelpText('after', `\nExample:\n  verdict ${kind} end NAME --by alice --because "its machine hangs" --yes`)
    .action((name: string, options: EndOptions) => end(context, kind, name, options))
}

/** What `verdict lock list --json` prints. */
export interface LockList {
  readonly group: string
  readonly locks: readonly {
    readonly name: string
    readonly holders: readonly ShownClaim[]
    readonly waiting: number
  }[]
}

async function list(context: CommandContext, name: string | undefined, options: GroupOptions): Promise<void> {
  const result = await withGroup(context, options, async (client, group): Promise<LockList> => {
    const viewed = await readKeys(client, group, 'lock', name)
    return { group, locks: viewed.map((entry) => ({ name: nameOf(entry.place), ...showClaims(entry) })) }
  })
  print(context, options.json, result, ({ group, locks }) => {
    if (locks.length === 0) return `group ${group}: ${name === undefined ? 'no lock is held' : `${name} is free`}\n`
    const rows = locks.flatMap(({ name: lock, holders, waiting }) => claimRows(lock, holders, waiting))
    return table([{ title: 'LOCK' }, ...claimColumns], rows, context.terminal.paint)
  })
}

const claimColumns = [
  { title: 'HELD BY' },
  { title: 'SINCE', align: 'right' },
  { title: 'TOKEN', align: 'right' },
  { title: 'WAITING', align: 'right' },
] as const

function claimRows(key: string, holders: readonly ShownClaim[], waiting: number): readonly (readonly Cell[])[] {
  return holders.map((holder) => {
    const { ageMs, token } = holder
    return [key, describeHolder(holder), describeAge(ageMs), String(token), String(waiting)]
  })
}

async function end(
  context: CommandContext,
  kind: 'lock' | 'election',
  name: string,
  options: EndOptions,
): Promise<void> {
  const { by, because, yes, json } = options
  const key = typedKey(kind, name)
  const result = await withGroup(context, options, async (client, group) => {
    const viewed = await readKey(client, group, key)
    const token = selectToken(viewed, options.token)
    // The command names the claim that was shown. If it arrives again later, it revokes no newer one.
    const order = { type: 'dismiss', place: key, token, by, because } as const
    if (yes && (await client.sendOrder(group, order, 'dismissed')) === undefined) {
      const advice = 'The command may have taken effect, and it is safe to repeat.'
      throw noReplyError(client, group, 'unknown', advice)
    }
    return { group, name, ...showClaims(viewed), ended: yes === true }
  })
  print(context, json, result, (data) => describeEnd(data, kind, context.terminal.paint))
  if (!yes) {
    const why = 'The holder will lose its uncommitted work. Check the output above, then add --yes.'
    throw new CommandError('unsafe', `Nothing was done. ${why}`)
  }
}

/**
 * Returns the token of the claim to revoke.
 * @throws CommandError if the key has no holder, or several and none is named
 */
function selectToken({ occupants, place: key }: Viewed, token: Revision | undefined): Revision {
  const holders = occupants.filter(({ waits }) => !waits)
  if (holders.length === 0) throw new CommandError('notFound', `${nameOf(key)} has no holder now. Nothing was changed.`)
  const tokens = holders
    .map(
      (holder) =>
        `${holder.mark} (${holder.owner}${holder.process === undefined ? '' : `, ${escapeControlCharacters(holder.process)}`})`,
    )
    .join(', ')
  const [only, ...others] = token === undefined ? holders : occupants.filter((entry) => entry.mark === token)
  if (only === undefined)
    throw new CommandError(
      'notFound',
      `No holder of ${nameOf(key)} has the token ${token}. It is held by ${tokens}. Nothing was changed.`,
    )
  if (others.length === 0) return only.mark
  throw new CommandError('usage', `${nameOf(key)} has several holders. Choose one with --token: ${tokens}.`)
}

function describeEnd(
  { name, holders, waiting, ended }: { name: string; holders: readonly ShownClaim[]; waiting: number; ended: boolean },
  kind: string,
  paint: Paint,
): string {
  const rows = claimRows(name, holders, waiting)
  const notice = ended ? `\n${paint('yellow', 'ended')}: the former holder is notified within seconds.\n` : ''
  return `${table([{ title: kind.toUpperCase() }, ...claimColumns], rows, paint)}${notice}`
}
