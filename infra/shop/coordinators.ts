import { execFile } from 'node:child_process'
import { delimiter, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { natsProgram, whyNoNatsServer } from '../servers/nats.ts'
import { freePorts } from '../servers/port.ts'
import {
  cleanEnvironment,
  type Environment,
  logMessage,
  nodeCommand,
  Process,
  type ProcessOptions,
  startOptions,
} from '../servers/process.ts'

const root = join(import.meta.dirname, '..', '..')
const cli = 'packages/cli/src/main.ts'
const readyTimeoutMs = 60_000 // for a busy machine; an idle one needs a few seconds
const pollMs = 100

export interface CoordinatorOptions {
  readonly environment: Environment
  readonly preload?: string
  readonly names: readonly string[]
  /** The folder for their data and logs. */
  readonly folder: string
}

/** The status that a replica reports, with its process. */
export interface ReplicaStatus {
  readonly service: Process
  readonly role: string
  readonly term: number
  readonly unsettled: number
}

type Role = 'service' | 'operator'

/** Whether `verdict server` can be used. It needs `nats-server` on Linux or macOS, and `NATS_URL` must not ask for another server. */
export function canRunServers(): boolean {
  return process.platform !== 'win32' && !process.env['NATS_URL'] && whyNoNatsServer() === undefined
}

/** The processes of a coordinator group on this machine. None of them runs until `start`. */
export class Coordinators implements AsyncDisposable {
  /** Returns the value of `VERDICT_NATS_URL` for a service or a person. */
  readonly addressFor: (name: string, role?: Role) => Promise<string>
  readonly #healthPorts = new Map<Process, number>()
  readonly #options: CoordinatorOptions

  private constructor(options: CoordinatorOptions, addressFor: Coordinators['addressFor']) {
    this.#options = options
    this.addressFor = addressFor
  }

  /** Prepares processes of `verdict server`. Each runs its own `nats-server` with TLS and tokens, unless `natsUrl` names a running one. */
  static async ofServers(options: CoordinatorOptions, natsUrl?: string): Promise<Coordinators> {
    const VERDICT_SECRET = await runVerdict(['secret'])
    const servers = await Promise.all(options.names.map(async (name) => ({ name, port: await freePorts() })))
    const VERDICT_PEERS = servers.map(({ name, port }) => `${name}=127.0.0.1:${port}`).join()
    const PATH = [dirname(natsProgram()), process.env['PATH']].join(delimiter)
    const environment = { VERDICT_SECRET, VERDICT_PEERS, PATH, ...(natsUrl && { VERDICT_OWN_NATS: natsUrl }) }
    const group = new Coordinators(
      options,
      async (name, role = 'service') => natsUrl ?? (await runVerdict(['token', name, '--role', role], environment)),
    )
    for (const { name, port } of servers) {
      // A new server normally waits 20 s for the services of a lost group, which a temporary system cannot have.
      const args = ['server', '--name', name, '--data', join(options.folder, 'group', name), '--founding-wait', '1']
      group.#add(name, port + 2, {
        command: [...nodeCommand(cli, options.preload), ...args],
        environment,
        ready: logMessage('Voting as .*'),
      })
    }
    return group
  }

  /** Prepares replicas on a running broker. Unlike servers, they can use Paxos. */
  static async ofReplicas(options: CoordinatorOptions, natsUrl: string, consensus = 'raft'): Promise<Coordinators> {
    const folder = join(options.folder, 'group')
    const flags = ['--name', 'main', '--replicas', options.names.join(), '--folder', folder, '--consensus', consensus]
    await runVerdict(['group', 'init', ...flags])
    const group = new Coordinators(options, () => Promise.resolve(natsUrl))
    for (const name of options.names) {
      const environment = {
        VERDICT_REPLICA: name,
        VERDICT_GROUP_FILE: join(folder, 'manifest.json'),
        VERDICT_DATA_FOLDER: join(folder, name),
        VERDICT_NATS_URL: natsUrl,
      }
      group.#add(name, 0, { command: nodeCommand('services/coordinator/src/main.ts', options.preload), environment })
    }
    return group
  }

  get processes(): readonly Process[] {
    return [...this.#healthPorts.keys()]
  }

  /** Starts all processes, and waits until one of them leads. */
  async start(): Promise<void> {
    await Promise.all(this.processes.map((service) => service.start()))
    const deadlineMs = performance.now() + readyTimeoutMs
    while ((await this.leader()) === undefined) {
      if (!this.processes.some(({ isRunning }) => isRunning)) throw new Error('The coordinators have ended.')
      if (performance.now() > deadlineMs)
        throw new Error(`The coordinators have elected no leader within ${readyTimeoutMs / 1_000} s.`)
      await sleep(pollMs)
    }
  }

  /** The status of the replica that reports itself as the leader, in the highest term if several do. */
  async leader(): Promise<ReplicaStatus | undefined> {
    const statuses = await Promise.all(this.processes.map((service) => this.#statusOf(service)))
    return statuses.flatMap((status) => (status?.role === 'leader' ? [status] : [])).sort((a, b) => b.term - a.term)[0]
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.processes.map((service) => service.terminate()))
  }

  /** With a `healthPort` of 0, the process chooses a port, and logs it. */
  #add(name: string, healthPort: number, own: ProcessOptions): void {
    const { folder, environment } = this.#options
    const health = { VERDICT_HTTP_HOST: '127.0.0.1', VERDICT_HTTP_PORT: String(healthPort) }
    const service = new Process({
      ...own,
      name: `coordinator-${name}`,
      environment: { ...environment, ...own.environment, ...health },
      logFolder: folder,
    })
    this.#healthPorts.set(service, healthPort)
  }

  async #statusOf(service: Process): Promise<ReplicaStatus | undefined> {
    if (!service.isRunning) return undefined
    try {
      const response = await fetch(`http://127.0.0.1:${this.#healthPorts.get(service) || service.port}/status`)
      return { ...((await response.json()) as Omit<ReplicaStatus, 'service'>), service }
    } catch {
      return undefined // it is starting, or has just been killed
    }
  }
}

/** Runs a command of `verdict`, and returns what it printed. */
async function runVerdict(args: readonly string[], environment: Environment = {}): Promise<string> {
  const options = { cwd: root, env: cleanEnvironment(environment) }
  const { stdout } = await promisify(execFile)(process.execPath, [...startOptions, join(root, cli), ...args], options)
  return stdout.trim()
}
