import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { mkdir, open, rename, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { CommandError } from '@verdict/admin'
import { groupIdOf, type Manifest } from '@verdict/coordinator'
import { messageOf } from '@verdict/protocol/internal'
import { identifyLmdbStore, initLmdbStore, openLmdbStore, type ReplicaId, type StoreIdentity } from '@verdict/raft'
import { inspectLmdbStore, latestMembership } from '@verdict/raft/internal'
import { describeDiskError, flushNames, Ownership, readText } from '@verdict/runtime'
import { unfitFileSystem } from '@verdict/runtime/internal'
import { z } from 'zod'
import { readRestoreEpoch } from '../replica/last-restore.ts'
import { hasName } from '../replica/replica-id.ts'
import { readManifest } from '../store/manifest.ts'
import { installStore, type StoreLocation, storeFile, storeLocation, withStagedStore } from '../store/store-location.ts'
import { type Card, countsSchema } from './core/card.ts'
import { refuseMisplacedRestore } from './unfinished-restore.ts'

/** What a server keeps beside the manifest and the store. */
const stateFile = 'server.json'

const stateSchema = z.object({ version: z.literal(1), group: z.string().optional(), counts: countsSchema })

/** The count of the own replica is in the folder of its store, so that a copy of only that folder is found too. */
const countFile = 'count'

/** Whether a server has run on this folder. An empty folder may become the volume of a server too. */
export function isServerVolume(folder: string): boolean {
  return existsSync(join(folder, stateFile))
}

/** What a volume contains. */
export type VolumeContent = Pick<Card, 'group' | 'replica' | 'voters' | 'learners' | 'restoreEpoch' | 'counts'>

/**
 * The folder of a server. It has the layout of `verdict group add`, so a group of `verdict replica` processes can
 * switch to servers.
 */
export class Volume {
  readonly location: StoreLocation
  /** The name of its file system, if that cannot keep a decision. A test may use any. */
  readonly unfitFileSystem: string | undefined
  readonly #data: string
  readonly #name: string
  readonly #ownership: Ownership
  /** Identifies the files that `read` has seen. */
  #seen: string | undefined
  #written = ''
  /** The count in the folder of the store. */
  #count = 0

  /** @throws CommandError if the folder cannot be written, OwnedElsewhereError if another server uses it */
  constructor(data: string, name: string) {
    this.#data = data
    this.#name = name
    this.location = storeLocation(data, name)
    try {
      mkdirSync(data, { recursive: true, mode: 0o700 })
      const { network, memory } = unfitFileSystem(data)
      this.unfitFileSystem = process.env['NODE_ENV'] === 'test' ? undefined : (network ?? memory)
      this.#ownership = new Ownership(join(data, 'server.lock'))
    } catch (cause) {
      const why =
        cause instanceof Error && cause.name === 'OwnedElsewhereError'
          ? cause.message
          : `${describeDiskError(cause, data)}.`
      throw new CommandError('failure', `The volume ${data} cannot be used: ${why}`, { cause })
    }
  }

  release(): void {
    this.#ownership.release()
  }

  /** Whether the store or the manifest was added or removed since `read`, for example by `verdict group restore`. */
  get hasChanged(): boolean {
    return this.#fileIds() !== this.#seen
  }

  #fileIds(): string {
    const files = [this.location.manifest, join(this.location.dataFolder, storeFile)]
    return files.map((file) => statSync(file, { throwIfNoEntry: false })?.ino).join()
  }

  /**
   * Reads the volume, while its replica is not running.
   * @throws CommandError or StoreError if its parts do not fit together, or one is damaged
   */
  async read(): Promise<VolumeContent> {
    const { manifest, dataFolder } = this.location
    const seen = this.#fileIds()
    const state = this.#readState()
    const identity = await identifyLmdbStore(dataFolder)
    const group = existsSync(manifest) ? groupIdOf(readManifest(manifest)) : (identity?.group ?? state.group)
    if (identity === undefined) await this.#refuseOtherStores(group)
    const content = { group, counts: state.counts, voters: [], learners: [] }
    const stored = identity && (await this.#readStore(identity, group))
    this.#seen = seen
    this.#count = stored?.count ?? 0
    if (stored === undefined) return content
    const { count, ...store } = stored
    return { ...content, ...store, counts: { ...state.counts, [store.replica]: count } }
  }

  get hasManifest(): boolean {
    return existsSync(this.location.manifest)
  }

  /**
   * Whether a crash has left a new store without its manifest, which is written last. A store with a log is never taken
   * for that.
   */
  async isUnfinished(): Promise<boolean> {
    const path = this.location.dataFolder
    const identity = this.hasManifest ? undefined : await identifyLmdbStore(path)
    if (identity === undefined) return false
    const store = await openLmdbStore({ path, ...identity })
    const isBlank = store.lastIndex === 0
    await store.close()
    return isBlank
  }

  #readState(): z.infer<typeof stateSchema> {
    const file = join(this.#data, stateFile)
    try {
      return existsSync(file) ? stateSchema.parse(JSON.parse(readText(file))) : { version: 1, counts: {} }
    } catch (cause) {
      throw new CommandError(
        'failure',
        `${file} is damaged, or a later release wrote it: ${messageOf(cause)}. Start that release. Otherwise give this server an empty volume, or restore the group if it is the only server: docs/operate/backup-and-restore.md#restoring-the-coordinator-group.`,
        { cause },
      )
    }
  }

  async #readStore(
    identity: StoreIdentity,
    group: string | undefined,
  ): Promise<
    Pick<Card, 'voters' | 'learners' | 'restoreEpoch'> & { readonly replica: string; readonly count: number }
  > {
    const { manifest, dataFolder } = this.location
    if (identity.group !== group || !hasName(identity.replica, this.#name))
      throw new CommandError(
        'failure',
        `${dataFolder} is the store of ${identity.replica} in ${identity.group}, but this is the server ${this.#name}, and ${manifest} names ${group}. Mount the right volume.`,
      )
    const store = await inspectLmdbStore({ path: dataFolder, ...identity }) // the replica checks it when it starts
    try {
      const file = join(dataFolder, countFile)
      // A count that cannot be read is 0, so the peers take the store for a copy.
      const count = (existsSync(file) && Number.parseInt(readFileSync(file, 'utf8'), 10)) || 0
      const { voters, learners } = latestMembership(store)
      return {
        replica: identity.replica,
        voters,
        learners,
        restoreEpoch: readRestoreEpoch(store, identity.replica),
        count,
      }
    } finally {
      await store.close()
    }
  }

  /** A volume that seems empty under this name may be that of another server, or have a store in another place. */
  async #refuseOtherStores(group: string | undefined): Promise<void> {
    const entries = ['.', ...readdirSync(this.#data)].filter(
      (entry) => entry !== this.#name && existsSync(join(this.#data, entry, storeFile)),
    )
    for (const entry of entries) {
      const other = await identifyLmdbStore(join(this.#data, entry)).catch(() => undefined)
      if (other !== undefined && hasName(other.replica, entry))
        throw new CommandError(
          'usage',
          `${this.#data} is the volume of the server ${entry}, but this server is named ${this.#name}. Keep the name, as in --peers ${entry}=HOST, or mount the right volume.`,
        )
      if (other !== undefined && group === undefined)
        throw new CommandError(
          'usage',
          `${join(this.#data, entry)} has the store of ${other.replica} in ${other.group}, so this volume is not empty. A server expects its store in ${this.location.dataFolder}, and the manifest in ${this.location.manifest}. Move them there, or correct --data.`,
        )
    }
  }

  /** Makes the group and the counts of a card durable. */
  async write({ group, replica, counts }: Card): Promise<void> {
    const text = JSON.stringify({ version: 1, group, counts })
    if (text === this.#written) return
    // While the replica is stopped, nothing is written to its folder, because an operator may be moving it.
    const count = counts[replica ?? ''] ?? 0
    if (count !== this.#count) await replaceFile(join(this.location.dataFolder, countFile), String(count))
    this.#count = count
    await replaceFile(join(this.#data, stateFile), text)
    this.#written = text
  }

  /**
   * Creates the store of a new group, whose only replica is this server's.
   * @throws CommandError if a subfolder has a restored group
   */
  async found(manifest: Manifest): Promise<void> {
    refuseMisplacedRestore(this.#data, this.#name)
    await withStagedStore(this.location, async (path) => {
      await initLmdbStore({
        path,
        group: groupIdOf(manifest),
        replica: this.#name as ReplicaId,
        members: manifest.replicas,
      })
      await installStore(path, this.location, manifest)
    })
    await this.flush()
  }

  /** Makes a new store survive a power failure. */
  async flush(): Promise<void> {
    await flushNames(this.location.dataFolder)
  }

  /** Moves the store to where it never runs again, and returns that folder. Stores are never deleted. */
  async setAside(wallMs: number): Promise<string> {
    const target = join(this.#data, 'set-aside', `${this.#name}-${new Date(wallMs).toISOString().replaceAll(':', '')}`)
    await mkdir(dirname(target), { recursive: true })
    await rename(this.location.dataFolder, target)
    await flushNames(dirname(target))
    return target
  }
}

async function replaceFile(path: string, text: string): Promise<void> {
  await writeFile(`${path}.draft`, text, { flush: true })
  await rename(`${path}.draft`, path)
  await using folder = await open(dirname(path), 'r')
  await folder.sync()
}
