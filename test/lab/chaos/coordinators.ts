/** The two set-ups of the coordinator group: `verdict server` on each host, or plain replicas on a NATS cluster. */
import { join } from 'node:path'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { type Member, natsStarted, type StartOptions } from '../../../infra/servers/member.ts'
import { natsProgram } from '../../../infra/servers/nats.ts'
import { freePorts } from '../../../infra/servers/port.ts'
import type { Disk } from './disk.ts'
import { type Host, type HostName, hostNames, type Network } from './hosts.ts'
import { Supervised, signal, type Target } from './supervised.ts'

const memberNames = ['n1', 'n2', 'n3']

/** One replica and one NATS server for each host. Nothing runs until the programs are started. */
export interface Coordinators {
  readonly cluster: Cluster
  /** In the order of the cluster's members. */
  readonly replicas: readonly Supervised[]
  readonly nats: readonly Target[]
  /** The NATS servers that no `verdict server` starts. */
  readonly natsPrograms: readonly Supervised[]
  /** Returns the option `servers` for a service on a host. */
  addressFor(service: string, at: HostName): string
}

export interface CoordinatorOptions {
  readonly network: Network
  /** The folder for logs, and for the stores that have no small disk. */
  readonly folder: string
  readonly disks: ReadonlyMap<string, Disk>
  /** The names of all services that will connect. */
  readonly services: readonly string[]
}

/** Where a plain NATS server runs. It has two ports in a row: for services, and for the other NATS servers. */
interface NatsPlace {
  readonly host: Host
  readonly port: number
}

/** Prepares three processes of `verdict server` with empty volumes, and a token for each service. */
export async function prepareServers(options: CoordinatorOptions): Promise<Coordinators> {
  const cluster = await createCluster(options)
  const tokens = new Map<string, string>()
  // One after the other, because on a busy machine all commands together exceed the time limit of each.
  for (const service of options.services) tokens.set(service, await cluster.addressFor(service))
  // Its replica may have to wait for the peers, but from this line on the server has no reason to exit.
  const replicas = supervise(cluster, options.network, () => ({ ready: natsStarted }))
  return {
    cluster,
    replicas,
    nats: replicas.map((server) => natsOf(server, cluster.member(server.name))),
    natsPrograms: [],
    addressFor(service) {
      const token = tokens.get(service)
      if (token === undefined) throw new Error(`There is no token for ${service}.`)
      return token
    },
  }
}

/**
 * The `nats-server` that a server has started. When it is killed, the server must exit, so that its supervisor restarts
 * both.
 */
function natsOf(server: Supervised, member: Member): Target {
  const send = (name: NodeJS.Signals): void => {
    if (server.serves) signal(Number(member.natsPid), name)
  }
  return {
    name: `nats-${server.host.name}`,
    dependent: server.name,
    start: () => server.start(),
    kill: () => (server.serves ? server.expectExit('its NATS was killed', () => send('SIGKILL')) : server.kill()),
    pause: () => send('SIGSTOP'),
    resume: () => send('SIGCONT'),
  }
}

/** Prepares three replicas with new stores, and a NATS cluster without TLS or logins. */
export async function preparePlainReplicas(options: CoordinatorOptions): Promise<Coordinators> {
  const { network, folder } = options
  const places = await Promise.all(hostNames.map(async (at) => ({ host: network.hosts[at], port: await freePorts() })))
  const nearestFirst = (at: string): string =>
    places
      .toSorted((one, other) => Number(other.host.name === at) - Number(one.host.name === at))
      .map(({ host, port }) => `nats://${host.address}:${port}`)
      .join()
  const cluster = await createCluster(options, nearestFirst('a'))
  const replicas = supervise(cluster, network, ({ name }) => ({
    environment: { VERDICT_NATS_URL: nearestFirst(name) },
  }))
  const nats = places.map((place) => plainNats(place, places, folder))
  return { cluster, replicas, nats, natsPrograms: nats, addressFor: (_, at) => nearestFirst(at) }
}

function plainNats(place: NatsPlace, all: readonly NatsPlace[], logFolder: string): Supervised {
  const routeOf = ({ host, port }: NatsPlace): string => `nats://${host.address}:${port + 1}`
  const routes = all.filter((other) => other !== place).map(routeOf)
  const { host, port } = place
  const own = ['-a', host.address, '-p', String(port), '--name', host.name, '--cluster_name', 'chaos']
  const command = [natsProgram(), ...own, '--cluster', routeOf(place), '--routes', routes.join()]
  return Supervised.of({
    name: `nats-${host.name}`,
    host,
    command,
    environment: {},
    ready: /Server is ready/,
    logFolder,
  })
}

function createCluster({ network, folder, disks }: CoordinatorOptions, natsUrl?: string): Promise<Cluster> {
  const group = join(folder, 'group')
  return Cluster.create(memberNames, {
    natsUrl,
    folder: group,
    logFolder: folder,
    placementOf: (name) => ({ host: hostOf(name, network), data: join(disks.get(name)?.folder ?? group, name) }),
  })
}

function supervise({ members }: Cluster, network: Network, optionsAt: (host: Host) => StartOptions): Supervised[] {
  return members.map((member) => {
    const host = hostOf(member.name, network)
    return new Supervised(member.name, host, () => member.start(optionsAt(host)))
  })
}

function hostOf(member: string, { hosts }: Network): Host {
  return hosts[hostNames[memberNames.indexOf(member)] ?? 'a']
}
