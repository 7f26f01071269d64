import { CommandError, typedName } from '@verdict/admin'
import { hasCopyMark, setCopyMark } from '@verdict/participant/internal'
import { participantName } from '@verdict/protocol'
import type { CommandContext } from '../command-context.ts'
import { type DatabaseOptions, resourceOf } from '../requests/database.ts'

export interface AcceptOptions extends Pick<DatabaseOptions, 'database' | 'proxy'> {
  readonly yes?: true
}

/**
 * Runs `verdict store accept`. It needs only the database, so it also works before the service or the servers start. If
 * another primary is still in use, the instances stay refused, and mark the database again.
 */
export async function accept({ terminal }: CommandContext, name: string, options: AcceptOptions): Promise<void> {
  const participant = participantName(typedName(name))
  // The command stores no vote, so it accepts the settings of every server.
  const resource = await resourceOf({ ...options, durability: 'weak' }, { preparedTransactions: false })
  await using _started = { [Symbol.asyncDispose]: () => resource.stop() }
  const { store } = await resource.start({ participant, isRecoveryOnly: true, keepsBranches: true })
  if (!hasCopyMark(await resource.floors()))
    return terminal.out(
      `Nothing was changed, because ${store?.text} is not marked as a copy for ${participant}. If the service stays refused, compare this address with the one in its error.\n`,
    )
  if (!options.yes)
    throw new CommandError(
      'unsafe',
      `Nothing was done. For ${participant}, ${store?.text} is marked as a copy, because it lacks commits of another server. Once it is accepted, it can receive live transactions. Check that it is the right database, then add --yes.`,
    )
  await setCopyMark(resource, false)
  terminal.out(
    `Accepted ${store?.text}. The instances of ${participant} on it join within 10 seconds, unless others still work on another server.\n`,
  )
}
