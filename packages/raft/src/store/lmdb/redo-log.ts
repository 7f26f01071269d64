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

/** With less free disk space there is no redo log, because the database needs it. */
const enoughBytes = 64 * logBytes

/** Larger commits go directly to the database, because writing them twice would cost more. */
const maxCommitBytes = 8 * pageBytes

const fileName = 'redo'

/** Number of the present file format. Logs of stores of version 4 have no number, and no sectors. */
const sectorFormat = 1

const flush = promisify(fdatasync)

/**
 * Small commits beside the database. Each costs a page and one flush, while LMDB writes a page of each level of its trees, and flushes
 * twice. The commits are valid as long as the database has the same salt as they.
 */
export class RedoLog {
  readonly #path: string
  readonly #descriptor: number
  /** Identifies the file, and is its first page: the database ignores another file. */
  readonly #id: Buffer
  #salt: Buffer | undefined
  #end = 0
  #sequence = 0

  private constructor(path: string, id: Buffer) {
    this.#path = path
    this.#id = id
    this.#descriptor = openSync(path, 'r+')
  }

  /** Creates the log. The whole file is written first, because a write that extends a file or allocates blocks is flushed twice. */
  static async make(folder: string): Promise<RedoLog> {
    if (freeBytes(folder) < enoughBytes) throw new Error('the disk has little room')
    const path = join(folder, fileName)
    const id = Buffer.from(systemRandom.bytes(saltBytes))
    await using file = await open(path, 'w')
    const empty = toSectors(Buffer.alloc(0), 0, logBytes / sectorBytes)
    const contents = Buffer.concat([id, Buffer.alloc(pageBytes - saltBytes), empty])
    // Linux may cache the pages of one write as a unit (a folio). Each commit and its flush would then go through all of them.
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

  /** Returns what the database stores to find the commits with this salt. */
  referenceTo(salt: Buffer): Buffer {
    return Buffer.concat([this.#id, salt, Buffer.of(sectorFormat)])
  }

  /** Returns the commits that a database refers to; undefined when the file is another log's, or was truncated. */
  static commitsIn(file: Buffer | undefined, reference: Buffer): Redo | undefined {
    const isWhole =
      file?.length === pageBytes + logBytes && file.subarray(0, saltBytes).equals(reference.subarray(0, saltBytes))
    const salt = reference.subarray(saltBytes, 2 * saltBytes)
    return isWhole ? decodeRedo(file.subarray(pageBytes), salt, reference[2 * saltBytes] === sectorFormat) : undefined
  }

  static remove(folder: string): void {
    rmSync(join(folder, fileName), { force: true })
  }

  /** Starts the log anew, once the database has this salt and all earlier commits. */
  begin(salt: Buffer): void {
    this.#salt = salt
    this.#end = 0
    this.#sequence = 0
  }

  /** Whether it has a salt and no commits. */
  get isReady(): boolean {
    return this.#salt !== undefined && this.#end === 0
  }

  /** Whether it has a salt, and space for one more commit. */
  hasRoomFor(puts: readonly Put[]): boolean {
    const bytes = redoBytes(puts)
    return this.#salt !== undefined && bytes <= maxCommitBytes && this.#end + bytes <= logBytes
  }

  /** Resolves when the commits are on the device. If `isSynchronous`, they are when the call returns. */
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
