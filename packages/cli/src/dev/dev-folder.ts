import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { CommandError } from '@verdict/admin'
import { groupIdOf, type Manifest, makeManifest, parseManifest } from '@verdict/coordinator'
import { OwnedElsewhereError, Ownership, type Random } from '@verdict/runtime'
import { initGroup } from '../commands/group-init.ts'
import { count } from '../findings/finding.ts'

/** The group that `verdict dev` is asked to run. */
export interface WantedGroup {
  readonly name: string
  /** The number of replicas. If it is omitted, an existing group keeps its size. */
  readonly replicas?: number
}

/** The data folder of one `verdict dev`: its group, and a lock against a second process. */
export class DevFolder implements Disposable {
  readonly folder: string
  /** Folder of the group. Names that begin with `group.` are left over from an interrupted process. */
  readonly #group: string
  readonly #note: string
  readonly #ownership: Ownership

  /**
   * Locks the folder, and makes it if it does not exist.
   * @throws CommandError that names the process with the lock
   */
  constructor(folder: string) {
    this.folder = resolve(folder)
    this.#group = join(this.folder, 'group')
    this.#note = join(this.folder, 'running.json')
    mkdirSync(this.folder, { recursive: true })
    this.#ownership = this.#own()
    writeFileSync(join(this.folder, '.gitignore'), '*\n')
    rmSync(this.#note, { force: true })
    for (const name of readdirSync(this.folder)) {
      if (name.startsWith('group.')) rmSync(join(this.folder, name), { recursive: true, force: true })
    }
  }

  get manifestFile(): string {
    return join(this.#group, 'manifest.json')
  }

  storeOf(replica: string): string {
    return join(this.#group, replica)
  }

  /** Describes the group in the folder, even if it cannot be read any more. */
  describe(): string | undefined {
    if (!existsSync(this.#group)) return undefined
    try {
      const manifest = this.#find()
      if (manifest !== undefined) return groupIdOf(manifest)
    } catch {
      // An unreadable group is described by its folder.
    }
    return `in ${this.#group}`
  }

  #find(): Manifest | undefined {
    return existsSync(this.manifestFile) ? parseManifest(readFileSync(this.manifestFile, 'utf8')) : undefined
  }

  /**
   * Opens the group in the folder, or makes one.
   * @throws CommandError if the folder has another group than the wanted one
   */
  async group({ name, replicas }: WantedGroup, random: Random): Promise<Manifest> {
    const found = this.#find()
    if (found === undefined) {
      const ids = Array.from({ length: replicas ?? 1 }, (_, index) => `n${index + 1}`)
      const manifest = makeManifest(name, ids, random)
      await initGroup(manifest, this.#group)
      return manifest
    }
    const differences = [
      ...(found.name === name ? [] : [`is named ${found.name}, not ${name}`]),
      ...(replicas === undefined || found.replicas.length === replicas
        ? []
        : [`has ${count(found.replicas.length, 'replica')}, not ${replicas}`]),
    ]
    if (differences.length === 0) return found
    throw new CommandError(
      'usage',
      `The group in ${this.folder} ${differences.join(' and ')}. Use options that match the existing group.`,
    )
  }

  /** Deletes the group, if there is one. */
  deleteGroup(): void {
    if (!existsSync(this.#group)) return
    const leftover = `${this.#group}.deleted`
    renameSync(this.#group, leftover) // as a whole: half a group could not be opened
    rmSync(leftover, { recursive: true, force: true })
  }

  /** Writes a file that describes this `verdict dev` to other processes. */
  writeNote(running: object): void {
    writeFileSync(this.#note, `${JSON.stringify(running)}\n`)
  }

  [Symbol.dispose](): void {
    rmSync(this.#note, { force: true })
    this.#ownership.release()
  }

  #own(): Ownership {
    try {
      return new Ownership(join(this.folder, 'lock'))
    } catch (cause) {
      if (!(cause instanceof OwnedElsewhereError)) throw cause
      const url = this.#urlOfOther()
      throw new CommandError(
        'failure',
        `\`verdict dev\` is already running in ${this.folder}: ${cause.holder}${url === undefined ? '' : `, at ${url}`}. Use that process, ` +
          'stop it first, or choose another folder with --folder.',
        { cause },
      )
    }
  }

  /** The file may be written a moment after the lock. */
  #urlOfOther(): string | undefined {
    try {
      const { url } = JSON.parse(readFileSync(this.#note, 'utf8')) as { readonly url?: string }
      return url
    } catch {
      return undefined
    }
  }
}
