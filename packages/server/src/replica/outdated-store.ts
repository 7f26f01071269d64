import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { flushNames } from '@verdict/runtime'

// A lone replica has no peer that could tell it that its store is an old copy, but a participant can (rule R15). The
// finding has to outlive the process: after a restart the epoch would catch up, and the replica would abort
// transactions that it has committed.

const markFile = 'outdated.txt'

export const outdatedStoreProblem: string =
  'A service has a transaction that is newer than this store, so the store is an old copy. Running it would abort transactions that were ' +
  'committed. If the current store still exists, put it back. Otherwise run `verdict group restore` on this one: docs/operate/runbooks/lost-group.md.'

/** The replica must not run on this store again. */
export class OutdatedStoreError extends Error {
  override readonly name = 'OutdatedStoreError'
  readonly code = 'outdated-store'

  constructor(dataFolder: string) {
    super(`${dataFolder} cannot be used. ${outdatedStoreProblem}`)
  }
}

export function isMarkedOutdated(dataFolder: string): boolean {
  return existsSync(join(dataFolder, markFile))
}

/** Which participant has reported which transaction. */
interface Evidence {
  readonly participant: string
  readonly id: string
}

export async function markOutdated(dataFolder: string, { participant, id }: Evidence): Promise<void> {
  writeFileSync(join(dataFolder, markFile), `${outdatedStoreProblem}\n${participant} has ${id}.\n`, { flush: true })
  await flushNames(dataFolder)
}
