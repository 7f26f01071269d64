import {
  closeSync,
  existsSync,
  fdatasync,
  fdatasyncSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freeBytes, systemRandom } from '@verdict/runtime'
import { decodeRedo, encodeRedo, type Put, pageBytes, type Redo, redoBytes, saltBytes } from './redo-record.ts'
import { sectorBytes, toSectors } from './sector.ts'

/** Size of the log. When it is full, its commits move to the database. */
const logBytes = 256 * pageBytes

/** With less free disk space than this, no redo log is created, because the database needs the space. */
const minFreeBytes = 64 * logBytes

/** Larger commits go directly to the database, because writing them twice would cost more. */
const maxCommitBytes = 8 * pageBytes

const fileName = 'redo'

/**
 * The number of the current file format. The redo logs of version 4 stores have neither a format number nor sector
 * checksums.
 */
const sectorFormat = 1

const flush = promisify(fdatasync)

/**
 * A file beside the database that takes small commits. Each commit costs one page and one flush here, whereas LMDB
 * writes a page for each level of its trees, and flushes twice. The commits are valid as long as their salt matches the
 * one in the database.
 */
export class RedoLog {
  readonly #path: string
  readonly #descriptor: number
  /** Identifies the file, and is stored in its first page. The database does not accept a file with another id. */
  readonly #id: Buffer
  #salt: Buffer | undefined
  #end = 0
  #sequence = 0

  private constructor(path: string, id: Buffer) {
    this.#path = path
    this.#id = id
    this.#descriptor = openSync(path, 'r+')
  }

  /**
   * Creates the log. The whole file is written first, because a write that extends a file or allocates blocks is
   * flushed twice.
   */
  static async make(folder: string): Promise<RedoLog> {
    if (freeBytes(folder) < minFreeBytes) throw new Error('the disk has little room')
    const path = join(folder, fileName)
    const id = Buffer.from(systemRandom.bytes(saltBytes))
    await using file = await open(path, 'w')
    const empty = toSectors(Buffer.alloc(0), 0, logBytes / sectorBytes)
    const contents = Buffer.concat([id, Buffer.alloc(pageBytes - saltBytes), empty])
    // Linux may cache the pages of one write as a unit (a folio). Each commit and its flush would then go through all
    // of them.
    for (let at = 0; at < contents.length; at += pageBytes)
      writeFileSync(file.fd, contents.subarray(at, at + pageBytes))
    await file.sync()
    await using directory = await open(folder, 'r')
    await directory.sync()
    return new RedoLog(path, id)
  }

  /** Returns the contents of a folder's redo log; undefined when there is none. */
  static read(folder: string): Buffer | undefined {
    const path = join(folder, fileName)
    return existsSync(path) ? readFileSync(path) : undefined
  }

  /** Returns the reference that the database stores in order to find the commits with this salt. */
  referenceTo(salt: Buffer): Buffer {
    return Buffer.concat([this.#id, salt, Buffer.of(sectorFormat)])
  }

  /**
   * Returns the commits that a database refers to, or undefined if the file is a different redo log or was truncated.
   */
  static commitsIn(file: Buffer | undefined, reference: Buffer): Redo | undefined {
    const isWhole =
      file?.length === pageBytes + logBytes && file.subarray(0, saltBytes).equals(reference.subarray(0, saltBytes))
    const salt = reference.subarray(saltBytes, 2 * saltBytes)
    return isWhole ? decodeRedo(file.subarray(pageBytes), salt, reference[2 * saltBytes] === sectorFormat) : undefined
  }

  static remove(folder: string): void {
    rmSync(join(folder, fileName), { force: true })
  }

  /** Restarts the log from the beginning. The database must already contain this salt and all earlier commits. */
  begin(salt: Buffer): void {
    this.#salt = salt
    this.#end = 0
    this.#sequence = 0
  }

  /** Whether the log has a salt and no commits. */
  get isReady(): boolean {
    return this.#salt !== undefined && this.#end === 0
  }

  /** Whether the log has a salt, and room for this commit. */
  hasRoomFor(puts: readonly Put[]): boolean {
    const bytes = redoBytes(puts)
    return this.#salt !== undefined && bytes <= maxCommitBytes && this.#end + bytes <= logBytes
  }

  /**
   * Appends a commit, and resolves once it is on the device. With `isSynchronous`, it is on the device when the call
   * returns.
   */
  async append(puts: readonly Put[], isSynchronous: boolean): Promise<void> {
    if (this.#salt === undefined) throw new Error('broken invariant: a redo log has a salt before it is written to')
    const pages = encodeRedo(this.#salt, this.#sequence, puts, this.#end)
    const bytes = writeSync(this.#descriptor, pages, 0, pages.length, pageBytes + this.#end)
    if (bytes < pages.length) throw new Error(`${this.#path} took ${bytes} of ${pages.length} bytes`)
    this.#sequence += 1
    this.#end += pages.length
    if (isSynchronous) fdatasyncSync(this.#descriptor)
    else await flush(this.#descriptor)
  }

  close(): void {
    closeSync(this.#descriptor)
  }
}
