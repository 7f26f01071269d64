import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve, sep } from 'node:path'
import { CommandError } from '@verdict/admin'
import { groupIdOf, lastDecidedAtMs, type Manifest, restoreGroup } from '@verdict/coordinator'
import type { StoreMoves } from '@verdict/coordinator/internal'
import {
  copyLmdbStore,
  identifyLmdbStore,
  type ReplicaId,
  StoreError,
  type StoreIdentity,
  succeedLmdbStore,
} from '@verdict/raft'
import { inspectLmdbStore, openLmdbCopy } from '@verdict/raft/internal'
import { describeDiskError, type Random } from '@verdict/runtime'
import {
  checkLocation,
  ignoreMissing,
  installStore,
  manifestFile,
  moveIntoPlace,
  newReplicaId,
  readManifest,
  storeLocation,
  withStagedStore,
  withStagingFolder,
} from '@verdict/server'
import { checkBackupVersion, groupFolder } from '../snapshots/backup-version.ts'
import { startCommand } from './start-command.ts'

/** The folder inside a backup that has the copy of a replica's store. */
export const storeFolder = 'store'

/** What `verdict group save --json` prints. */
export interface SavedGroup {
  /** The group's name and incarnation, such as `main_ct7ikp4z5ebxm`. */
  readonly group: string
  /** The replica whose store was copied. */
  readonly replica: string
  /** The folder of the backup. */
  readonly folder: string
  /**
   * When the last decision in the backup was made, or null if that is no longer known. A replica may lag behind its
   * group.
   */
  readonly lastDecision: string | null
}

/** Paths of a replica on this machine. */
export interface SavedReplica {
  readonly dataFolder: string
  readonly groupFile: string
}

type CopyStore = (from: string, to: string) => Promise<unknown>

/**
 * Copies the store of a running replica, as of one moment, and the group's manifest. The folder is made as a whole or
 * not at all.
 * @param sinceMs refuses a replica without a decision since then: it may lag behind its group
 * @param copy copies the store. The default also checks the written file.
 * @throws CommandError
 */
export async function saveGroup(
  { dataFolder, groupFile }: SavedReplica,
  to: string,
  sinceMs: number = Number.NEGATIVE_INFINITY,
  copy: CopyStore = copyLmdbStore,
): Promise<SavedGroup> {
  const manifest = readManifest(groupFile)
  const target = resolve(to)
  const draft = await createStagingFolder(target, dataFolder)
  return await withStagingFolder(draft, async () => {
    const store = join(draft, storeFolder)
    await copyStore(dataFolder, store, copy)
    const identity = await identifyLmdbStore(store)
    const group = groupIdOf(manifest)
    if (identity?.group !== group) {
      throw new CommandError(
        'failure',
        `${dataFolder} belongs to the group ${identity?.group}, but ${groupFile} belongs to ${group}. Pass a data folder and a manifest of the same group.`,
      )
    }
    const lastDecision = await lastDecisionIn(store, identity)
    if (Date.parse(lastDecision ?? '1970-01-01') < sinceMs) {
      throw new CommandError(
        'unsafe',
        `Nothing was saved, because the last decision that ${identity.replica} knows of was made at ${lastDecision ?? 'an unknown time'}. Check with \`verdict status\` whether it lags behind its group, and save from another replica.`,
      )
    }
    await writeFile(join(draft, manifestFile), await readFile(groupFile), { flush: true })
    await moveIntoPlace(target, draft)
    return { group, replica: identity.replica, folder: target, lastDecision }
  })
}

/**
 * Creates the folder in which a backup is written, beside its target.
 * @throws CommandError if the target is not empty, is inside the replica's data folder, or cannot be written
 */
export async function createStagingFolder(target: string, dataFolder: string): Promise<string> {
  if (`${target}${sep}`.startsWith(`${resolve(dataFolder)}${sep}`)) {
    throw new CommandError(
      'usage',
      `${target} is inside the replica's data folder, so the backup would be lost with it. Choose another folder.`,
    )
  }
  const parent = dirname(target)
  try {
    const [found] = (await readdir(target).catch(ignoreMissing)) ?? []
    if (found !== undefined) {
      throw new CommandError(
        'failure',
        `${target} is not empty: it contains ${found}. Choose a folder that is empty or does not exist.`,
      )
    }
    await mkdir(parent, { recursive: true })
    return await mkdtemp(join(parent, `${basename(target)}.draft-`))
  } catch (cause) {
    if (cause instanceof CommandError) throw cause
    throw new CommandError(
      'failure',
      `Cannot create a backup in ${parent}: ${describeDiskError(cause, parent)}. Give this user write access, or choose another folder.`,
      { cause },
    )
  }
}

/** @throws CommandError if the folder is not that of a replica */
async function copyStore(from: string, to: string, copy: CopyStore): Promise<void> {
  try {
    await copy(from, to)
  } catch (cause) {
    if (!(cause instanceof StoreError && cause.code === 'uninitialised')) throw cause
    throw new CommandError(
      'failure',
      `${from} does not contain a replica's store. Pass the data folder that the replica was started with, such as ${join(from, 'n1')}.`,
      { cause },
    )
  }
}

/** @throws CommandError if the replica has no data of its group yet */
async function lastDecisionIn(path: string, identity: StoreIdentity): Promise<string | null> {
  const store = await inspectLmdbStore({ path, ...identity })
  try {
    if (store.state.appliedIndex > 0) return toIsoTime(lastDecidedAtMs(store))
  } finally {
    await store.close()
  }
  throw new CommandError(
    'failure',
    `${identity.replica} has not received any data from its group yet. Save from another replica.`,
  )
}

export function toIsoTime(wallMs: number | undefined): string | null {
  return wallMs === undefined ? null : new Date(wallMs).toISOString()
}

/** What `verdict group restore --json` prints. */
export interface RestoredReplica {
  /** The group's name and incarnation, such as `main_ct7ikp4z5ebxm`. */
  readonly group: string
  /** The new id of the replica, such as `n1-4kq7xzd`. */
  readonly replica: string
  /** Path of the manifest. */
  readonly manifest: string
  /** The folder of the store. */
  readonly dataFolder: string
  /** The shell command that starts the replica. */
  readonly start: string
  /** When the last decision in the store was made, or null if that is no longer known. */
  readonly lastDecision: string | null
}

/** The source of a restore: a backup, or the store of a remaining replica. */
interface Source {
  readonly store: string
  readonly manifest: Manifest
}

/**
 * Makes a group of one replica from a backup, or from the store of a remaining replica of a lost group.
 * @throws CommandError
 */
export async function restoreReplica(
  from: string,
  { name, folder }: { readonly name: string; readonly folder: string },
  { random, wallMs }: { readonly random: Random; readonly wallMs: () => number },
  moves?: StoreMoves,
): Promise<RestoredReplica> {
  const { store, manifest } = await sourceIn(resolve(from))
  const group = groupIdOf(manifest)
  const location = storeLocation(folder, name)
  await checkLocation(group, location)
  const replica = newReplicaId(name, random) as ReplicaId
  const lastDecision = await withStagedStore(location, async (draft) => {
    const until = await restoreStore({ store, manifest }, draft, replica, wallMs(), moves)
    await installStore(draft, location, manifest)
    return until
  })
  return { group, replica, ...location, start: startCommand({ replica: name, ...location }), lastDecision }
}

/**
 * Restores a group into a temporary folder, to find a damaged store or a wrong clock before anything is changed.
 * @throws CommandError
 */
export async function tryRestore(
  from: string,
  name: string,
  ports: Parameters<typeof restoreReplica>[2],
): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'verdict-restore-'))
  await withStagingFolder(folder, () => restoreReplica(from, { name, folder }, ports))
}

/** Returns when the last decision in the store was made. */
async function restoreStore(
  { store, manifest }: Source,
  path: string,
  replica: ReplicaId,
  wallMs: number,
  moves: StoreMoves | undefined,
): Promise<string | null> {
  const { laterEntries, ...identity } = await succeedLmdbStore({ from: store, path, replica })
  const group = groupIdOf(manifest)
  if (identity.group !== group) {
    throw new CommandError(
      'failure',
      `${store} belongs to the group ${identity.group}, but its manifest belongs to ${group}. Use a store and a manifest of the same group.`,
    )
  }
  const opened = await openLmdbCopy({ path, ...identity }) // it has just been checked
  const lastDecision = toIsoTime(lastDecidedAtMs(opened))
  await restoreGroup(manifest, replica, opened, wallMs, laterEntries, moves)
  return lastDecision
}

/**
 * Finds store and manifest. A backup has both in one folder; a replica's folder has the manifest beside it.
 * @throws CommandError
 */
async function sourceIn(folder: string): Promise<Source> {
  if (basename(folder) === groupFolder) checkBackupVersion(dirname(folder))
  const saved = join(folder, storeFolder)
  if (existsSync(saved)) return { store: saved, manifest: readManifest(join(folder, manifestFile)) }
  const beside = join(dirname(folder), manifestFile)
  if (existsSync(beside)) {
    await refuseRunning(folder)
    return { store: folder, manifest: readManifest(beside) }
  }
  throw new CommandError(
    'usage',
    `${folder} is neither a backup nor the store of a replica. Pass a folder written by \`verdict group save\`, ` +
      `or a data folder with its group's ${manifestFile} next to it. For a folder written by \`verdict backup\`, pass its subfolder \`group\`.`,
  )
}

/**
 * Refuses only a store in use. Any other problem shows when the store is copied, and its disk may be mounted read-only.
 */
async function refuseRunning(store: string): Promise<void> {
  await identifyLmdbStore(store).catch((error: unknown) => {
    if (error instanceof StoreError && error.code === 'in-use') throw error
  })
}
