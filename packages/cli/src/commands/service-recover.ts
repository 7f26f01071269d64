import { CommandError, typedName } from '@verdict/admin'
import { type RecoveredBranch, recoverBranches } from '@verdict/participant/internal'
import { type InstanceId, makeToken, namespace, participantName } from '@verdict/protocol'
import { type CommandContext, print, withGroup } from '../command-context.ts'
import { count } from '../findings/finding.ts'
import { type DatabaseOptions, resourceOf } from '../requests/database.ts'
import type { GroupOptions } from './options.ts'

export interface RecoverOptions extends GroupOptions, DatabaseOptions {
  readonly wait: number
}

/** Runs `verdict service recover`. */
export async function recover(context: CommandContext, name: string, options: RecoverOptions): Promise<void> {
  const participant = participantName(typedName(name))
  const resource = await resourceOf(options)
  await using _started = { [Symbol.asyncDispose]: () => resource.stop() }
  const warn = (text: string): void => context.terminal.err(`${text}\n`)
  const result = await withGroup(context, options, async ({ world, subjects }, group) => {
    const ownSubject = subjects.standingInstance(participant, makeToken<InstanceId>(world.random.bytes(12)))
    world.bus.subscribe(ownSubject, () => {}, { onRefused() {} })
    if ((await world.bus.refusalOf?.([ownSubject])) !== undefined)
      throw new CommandError(
        'unavailable',
        `This login may not act as ${participant}. Check the name with \`verdict status\`, and set VERDICT_NATS_URL to the service's own token, which \`verdict token ${participant}\` prints.`,
      )
    const facts = await resource.start({ participant, isRecoveryOnly: true })
    const ports = { participant, resource, world, group, namespace: namespace(options.namespace) }
    const branches = await recoverBranches({ ...ports, waitMs: options.wait * 1_000 }, facts)
    return { group, participant, store: facts.store?.text, branches }
  })
  const missing = result.branches.filter((branch) => branch.result === 'missing').length
  print(context, options.json, result, ({ store, branches }) => {
    const heading = `Found ${count(branches.length - missing, 'prepared transaction')} of ${participant} in ${store}.\n`
    return heading + branches.map(describeBranch).join('')
  })
  if (missing > 0)
    throw new CommandError(
      'failure',
      `This database lacks ${count(missing, 'committed transaction')} of ${participant}, so it may be a backup or an old copy. Check the address. If it is right, see docs/operate/runbooks/not-settled.md#if-the-database-is-permanently-lost.`,
    )
  if (!options.json && result.branches.some((branch) => branch.result === 'committed' || branch.result === 'aborted'))
    warn(
      `Check that this is the database of ${participant}, because a copy gives the same result. The group keeps the outcomes until ${participant} returns. If it will not, see docs/operate/runbooks/not-settled.md#settling-recovered-transactions.`,
    )
  const remaining = result.branches.filter((branch) => branch.result === 'left' || branch.result === 'waiting')
  if (remaining.length > 0)
    throw new CommandError(
      'failure',
      `${count(remaining.length, 'transaction')} could not be finished. See docs/operate/runbooks/in-doubt.md.`,
    )
}

function describeBranch({ id, result, note }: RecoveredBranch): string {
  return `${result.padEnd(9)}  ${id}${note === undefined ? '' : `  ${note}`}\n`
}
