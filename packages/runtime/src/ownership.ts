import { accessSync, constants, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { resolve } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'

const busy = 5 // SQLITE_BUSY

/** Another process, or another owner in this one, has the lock. */
export class OwnedElsewhereError extends Error {
  override readonly name = 'OwnedElsewhereError'
  readonly code = 'owned-elsewhere'
  /** A description of the owner: `process 4711 on host, since 2026-01-31T12:00:00.000Z`, or `another process`. */
  readonly holder: string
  constructor(file: string, holder: string, options?: { readonly cause?: unknown }) {
    super(`${file} is held by ${holder}. Stop that process first.`, options)
    this.holder = holder
  }
}

/**
 * Exclusive ownership of something on a disk. It is a lock of the operating system on a file, taken through SQLite, the
 * only way in Node without a native package. The system releases it when the process ends for any reason, so no lock is
 * left over, and no process id is trusted. The empty file is never removed: otherwise one process could lock the
 * removed file, and another its successor. POSIX releases a process's locks of a file when it closes any descriptor of
 * that file. SQLite takes care of that, but the owner's process must not open the file by other means, for example by
 * copying its folder.
 */
export class Ownership {
  readonly #lock: DatabaseSync
  readonly #note: string

  /**
   * Locks a file on a local disk, and creates it if necessary. The file `<file>.txt` names the owner.
   * @throws OwnedElsewhereError when it is locked; the system's error when the file cannot be created or written to.
   */
  constructor(file: string) {
    const path = resolve(file) // SQLite interprets some relative names
    this.#note = `${path}.txt`
    const sqlite = process.getBuiltinModule('node:sqlite') // most processes never need it
    this.#lock = new sqlite.DatabaseSync(path)
    try {
      // SQLite lets several processes lock a read-only file, even exclusively.
      accessSync(path, constants.W_OK)
      this.#lock.exec('PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE')
      writeNote(this.#note)
    } catch (cause) {
      this.#lock.close()
      throw isBusy(cause) ? new OwnedElsewhereError(path, readNote(this.#note), { cause }) : cause
    }
  }

  /** Releases the lock. Idempotent. */
  release(): void {
    if (!this.#lock.isOpen) return
    try {
      rmSync(this.#note, { force: true }) // first, because another owner may write it afterwards
    } finally {
      this.#lock.close()
    }
  }
}

/** Writes the owner's name. On a full disk it is missing, but the lock is valid, and its owner can free space. */
function writeNote(path: string): void {
  try {
    writeFileSync(path, `process ${process.pid} on ${hostname()}, since ${new Date().toISOString()}\n`)
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ENOSPC')) throw error
  }
}

/** The owner may not have written it yet. */
function readNote(path: string): string {
  try {
    return readFileSync(path, 'utf8').trim()
  } catch {
    return 'another process'
  }
}

function isBusy(error: unknown): boolean {
  return error instanceof Error && 'errcode' in error && error.errcode === busy
}
