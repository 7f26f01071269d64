import { existsSync } from 'node:fs'
import { chown, mkdir, mkdtemp, readdir, rename, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { CommandError } from '@verdict/admin'
import { groupIdOf, type Manifest } from '@verdict/coordinator'
import type { GroupId } from '@verdict/protocol'
import { describeDiskError } from '@verdict/runtime'
import { manifestFile, readManifest } from './manifest.ts'
import { withStagingFolder } from './staging-folder.ts'

/** Paths of a new replica on this machine. */
export interface StoreLocation {
  /** The manifest of the group, which may exist already. */
  readonly manifest: string
  /**
   * The store: a folder beside the manifest with the name of the replica. It may be empty, a mounted disk, or a link to
   * one.
   */
  readonly dataFolder: string
}

export function storeLocation(folder: string, name: string): StoreLocation {
  const root = resolve(folder)
  return { manifest: join(root, manifestFile), dataFolder: join(root, name) }
}

/** The only file of a closed store. */
export const storeFile = 'data.mdb'

export function hasStore({ dataFolder }: StoreLocation): boolean {
  return existsSync(join(dataFolder, storeFile))
}

/** Names that a killed attempt has left, and `lost+found` of a mounted disk. */
const ignored = /^(draft-.*|lost\+found)$/

/** @throws CommandError if the location has the manifest of another group, or any store */
export async function checkLocation(group: GroupId, { manifest, dataFolder }: StoreLocation): Promise<void> {
  const owner = existsSync(manifest) ? groupIdOf(readManifest(manifest)) : group
  if (owner !== group) {
    throw new CommandError(
      'failure',
      `${manifest} belongs to the group ${owner}, not to ${group}. Choose another folder.`,
    )
  }
  const inside = await readdir(dataFolder).catch((error: unknown) => {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return []
    throw unusable(dataFolder, error)
  })
  const found = inside.find((name) => !ignored.test(name))
  if (found === undefined) return
  throw new CommandError(
    'failure',
    `${dataFolder} is not empty: it contains ${found}. If it holds the store of a lost replica, move it away first. Otherwise choose another name.`,
  )
}

/**
 * Makes a store in a staging folder, from which `installStore` moves it. Removes everything else.
 * @throws CommandError
 */
export async function withStagedStore<T>(
  { dataFolder }: StoreLocation,
  use: (draft: string) => Promise<T>,
): Promise<T> {
  const draft = await makeDraft(dataFolder)
  return await withStagingFolder(draft, () => use(draft))
}

async function makeDraft(dataFolder: string): Promise<string> {
  try {
    const parent = dirname(dataFolder)
    await mkdir(parent, { recursive: true })
    const created = await mkdir(dataFolder, { recursive: true, mode: 0o700 })
    if (created !== undefined) await copyOwner(parent, dataFolder)
    return await mkdtemp(join(dataFolder, 'draft-'))
  } catch (cause) {
    throw unusable(dataFolder, cause)
  }
}

/**
 * Moves the store into place, and then writes the manifest. So a process that waits for the manifest finds the store.
 * If one of them fails, neither exists.
 */
export async function installStore(
  draft: string,
  { manifest, dataFolder }: StoreLocation,
  content: Manifest,
): Promise<void> {
  const store = join(dataFolder, storeFile)
  await copyOwner(dataFolder, join(draft, storeFile))
  // A server and `verdict group restore` may work in one folder at the same time.
  if (existsSync(store))
    throw new CommandError('failure', `Another process has just created a store in ${dataFolder}, which was kept.`)
  await rename(join(draft, storeFile), store)
  if (existsSync(manifest)) return
  try {
    const next = `${manifest}.draft`
    await writeFile(next, `${JSON.stringify(content, undefined, 2)}\n`, { flush: true })
    await copyOwner(dirname(manifest), next)
    await rename(next, manifest)
  } catch (error) {
    await rm(store)
    throw error
  }
}

/**
 * Gives files that root makes the owner of the folder around them: a service that does not run as root has to open
 * them.
 */
async function copyOwner(folder: string, path: string): Promise<void> {
  if (process.getuid?.() !== 0) return
  const { uid, gid } = await stat(folder)
  await chown(path, uid, gid)
}

function unusable(dataFolder: string, cause: unknown): CommandError {
  return new CommandError(
    'failure',
    `Cannot create a store in ${dataFolder}: ${describeDiskError(cause, dataFolder)}. Nothing was changed. Give this user write access, ` +
      'or choose another folder.',
    { cause },
  )
}
