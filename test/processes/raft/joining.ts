import { setTimeout as pause } from 'node:timers/promises'
import type { ReplicaId } from '@verdict/raft'
import { Group } from './group.ts'
import { Load } from './load.ts'
import { ThinLink } from './thin-link.ts'

/** As long as a key may be. */
const commandLength = 400
/** Proposals at a time while the state is made. */
const lanes = 64
const newcomer = 'n4' as ReplicaId
const looksMs = 200

export interface JoiningOptions {
  /** Commands that the group has when the replica joins. */
  readonly commands: number
  /** Commands a second while it does. */
  readonly load: number
  readonly linkBytesPerSecond: number
  readonly withinMs: number
  /** Called periodically with a progress report. */
  readonly onProgress?: (text: string) => void
}

export interface Joined {
  readonly ms: number
  /** State images that it installed, and elections that it began. */
  readonly stateImages: number
  readonly elections: number
  /** Largest state image on a disk, and by how much a store grew meanwhile. */
  readonly stateImageBytes: number
  readonly grownBytes: number
}

/** Lets a replica join a group over a thin link while others write. */
export async function joinOverThinLink(options: JoiningOptions): Promise<Joined> {
  const settings = { retainedEntries: 1_000, entriesInMemory: 500 }
  await using group = await Group.start({ machine: 'ledger', settings })
  const load = new Load(group.bus, 'load', commandLength)
  load.start(lanes)
  await load.progress(options.commands)
  await load.stop()
  await using link = await ThinLink.to(group.nats.url, options.linkBytesPerSecond)
  return await join(group, load, link.url, options)
}

async function join(group: Group, load: Load, url: string, options: JoiningOptions): Promise<Joined> {
  const members = [...group.replicas.keys()]
  const before = new Map(members.map((id) => [id, group.bytesOf(id).store]))
  const beganMs = performance.now()
  const state = { isOver: false, stateImageBytes: 0, grownBytes: 0 }
  const writing = write(load, options.load, state)
  const watching = watch(group, before, state, (text) =>
    options.onProgress?.(
      `${Math.round((performance.now() - beganMs) / 1_000)} s  ${text}; ${load.acknowledged.size} commands`,
    ),
  )
  try {
    await group.join(newcomer, url)
    // The request is not awaited, because it takes long: the membership shows when it is done.
    for (let voters: readonly ReplicaId[] = []; !voters.includes(newcomer);) {
      if (performance.now() - beganMs > options.withinMs)
        throw new Error(`It has not joined within ${options.withinMs} ms.`)
      await Promise.race([group.change('add', newcomer).catch(() => undefined), pause(5_000)])
      const statuses = await Promise.all(members.map((id) => group.status(id)))
      voters = statuses.find((status) => status?.role === 'leader')?.membership.voters ?? []
    }
  } finally {
    state.isOver = true
    await Promise.all([writing, watching])
  }
  const ms = performance.now() - beganMs
  const { stateImagesInstalled, electionsStarted } = await group.until('it answers', () => group.status(newcomer))
  const { stateImageBytes, grownBytes } = state
  return { ms, stateImages: stateImagesInstalled, elections: electionsStarted, stateImageBytes, grownBytes }
}

async function write(load: Load, perSecond: number, state: { readonly isOver: boolean }): Promise<void> {
  while (!state.isOver) {
    await load.propose()
    await pause(1_000 / perSecond)
  }
}

async function watch(
  group: Group,
  before: ReadonlyMap<ReplicaId, number>,
  state: { readonly isOver: boolean; stateImageBytes: number; grownBytes: number },
  report: (text: string) => void,
): Promise<void> {
  for (let look = 0; !state.isOver; look++) {
    const sizes = [...before].map(([id, bytes]) => ({ id, ...group.bytesOf(id), bytes }))
    for (const { store, stateImages, bytes } of sizes) {
      state.stateImageBytes = Math.max(state.stateImageBytes, stateImages)
      state.grownBytes = Math.max(state.grownBytes, store - bytes)
    }
    if (look % 50 === 0) {
      const newcomers = group.replicas.has(newcomer) ? group.bytesOf(newcomer).store : 0
      const mib = (bytes: number): string => (bytes / 2 ** 20).toFixed(1)
      report(
        `MiB of stores: ${sizes.map(({ id, store }) => `${id} ${mib(store)}`).join(', ')}, ${newcomer} ${mib(newcomers)}`,
      )
    }
    await pause(looksMs)
  }
}
