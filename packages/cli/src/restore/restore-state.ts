import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, rename, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { CommandError } from '@verdict/admin'
import { messageOf } from '@verdict/protocol/internal'
import { readText } from '@verdict/runtime'

/** How far a restore has come. */
export interface RestoreState {
  /** Identifies the backup. */
  readonly backup: string
  /** A random name, which marks the databases that this restore has filled. */
  readonly run: string
  /** The identities of the databases that are complete, by the files of their dumps. */
  readonly databases: Readonly<Record<string, string>>
  /** `group` begins when all databases are complete. */
  readonly step: 'databases' | 'group' | 'done'
}

/**
 * Returns the state to continue with. A restore begins anew for another backup, and if the store of a finished one was
 * moved aside, because its databases may have changed since.
 * @throws CommandError if the file is damaged
 */
export function readState(file: string, backup: string, hasStore: boolean): RestoreState {
  const fresh = { backup, run: randomBytes(8).toString('hex'), databases: {}, step: 'databases' } as const
  if (!existsSync(file)) return fresh
  try {
    const found: RestoreState = JSON.parse(readText(file))
    if (found.backup !== backup || (found.step === 'done' && !hasStore)) return fresh
    return found.step === 'group' && hasStore ? { ...found, step: 'done' } : found
  } catch (cause) {
    throw new CommandError(
      'failure',
      `${file} cannot be read: ${messageOf(cause)}. Delete it, and restore into empty databases.`,
      { cause },
    )
  }
}

export async function writeState(file: string, state: RestoreState): Promise<void> {
  await mkdir(dirname(file), { recursive: true })
  await writeFile(`${file}.draft`, `${JSON.stringify(state, undefined, 2)}\n`, { flush: true })
  await rename(`${file}.draft`, file)
}
