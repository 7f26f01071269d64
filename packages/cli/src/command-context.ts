import { findGroup, type GroupClient } from '@verdict/admin'
import { type GroupId, groupName } from '@verdict/protocol'
import type { Random } from '@verdict/runtime'
import type { ConnectionOptions, withGroupClient } from './requests/connection.ts'
import { escapeControlCharacters } from './terminal/control-characters.ts'
import type { Terminal } from './terminal/terminal.ts'

/** What commands need from the process: terminal, clock, random numbers and a connection. */
export interface CommandContext {
  readonly terminal: Terminal
  /** Milliseconds since the Unix epoch, for ages. */
  readonly wallMs: () => number
  readonly random: Random
  readonly withGroupClient: typeof withGroupClient
}

/**
 * Finds a group by its name, and sends requests to it.
 * @throws CommandError
 */
export async function withGroup<T>(
  context: CommandContext,
  options: ConnectionOptions & { readonly group: string },
  use: (client: GroupClient, group: GroupId) => Promise<T>,
): Promise<T> {
  const name = groupName(options.group)
  return await context.withGroupClient(options, async (client) => use(client, (await findGroup(client, name)).group))
}

/** Prints the data of a command: as JSON and nothing else, or as text. */
export function print<T>(
  context: CommandContext,
  asJson: true | undefined,
  data: T,
  describe: (data: T) => string,
): void {
  context.terminal.out(asJson ? `${JSON.stringify(data, undefined, 2)}\n` : describe(escapeControlCharacters(data)))
}
