import { once } from 'node:events'
import type { Server } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { groupIdOf, type Manifest, ManifestError, parseManifest, startCoordinator } from '@verdict/coordinator'
import { cutText, namespace, permissionsOf, type StatusReport } from '@verdict/protocol'
import { loggableError } from '@verdict/protocol/internal'
import { identifyLmdbStore, openLmdbStore, type ReplicaId, type StoreIdentity } from '@verdict/raft'
import {
  connectNats,
  type NatsBus,
  natsAccess,
  readText,
  systemClock,
  systemProcess,
  systemRandom,
  withoutLogins,
} from '@verdict/runtime'
import { diskSpace } from '@verdict/runtime/internal'
import type { Log, Telemetry } from '@verdict/telemetry'
import { onStopSignal } from '../terminal/stop-signal.ts'
import { type Configuration, ConfigurationError } from './configuration.ts'
import { EventLog, logStatus } from './event-log.ts'
import { type ProcessState, serveHealth } from './health.ts'
import { hasName } from './replica-id.ts'

/** How long a graceful stop may take. After it the process exits, so that it can be restarted. */
const maxStopMs = 10_000

/** How long writing the last log lines may take. Their reader may hang. */
const maxFlushMs = 1_000

export interface ReplicaContext {
  readonly version: string
  readonly log: Log
  readonly telemetry: Telemetry
}

/**
 * Starts the replica, and returns once it serves. The process exits on a signal, or when the replica has failed.
 * @throws ConfigurationError, ManifestError, and errors of store and health endpoints
 */
export async function runReplica(settings: Configuration, context: ReplicaContext): Promise<void> {
  const { version, log } = context
  const manifest = parseManifest(readManifest(settings.groupFile))
  if (settings.group !== undefined && settings.group !== manifest.name) throw foreignGroup(settings, manifest.name)
  const identity = await identityOf(settings, manifest)
  const { replica } = identity
  const { maxStoreSize: maxMapBytes } = settings
  const store = await openLmdbStore({ path: settings.dataFolder, ...identity, ...(maxMapBytes && { maxMapBytes }) })
  let state: ProcessState = { phase: 'starting' }
  let release = (): Promise<void> => store.close()
  stopOnSignal(context, () => {
    state = { phase: 'stopping' }
    return release()
  })
  const health = serveHealth(() => state)
  await listen(health, settings)

  log.info({ servers: withoutLogins(settings.natsUrl) }, 'connecting to NATS')
  const bus = await connectNats({
    ...natsAccess({
      servers: settings.natsUrl,
      user: settings.natsUser,
      pass: settings.natsPassword,
      token: settings.natsToken,
      nkey: settings.natsNkey,
      creds: settings.natsCreds,
      ca: settings.natsTlsCa,
      cert: settings.natsTlsCert,
      key: settings.natsTlsKey,
    }),
    name: `verdict coordinator ${settings.replica}`,
    waitOnFirstConnect: true,
    onStatus: (status) => {
      logStatus(log, status)
      if (status.kind === 'error' && state.phase === 'starting')
        state = { phase: 'starting', why: status.error.message }
    },
    permissions: [
      permissionsOf({ kind: 'replica', group: groupIdOf(manifest), replica }, namespace(settings.namespace)),
    ],
  })
  await bus.examine?.()
  const events = new EventLog(log)
  const coordinator = await startCoordinator({
    manifest,
    replica,
    store,
    world: { clock: systemClock, random: systemRandom, process: systemProcess, bus },
    namespace: settings.namespace,
    version,
    describeProcess: () => processFacts(settings.dataFolder, bus),
    onEvent: (event) => {
      events.write(event)
      if (event.kind !== 'raft' || event.event.kind !== 'failed') return
      // A failed replica needs a new process. The supervisor of this one starts it.
      state = { phase: 'stopping' }
      void end(context, 1)
    },
  })
  state = { phase: 'serving', coordinator, bus }
  release = async () => {
    await coordinator.stop()
    await bus.close()
  }
  log.info({ group: coordinator.group, id: replica, address: health.address() }, 'serving')
}

/** Returns the identity of this replica: one that the group began with, or one that was added under this name, whose id is in its store. */
async function identityOf(settings: Configuration, manifest: Manifest): Promise<StoreIdentity> {
  const { replica: name, dataFolder } = settings
  const found = await identifyLmdbStore(dataFolder)
  const isJoined = found?.members.length === 0 && hasName(found.replica, name)
  if (isJoined) return { ...found, group: groupIdOf(manifest) }
  const replica = manifest.replicas.find((founder) => founder === name)
  if (replica === undefined) throw foreignReplica(settings, manifest.replicas)
  return { group: groupIdOf(manifest), replica, members: manifest.replicas }
}

/** The first signal stops gracefully, within `maxStopMs`. A second one exits at once. */
function stopOnSignal(context: ReplicaContext, stop: () => Promise<void>): void {
  const { log } = context
  const stopAndEnd = async (signal: NodeJS.Signals): Promise<void> => {
    log.info({ signal }, 'stopping')
    const timer = setTimeout(() => {
      log.error({ maxStopMs }, 'shutdown timed out')
      process.exit(1)
    }, maxStopMs).unref()
    let code = 0
    try {
      await stop()
      log.info('stopped')
    } catch (err) {
      log.error({ err: loggableError(err) }, 'could not stop gracefully')
      code = 1
    }
    clearTimeout(timer) // telemetry has its own time limit, and does not change the exit code
    await end(context, code)
  }
  onStopSignal(['SIGTERM', 'SIGINT'], (signal) => void stopAndEnd(signal))
}

/**
 * Exits once telemetry and log are written. If the reader of stdout is gone, `process.exit` would repeat the write of remaining log lines for ever;
 * flushing before detects that.
 */
async function end({ log, telemetry }: ReplicaContext, code: number): Promise<void> {
  await telemetry.stop()
  const written = new Promise((resolve) => {
    log.flush(resolve)
  })
  await Promise.race([written, sleep(maxFlushMs)])
  process.exit(code)
}

/** The health endpoints cannot listen on their port. */
class ListenError extends Error {
  override readonly name = 'ListenError'
  readonly code = 'cannot-listen'
}

async function listen(health: Server, { httpHost, httpPort }: Configuration): Promise<void> {
  // Without a host Node listens on every address, or on IPv4 alone if the system has no IPv6.
  health.listen(httpPort, httpHost === '::' ? undefined : httpHost)
  try {
    await once(health, 'listening')
  } catch (cause) {
    throw new ListenError(
      `The health endpoints cannot listen on port ${httpPort} of ${httpHost}: ${String(cause)}. Stop the process that uses the port, ` +
        'or choose another address with VERDICT_HTTP_PORT and VERDICT_HTTP_HOST.',
      { cause },
    )
  }
}

function readManifest(file: string): string {
  try {
    return readText(file)
  } catch (cause) {
    throw new ManifestError(
      `The group's manifest ${file} cannot be read: ${String(cause)}. Set VERDICT_GROUP_FILE to the file that \`verdict group init\` wrote. ` +
        "If this replica's disk is lost, replace the replica with `verdict group add`. Do not create a new group, " +
        'because it would not know the decisions of this group.',
      { cause },
    )
  }
}

function foreignReplica({ replica, groupFile }: Configuration, replicas: readonly ReplicaId[]): ConfigurationError {
  return new ConfigurationError(
    `${replica} is not an original replica of the group in ${groupFile}, ` +
      `and VERDICT_DATA_FOLDER has no store of a replica that was added under this name. Set VERDICT_REPLICA to one of ${replicas.join(', ')}, ` +
      'or add a replica with `verdict group add`.',
  )
}

function foreignGroup({ group, groupFile }: Configuration, name: string): ConfigurationError {
  return new ConfigurationError(
    `${groupFile} is the manifest of the group ${name}, but VERDICT_GROUP is ${group}. Set VERDICT_GROUP_FILE to the manifest of ${group}, ` +
      'or unset VERDICT_GROUP.',
  )
}

/** Describes the process of a replica and its machine for status reports. */
export function processFacts(
  dataFolder: string,
  bus: Pick<NatsBus, 'lacking'>,
): Pick<StatusReport, 'disk' | 'lacking' | 'startedBy'> {
  const [disk, lacking, startedBy] = [diskSpace(dataFolder), bus.lacking(), supervisorOf(process)]
  return {
    ...(disk !== undefined && { disk }),
    ...(lacking !== undefined && { lacking: cutText(lacking) }),
    ...(startedBy !== undefined && { startedBy }),
  }
}

/** Returns what starts a process again. A shell that systemd has started passes its variables on, but not its process id. */
export function supervisorOf({ env, pid }: Pick<NodeJS.Process, 'env' | 'pid'>): 'systemd' | 'kubernetes' | undefined {
  if (env.KUBERNETES_SERVICE_HOST !== undefined) return 'kubernetes'
  return env.SYSTEMD_EXEC_PID === String(pid) ? 'systemd' : undefined
}
