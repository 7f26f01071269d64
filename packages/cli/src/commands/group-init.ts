import { mkdir, mkdtemp, readdir, writeFile } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { CommandError } from '@verdict/admin'
import { groupIdOf, type Manifest } from '@verdict/coordinator'
import { initLmdbStore } from '@verdict/raft'
import { ignoreMissing, manifestFile, moveIntoPlace, withStagingFolder } from '@verdict/server'
import { startCommand } from './start-command.ts'

/** What `verdict group init --json` prints. */
export interface MadeGroup {
  /** The group's name and incarnation, such as `main_ct7ikp4z5ebxm`. */
  readonly group: string
  /** Path of the manifest. */
  readonly manifest: string
  readonly replicas: readonly {
    /** The id of the replica. */
    readonly replica: string
    /** The folder of its store. */
    readonly dataFolder: string
    /** The shell command that starts the replica. */
    readonly start: string
  }[]
}

/**
 * Makes the folder of a new group: the manifest, and one empty store for each replica (rule R15). A replica never makes
 * its own store: after the loss of its disk it would vote a second time in a term. Everything is made in a staging
 * folder that is then moved into place, so the group exists as a whole or not at all.
 * @param consensus the algorithm by which the replicas agree, for the group's whole life; each store knows it
 * @throws CommandError if the folder is not empty
 */
export async function initGroup(
  manifest: Manifest,
  folder: string,
  consensus: 'raft' | 'paxos' = 'raft',
): Promise<MadeGroup> {
  const target = resolve(folder)
  await refuseNonEmpty(target)
  await mkdir(dirname(target), { recursive: true })
  const draft = await mkdtemp(join(dirname(target), `${basename(target)}.draft-`))
  await withStagingFolder(draft, async () => {
    for (const replica of manifest.replicas) {
      const path = join(draft, replica)
      await initLmdbStore({ path, group: groupIdOf(manifest), replica, members: manifest.replicas, consensus })
    }
    const text = `${JSON.stringify(manifest, undefined, 2)}\n`
    await writeFile(join(draft, manifestFile), text, { flush: true })
    await moveIntoPlace(target, draft)
  })
  const file = join(target, manifestFile)
  const replicas = manifest.replicas.map((replica, nth) => {
    const dataFolder = join(target, replica)
    return { replica, dataFolder, start: startCommand({ replica, manifest: file, dataFolder, nth }) }
  })
  return { group: groupIdOf(manifest), manifest: file, replicas }
}

async function refuseNonEmpty(folder: string): Promise<void> {
  const found = (await readdir(folder).catch(ignoreMissing)) ?? []
  if (found.length === 0) return
  const why = found.includes(manifestFile)
    ? `${folder} already contains a group (${manifestFile} exists). Creating it again would produce a different group, ` +
      'and the transactions of the old group would stay in doubt'
    : `${folder} is not empty: it contains ${found[0]}`
  throw new CommandError('failure', `${why}. Choose a folder that is empty or does not exist.`)
}
