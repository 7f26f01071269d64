import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import {
  type Command,
  encodeCommand,
  epochOf,
  firstFormat,
  formatOf,
  newestFormat,
  recordOf,
} from '@verdict/coordinator/internal'
import type { DecisionRecord } from '@verdict/protocol'
import type { StateSpace } from '@verdict/raft'

const folder = join(import.meta.dirname, 'recorded')

/** What a log held, and what stood in the space once all of it was applied. */
export interface RecordedLog {
  readonly manifest: string
  readonly epoch: number
  readonly format: number
  readonly records: readonly DecisionRecord[]
  /** In hexadecimal digits. */
  readonly commands: readonly string[]
  /** Every value of the space by its key, in hexadecimal digits. 0.1.0 and earlier were recorded without it. */
  readonly space?: Readonly<Record<string, string>>
}

/** What is recorded of a replica that has applied these commands. */
export function recordedLog(
  manifest: string,
  space: Pick<StateSpace, 'get' | 'list'>,
  log: readonly Command[],
): RecordedLog {
  const ids = new Set(log.flatMap((command) => ('decision' in command ? [command.decision.id] : [])))
  return {
    manifest,
    epoch: epochOf(space),
    format: formatOf(space),
    records: [...ids].flatMap((id) => recordOf(space, id) ?? []),
    commands: log.map((command) =>
      hexOf(encodeCommand(command, command.kind === 'upgrade' ? firstFormat : newestFormat)),
    ),
    space: valuesOf(space),
  }
}

export function valuesOf(space: Pick<StateSpace, 'list'>): Readonly<Record<string, string>> {
  return Object.fromEntries(space.list('', maxValues).map(([key, value]) => [key, hexOf(value)]))
}

/** Far more than any recorded space has. */
const maxValues = 10_000

export function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

/** Rows of a resource as `look` returned them, by the number of their note. */
export interface RecordedRows {
  readonly rows: Readonly<Record<string, { readonly state: string; readonly mode?: string }>>
  /** The epoch up to which rows of each group may be deleted. 0.1.0 and earlier were recorded without it. */
  readonly floors?: Readonly<Record<string, number>>
  /** The identity by which groups distinguish the store from others, if the store can be moved. */
  readonly lineage?: string | undefined
  /** Names of what was prepared, where the resource gives it a name. */
  readonly gids: readonly string[]
  /** Whether the store has deferred calls and a schedule. 0.2.0 and earlier had neither. */
  readonly hasCalls?: boolean
}

/** Messages in hexadecimal digits, by their type or kind. */
export interface RecordedMessages {
  readonly packets: Readonly<Record<string, readonly string[]>>
  readonly raft: Readonly<Record<string, string>>
}

/**
 * Files of a store, by the ending that they are recorded with. The second is there while the store of a replica is
 * open.
 */
const storeFiles = [
  ['.mdb.gz', 'data.mdb'],
  ['.redo.gz', 'redo'],
] as const

/** The files of one recorded version. */
export class Recording {
  readonly version: string
  readonly #path: string

  constructor(version: string) {
    this.version = version
    this.#path = join(folder, version)
  }

  static all(): Recording[] {
    return readdirSync(folder).map((version) => new Recording(version))
  }

  get path(): string {
    return this.#path
  }

  /** Whether this release is the given one or a later one. */
  isAtLeast(version: string): boolean {
    return /^\d/.test(this.version) && this.version.localeCompare(version, 'en', { numeric: true }) >= 0
  }

  has(name: string): boolean {
    return existsSync(join(this.#path, name))
  }

  readText(name: string): string {
    return readFileSync(join(this.#path, name), 'utf8')
  }

  readJson<T>(name: string): T {
    return JSON.parse(this.readText(name)) as T
  }

  writeText(name: string, text: string): void {
    writeFileSync(join(this.#path, name), text)
  }

  writeJson<T>(name: string, value: T): void {
    this.writeText(name, `${JSON.stringify(value, undefined, 1)}\n`)
  }

  /** Puts a recorded store where it can be opened; `to` is an LMDB folder that exists. */
  restoreStore(name: string, to: string): void {
    for (const [ending, file] of storeFiles) {
      const recorded = join(this.#path, name + ending)
      if (existsSync(recorded)) writeFileSync(join(to, file), gunzipSync(readFileSync(recorded)))
    }
  }

  writeStore(name: string, from: string): void {
    for (const [ending, file] of storeFiles) {
      const stored = join(from, file)
      if (existsSync(stored))
        writeFileSync(join(this.#path, name + ending), gzipSync(readFileSync(stored), { level: 9 }))
    }
  }

  /** Records a folder as it is, except that its LMDB files are compressed. */
  writeFolder(name: string, from: string): void {
    copyFiles(from, join(this.#path, name), (file, content) =>
      file.endsWith('.mdb') ? [`${file}.gz`, gzipSync(content, { level: 9 })] : [file, content],
    )
  }

  /** Recreates a folder that `writeFolder` has recorded. */
  restoreFolder(name: string, to: string): void {
    copyFiles(join(this.#path, name), to, (file, content) =>
      file.endsWith('.gz') ? [file.slice(0, -'.gz'.length), gunzipSync(content)] : [file, content],
    )
  }
}

function copyFiles(from: string, to: string, convert: (file: string, content: Buffer) => [string, Buffer]): void {
  for (const entry of readdirSync(from, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    const source = join(entry.parentPath, entry.name)
    const [target, content] = convert(join(to, relative(from, source)), readFileSync(source))
    mkdirSync(dirname(target), { recursive: true })
    writeFileSync(target, content)
  }
}
