import { type Coordinator, groupIdOf, type Manifest, startCoordinator } from '@verdict/coordinator'
import { openLmdbStore } from '@verdict/raft'
import { systemClock, systemProcess, systemRandom, type World } from '@verdict/runtime'
import { EventLog, isMarkedOutdated, markOutdated, OutdatedStoreError } from '@verdict/server'
import type { Log } from '@verdict/telemetry'
import type { DecidedTransaction } from '../console/transactions-page.ts'
import { version } from '../version.ts'
import type { DevFolder } from './dev-folder.ts'

/** Short election time-outs for a group of one replica, which has no others to wait for. */
const singleReplicaTimeouts = { electionTimeoutMinMs: 100, electionTimeoutMaxMs: 101 }

/** How many decided transactions are remembered. */
const maxLatest = 50

/** All replicas of a group, running in this process. */
export interface RunningGroup extends AsyncDisposable {
  readonly manifest: Manifest
  /** Resolves when a replica leads. */
  readonly leading: Promise<'leading'>
  /** Rejects when a replica has failed. */
  readonly failed: Promise<never>
  /** The transactions that were decided last, the newest first. */
  readonly latest: readonly DecidedTransaction[]
}

interface GroupOptions {
  readonly manifest: Manifest
  readonly home: DevFolder
  readonly log: Log
  readonly namespace: string
  readonly bus: World['bus']
}

/** Starts every replica of the group in the folder. */
export async function startGroup({ manifest, home, log, namespace, bus }: GroupOptions): Promise<RunningGroup> {
  const { promise: leading, resolve: lead } = Promise.withResolvers<'leading'>()
  const { promise: failed, reject: fail } = Promise.withResolvers<never>()
  failed.catch(() => {}) // avoids an unhandled rejection
  const coordinators: Coordinator[] = []
  const latest: DecidedTransaction[] = []
  const group = groupIdOf(manifest)
  let isStopping = false // replicas miss each other while they stop, which is not logged
  const stop = async (): Promise<void> => {
    isStopping = true
    await Promise.all(coordinators.map((coordinator) => coordinator.stop()))
  }
  try {
    for (const replica of manifest.replicas) {
      const path = home.storeOf(replica)
      if (isMarkedOutdated(path)) throw new OutdatedStoreError(path)
      const store = await openLmdbStore({ path, group, replica, members: manifest.replicas })
      const events = new EventLog(log.child({ replica }))
      const coordinator = await startCoordinator({
        manifest,
        replica,
        store,
        world: { clock: systemClock, random: systemRandom, process: systemProcess, bus },
        namespace,
        version,
        // Developers often create their databases anew, and want a picture of each transaction.
        settings: { rememberStores: false, notesEvery: 1 },
        ...(manifest.replicas.length === 1 && { raft: singleReplicaTimeouts }),
        onEvent: (event) => {
          if (!isStopping) events.write(event)
          if (event.kind === 'leading') lead('leading')
          if (event.kind === 'decided')
            latest.unshift({ id: event.id, outcome: event.outcome, atMs: systemClock.wallMs() })
          latest.splice(maxLatest)
          if (event.kind === 'raft' && event.event.kind === 'failed') fail(event.event.error)
          if (event.kind === 'outdatedStore')
            markOutdated(path, event).then(() => fail(new OutdatedStoreError(path)), fail)
        },
      })
      coordinators.push(coordinator)
    }
  } catch (error) {
    await stop()
    throw error
  }
  return { manifest, leading, failed, latest, [Symbol.asyncDispose]: stop }
}
