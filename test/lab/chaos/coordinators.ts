/** The two set-ups of the coordinator group: `verdict server` on each host, or plain replicas on a NATS cluster. */
import { cpSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { natsProgram } from '../../../infra/servers/nats.ts'
import { freePorts } from '../../../infra/servers/port.ts'
import { startOptions } from '../../../infra/servers/process.ts'
import { verdict, verdictArguments } from '../../../infra/servers/verdict.ts'
import type { Disk } from './disk.ts'
import { type Host, type HostName, hostNames, type Network } from './hosts.ts'
import { Supervised, signal, type Target } from './supervised.ts'

const replicaProgram = join(import.meta.dirname, '..', '..', '..', 'services', 'coordinator', 'src', 'main.ts')

export interface Replica {
  readonly program: Supervised
  /** The base URL of its health endpoints. */
  readonly healthUrl: string
}

/** One replica and one NATS server for each host. Nothing runs until the programs are started. */
export interface Coordinators {
  readonly replicas: readonly Replica[]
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

/** Where a replica runs. It has three ports in a row: for services, for the other NATS servers, and for the health endpoints. */
interface Member {
  readonly name: string
  readonly host: Host
  readonly port: number
}

/** Prepares three processes of `verdict server` with empty volumes, and a token for each service. */
export async function prepareServers({ network, folder, disks, services }: CoordinatorOptions): Promise<Coordinators> {
  const members = await membersIn(network)
  const peers = ['--peers', members.map(({ name, host, port }) => `${name}=${host.address}:${port}`).join()]
  const environment = {
    VERDICT_SECRET: await verdict({}, 'secret'),
    PATH: [dirname(natsProgram()), process.env['PATH']].join(delimiter),
  }
  const natsPids = new Map<string, number>()
  const tokens = new Map<string, string>()
  // One after the other, because on a busy machine all commands together exceed the time limit of each.
  for (const service of services) tokens.set(service, await verdict(environment, 'token', service, ...peers))
  const replicas = members.map((member): Replica => {
    const { name, host, port } = member
    const own = ['--name', name, '--data', join(disks.get(name)?.folder ?? folder, name), '--founding-wait', '2']
    const health = ['--http-host', host.ourAddress, '--http-port', String(port + 2)]
    const command = [process.execPath, ...verdictArguments, 'server', ...peers, ...own, ...health]
    // Its replica may have to wait for the peers, but from this line on the server has no reason to exit.
    const ready = /"natsPid":(\d+)/
    const program = Supervised.of({
      name,
      host,
      command,
      environment,
      ready,
      logFolder: folder,
      onLine: (line) => {
        if (ready.test(line)) natsPids.set(name, Number(ready.exec(line)?.[1]))
      },
    })
    return { program, healthUrl: healthUrlOf(member) }
  })
  return {
    replicas,
    nats: replicas.map(({ program }) => natsOf(program, natsPids)),
    natsPrograms: [],
    addressFor(service) {
      const token = tokens.get(service)
      if (token === undefined) throw new Error(`There is no token for ${service}.`)
      return token
    },
  }
}

/** The `nats-server` that a server has started. When it is killed, the server must exit, so that its supervisor restarts both. */
function natsOf(server: Supervised, pids: ReadonlyMap<string, number>): Target {
  const send = (name: NodeJS.Signals): void => {
    if (server.serves) signal(Number(pids.get(server.name)), name)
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
export async function preparePlainReplicas({ network, folder, disks }: CoordinatorOptions): Promise<Coordinators> {
  const members = await membersIn(network)
  const group = join(folder, 'group')
  const names = members.map(({ name }) => name).join()
  await verdict({}, 'group', 'init', '--name', 'main', '--replicas', names, '--folder', group)
  const nearestFirst = (at: string): string =>
    members
      .toSorted((one, other) => Number(other.host.name === at) - Number(one.host.name === at))
      .map(({ host, port }) => `nats://${host.address}:${port}`)
      .join()
  const replicas = members.map((member): Replica => {
    const { name, host, port } = member
    const store = join(disks.get(name)?.folder ?? group, name)
    if (disks.has(name)) cpSync(join(group, name), store, { recursive: true })
    const environment = {
      VERDICT_REPLICA: name,
      VERDICT_GROUP_FILE: join(group, 'manifest.json'),
      VERDICT_DATA_FOLDER: store,
      VERDICT_NATS_URL: nearestFirst(host.name),
      VERDICT_HTTP_HOST: host.ourAddress,
      VERDICT_HTTP_PORT: String(port + 2),
    }
    const command = [process.execPath, ...startOptions, replicaProgram]
    const program = Supervised.of({ name, host, command, environment, ready: /"msg":"serving"/, logFolder: folder })
    return { program, healthUrl: healthUrlOf(member) }
  })
  const nats = members.map((member) => plainNats(member, members, folder))
  return { replicas, nats, natsPrograms: nats, addressFor: (_, at) => nearestFirst(at) }
}

function plainNats(member: Member, all: readonly Member[], logFolder: string): Supervised {
  const routeOf = ({ host, port }: Member): string => `nats://${host.address}:${port + 1}`
  const routes = all.filter((other) => other !== member).map(routeOf)
  const { host, port } = member
  const own = ['-a', host.address, '-p', String(port), '--name', host.name, '--cluster_name', 'chaos']
  const command = [natsProgram(), ...own, '--cluster', routeOf(member), '--routes', routes.join()]
  return Supervised.of({
    name: `nats-${host.name}`,
    host,
    command,
    environment: {},
    ready: /Server is ready/,
    logFolder,
  })
}

function membersIn({ hosts }: Network): Promise<readonly Member[]> {
  return Promise.all(
    hostNames.map(async (at, index) => ({ name: `n${index + 1}`, host: hosts[at], port: await freePorts() })),
  )
}

function healthUrlOf({ host, port }: Member): string {
  return `http://${host.ourAddress}:${port + 2}`
}
