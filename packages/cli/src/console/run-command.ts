import type { ExitCode } from '@verdict/admin'

/** What a command has printed, and how it ended. */
export interface CommandResult {
  readonly code: ExitCode
  readonly out: string
  readonly err: string
}

/** Why a command has failed, without the name of the program. */
export function reasonOf({ err }: CommandResult): string {
  return err.replace(/^verdict: /m, '').trim()
}

/**
 * Runs a command line on the console's connection: a page sends the same requests as a terminal, with the same rights.
 */
export type RunCommand = (...args: string[]) => Promise<CommandResult>
