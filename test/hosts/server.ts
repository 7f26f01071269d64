import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster } from '../../infra/servers/cluster.ts'
import { type HealthResponse, Member } from '../../infra/servers/member.ts'
import type { Environment, Process } from '../../infra/servers/process.ts'
import { Supervisor } from '../../infra/servers/supervisor.ts'
import type { Host } from './host.ts'
import type { ServerLauncher } from './server-launcher.ts'

export const clientPort = 4222
const routePort = 4223
const healthPort = 8081
const healthLimitMs = 3_000

/** As in the systemd unit, a server is started again five seconds after a failure, unless its settings are invalid. */
const restartMs = 5_000
const invalidSettings = 2

export interface ServerOptions {
  readonly launcher: ServerLauncher
  /** Further arguments of `verdict server`. */
  readonly args: readonly string[]
  /** Further variables. */
  readonly env: Environment
}

/** A member as the manual deploys it: with the default ports, the name of its host, and a supervisor like systemd. */
export class Server extends Member implements Disposable {
  readonly host: Host
  /** What the next start uses. */
  launcher: ServerLauncher
  readonly #cluster: Cluster
  readonly #options: ServerOptions
  readonly #supervisor: Supervisor

  constructor(cluster: Cluster, host: Host, options: ServerOptions) {
    super(cluster, host.name, { host, port: clientPort, data: join(cluster.folder, `data-${host.name}`) })
    this.host = host
    this.launcher = options.launcher
    this.#cluster = cluster
    this.#options = options
    this.#supervisor = new Supervisor(
      () => super.start(),
      ({ exitStatus }) => (exitStatus === 0 || exitStatus === invalidSettings ? undefined : restartMs),
    )
  }

  override get peer(): string {
    return this.host.fullName
  }

  override start(): Process {
    return this.#supervisor.start()
  }

  override stop(signal?: NodeJS.Signals): Promise<number | null> {
    this.#supervisor.release()
    return super.stop(signal)
  }

  /** Found on the host, because a server in a container logs another id. */
  override get natsPid(): number {
    const pid = this.host.namespace.pids().find((each) => commandOf(each) === 'nats-server')
    if (pid === undefined) throw new Error(`No nats-server runs on ${this.name}.`)
    return pid
  }

  /** Requests a health endpoint on the host itself. Without a response, the text is the error of the request. */
  override async get(path: string): Promise<HealthResponse> {
    // Bash needs a small part of the processor time that a start of Node would.
    const script = `exec 3<>/dev/tcp/127.0.0.1/${healthPort} && printf 'GET %s HTTP/1.0\\r\\n\\r\\n' "$1" >&3 && exec cat <&3`
    const { exitCode, output } = await this.host.run(['bash', '--norc', '-c', script, 'get', path], {}, healthLimitMs)
    if (exitCode !== 0) return { code: 0, text: output || 'no answer' }
    return { code: Number(output.split(' ')[1] ?? 0), text: output.slice(output.indexOf('\n\n')).trim() }
  }

  /** Asks only `/readyz`, as an operator does between two restarts. */
  override async isReady(): Promise<boolean> {
    return (await this.readiness()).text === 'ok'
  }

  /** Whether its NATS has a route to the other server, on which no packet is overdue. */
  hasRouteTo(other: Server): boolean {
    return this.host
      .sockets()
      .filter(({ local, remote }) => local.port === routePort || remote.port === routePort)
      .some(({ remote, isRetransmitting }) => remote.address === other.host.address && !isRetransmitting)
  }

  /** Ends the supervision. The process ends with the network. */
  [Symbol.dispose](): void {
    this.#supervisor.release()
  }

  protected override get isDown(): boolean {
    return super.isDown && !this.#supervisor.isActive
  }

  protected override launch(): Process {
    const { folder, environment } = this.#cluster
    const args = ['server', '--data', this.data, '--backups', `${this.data}-backups`, ...this.#options.args]
    const env = { NODE_ENV: 'test', ...environment, ...this.#options.env } // the volume may be in memory
    return this.launcher({ host: this.host, args, env, folder })
  }
}

function commandOf(pid: number): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/comm`, 'utf8').trim()
  } catch {
    return undefined // the process has just ended
  }
}
