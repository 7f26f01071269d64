import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Environment, Process } from '../../infra/servers/process.ts'
import { comesTrue } from '../../infra/servers/until.ts'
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
  readonly folder: string
  /** Further arguments of `verdict server`. */
  readonly args: readonly string[]
  /** Returns the variables for the next start. */
  readonly env: () => Environment
}

/** The fields of a server's `/status` that the hosts use. */
interface ReplicaStatus {
  readonly replica?: string
  readonly role?: string
}

/** `verdict server` on a host, with a supervisor like systemd. */
export class Server implements Disposable {
  readonly host: Host
  readonly name: string
  readonly data: string
  /** What the next start uses. */
  launcher: ServerLauncher
  readonly #options: ServerOptions
  #program: Process | undefined
  #restart: NodeJS.Timeout | undefined

  constructor(host: Host, options: ServerOptions) {
    this.host = host
    this.name = host.name
    this.data = join(options.folder, `data-${host.name}`)
    this.launcher = options.launcher
    this.#options = options
  }

  get program(): Process {
    if (this.#program === undefined) throw new Error(`The server ${this.name} is stopped.`)
    return this.#program
  }

  start(): void {
    const { folder, env } = this.#options
    const args = ['server', '--data', this.data, '--backups', `${this.data}-backups`, ...this.#options.args]
    const program = this.launcher({ host: this.host, args, env: env(), folder })
    this.#program = program
    void program.exited.then((exitCode) => {
      if (this.#program !== program || exitCode === 0 || exitCode === invalidSettings) return
      this.#restart = setTimeout(() => this.start(), restartMs)
    })
  }

  async stop(signal?: NodeJS.Signals): Promise<void> {
    const { program } = this
    this[Symbol.dispose]()
    await program.stop(signal)
  }

  /** Stops the server as an operator does, starts it, and waits until it is ready. */
  async restart(): Promise<void> {
    await this.stop()
    this.start()
    await this.ready()
  }

  /** The process of its nats-server. */
  natsPid(): number {
    const pid = this.host.namespace.pids().find((each) => commandOf(each) === 'nats-server')
    if (pid === undefined) throw new Error(`No nats-server runs on ${this.name}.`)
    return pid
  }

  /** The body of a health endpoint, requested on the host itself, or else the error of the request. */
  async get(path: string): Promise<string> {
    // Bash needs a small part of the processor time that a start of Node would.
    const script = `exec 3<>/dev/tcp/127.0.0.1/${healthPort} && printf 'GET %s HTTP/1.0\\r\\n\\r\\n' "$1" >&3 && exec cat <&3`
    const { exitCode, output } = await this.host.run(['bash', '--norc', '-c', script, 'get', path], {}, healthLimitMs)
    return exitCode === 0 ? output.slice(output.indexOf('\n\n')).trim() : output || 'no answer'
  }

  async status(): Promise<ReplicaStatus> {
    const body = await this.get('/status')
    return body.startsWith('{') ? JSON.parse(body) : {}
  }

  async isReady(): Promise<boolean> {
    return (await this.get('/readyz')) === 'ok'
  }

  async ready(): Promise<void> {
    if (await comesTrue(() => this.isReady())) return
    throw new Error(`The server ${this.name} is not ready: ${await this.get('/readyz')}\n${this.program.lastLines}`)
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
    clearTimeout(this.#restart)
    this.#program = undefined
  }
}

function commandOf(pid: number): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/comm`, 'utf8').trim()
  } catch {
    return undefined // the process has just ended
  }
}
