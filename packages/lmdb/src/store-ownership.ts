import { existsSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { ResourceUnfitError } from '@verdict/participant'
import { OwnedElsewhereError, Ownership } from '@verdict/runtime'

const owned = Symbol.for('@verdict/lmdb: stores that this process owns')

/** The ownership of a store by this process, until it is released. */
export interface StoreOwnership {
  release(): void
}

/**
 * Takes ownership of a store, whose folder exists, by two locks.
 * The lock inside the folder also protects against other paths to it, as when two containers mount one volume. A
 * service that copies the folder, as for a backup, loses it, since closing a file releases all locks that the process
 * has on it. So a second lock is beside the real folder, whatever link was used. If no file can be created beside the
 * folder, no other process has created one.
 * @throws ResourceUnfitError if another process, or another resource of this one, owns the store
 */
export function takeStore(storePath: string): StoreOwnership {
  const folder = realpathSync(storePath)
  if (ownedHere.has(folder)) {
    throw new ResourceUnfitError(
      `The LMDB store ${storePath} is already in use by this process, probably by an instance from before a hot reload. Pass the option takeOver: true, which stops that instance first, or stop the instance yourself.`,
    )
  }
  const locks = takeLocks(folder, storePath)
  ownedHere.add(folder)
  return {
    release() {
      for (const lock of locks.splice(0)) lock.release()
      ownedHere.delete(folder)
    },
  }
}

/**
 * Folders of stores that this process owns. Hot reloading may load this module again. The set belongs to the process,
 * and stays.
 */
const ownedHere: Set<string> = ownedByProcess()

function ownedByProcess(): Set<string> {
  const globals = globalThis as typeof globalThis & { [owned]?: Set<string> }
  globals[owned] ??= new Set()
  return globals[owned]
}

function takeLocks(folder: string, storePath: string): Ownership[] {
  const beside = `${folder}.owner`
  const inner = own(join(folder, 'owner'), storePath)
  try {
    return [own(beside, storePath), inner]
  } catch (error) {
    if (!(error instanceof ResourceUnfitError) && !existsSync(beside)) return [inner]
    inner.release()
    throw error
  }
}

function own(file: string, storePath: string): Ownership {
  try {
    return new Ownership(file)
  } catch (cause) {
    if (!(cause instanceof OwnedElsewhereError)) throw cause
    throw new ResourceUnfitError(
      `The LMDB store ${storePath} is in use by ${cause.holder}. Only one process can open a store. Stop that process first, or give this service a separate path. A service that runs as several processes needs a database server as its resource.`,
      { cause },
    )
  }
}
