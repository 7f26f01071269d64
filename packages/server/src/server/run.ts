import { setTimeout as sleep } from 'node:timers/promises'
import { GroupClient } from '@verdict/admin'
import { groupName, namespace } from '@verdict/protocol'
import type { ServerReport } from '@verdict/protocol/internal'
import { connectNats, type NatsAccess, type NatsStatus, systemClock, systemRandom } from '@verdict/runtime'
import { authorityName, LeaderBeacon } from '@verdict/runtime/internal'
import type { Configuration } from '../replica/configuration.ts'
import { logStatus } from '../replica/event-log.ts'
import { type ProcessState, serveHealth } from '../replica/health.ts'
import { listen, stopOnSignal } from '../replica/run.ts'
import { accessOf, type ReplicaContext, RunningReplica } from '../replica/running-replica.ts'
import { authorityCertificate } from './access/certificates.ts'
import { serverOwner, serverPermissions } from './access/roles.ts'
import { mayFound, newestOf, type Secrets } from './access/secret.ts'
import { type Holder, makeToken } from './access/tokens.ts'
import { type BackupSchedule, ScheduledBackups, signalDelayMs } from './backups.ts'
import { type NatsServer, type NatsServerOptions, startNatsServer } from './nats-server.ts'
import { Server } from './server.ts'
import { refuseMisplacedRestore, refuseUnfinishedRestore } from './unfinished-restore.ts'
import { isServerVolume, Volume } from './volume.ts'

/** How long a request to the group may take. The server repeats it. */
const requestMs = 1_500

/** The replica needs up to 10 s to hand over the leadership and close its store, and NATS 5 s to let its clients go. */
const maxStopMs = 18_000

/** The checked options of `verdict server`. */
export interface ServerSettings extends Omit<NatsServerOptions, 'namespace'> {
  readonly data: string
  /** The settings of its replica. Those for NATS count only with `usesOwnNats`. */
  readonly replica: Configuration
  /** Whether the operator runs NATS. */
  readonly usesOwnNats: boolean
  readonly backups: BackupSchedule | undefined
  /** How long the founder listens for services of an earlier group. */
  readonly listenMs: number
  /** The retention of a group that this server founds, if the operator has set one. */
  readonly retentionMinutes: number | undefined
}

/**
 * Runs a server. The process exits on a signal.
 * @throws if NATS, the volume or the replica has failed
 */
export async function runServer(settings: ServerSettings, context: ReplicaContext): Promise<void> {
  const { secrets, self, peers, data, replica: replicaSettings, backups, listenMs, retentionMinutes } = settings
  const { log } = context
  const within = namespace(replicaSettings.namespace)
  refuseUnfinishedRestore(data, self.name)
  // A restore on which a server has run was moved aside, so this server may still join a group.
  refuseMisplacedRestore(data, self.name, isServerVolume)
  const volume = new Volume(data, self.name)
  const stopping = new AbortController()
  let nats: NatsServer | undefined
  let server: Server | undefined
  let why = 'Connecting to NATS.'
  const state = (): ProcessState => server?.state ?? { phase: 'starting', why }
  const stop = async (): Promise<void> => {
    stopping.abort()
    await server?.stop()
    await nats?.stop()
    volume.release()
  }
  stopOnSignal(context, stop, maxStopMs)
  await listen(serveHealth(state), replicaSettings)

  if (!settings.usesOwnNats) nats = await startNatsServer({ ...settings, namespace: within }, log)
  const accessAs = (holder: Holder): NatsAccess =>
    nats === undefined ? accessOf(replicaSettings) : { servers: makeToken(secrets, [nats.address], holder, Date.now()) }
  const lost = nats?.lost.catch(async (error: unknown) => {
    await sleep(signalDelayMs)
    if (!stopping.signal.aborted) throw error
  })
  const logUnlessStopping = (status: NatsStatus): void => {
    if (!stopping.signal.aborted) logStatus(log, status)
  }
  const onStatus = (status: NatsStatus): void => {
    if (nats === undefined) logUnlessStopping(status)
    else setTimeout(logUnlessStopping, signalDelayMs, status).unref()
  }

  const scheduled =
    backups && new ScheduledBackups(backups, { ...volume.location, name: self.name, state }, log, stopping.signal)
  const describeServer = (): ServerReport | undefined =>
    server && {
      ...server.condition,
      ...(nats && describeAccess(secrets, nats)),
      ...(scheduled && { backups: scheduled.report }),
    }

  const serve = async (): Promise<void> => {
    const bus = await connectNats({
      ...accessAs({ name: serverOwner, role: 'server' }),
      name: `verdict server ${self.name}`,
      waitOnFirstConnect: true,
      permissions: [serverPermissions(within)],
      onStatus: (status) => {
        onStatus(status)
        if (status.kind === 'error') why = status.error.message
      },
    })
    await bus.examine?.()
    nats?.revocations.exchange(bus)
    const beacon = nats && peers.length > 1 ? new LeaderBeacon(bus, systemClock, nats.name) : undefined
    server = new Server({
      name: self.name,
      peers: peers.map(({ name }) => name),
      groupName: groupName(replicaSettings.group ?? 'main'),
      client: new GroupClient({ bus, clock: systemClock, random: systemRandom }, within, serverOwner, requestMs),
      mayFound: () => mayFound(secrets, Date.now()),
      startReplica: (name, group, onFailed) =>
        new RunningReplica(
          replicaSettings,
          { ...context, isServer: true, describeServer, onStatus, onLeading: (term) => beacon?.setTerm(term) },
          accessAs({ name, role: 'replica', group }),
          onFailed,
        ),
      data,
      volume,
      log,
      listenMs,
      retentionMinutes,
    })
    scheduled?.start()
    await server.run()
  }
  await Promise.all([serve(), lost])
}

function describeAccess(
  secrets: Secrets,
  { revocations }: NatsServer,
): Pick<ServerReport, 'revoked' | 'nextAuthority'> {
  const revoked = { count: revocations.own.size, digest: revocations.digest }
  return {
    revoked,
    ...(secrets.length > 1 && { nextAuthority: authorityName(authorityCertificate(newestOf(secrets))) }),
  }
}
