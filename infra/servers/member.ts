import { once } from 'node:events'
import { mkdirSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { type Host, logMessage, nodeCommand, Process, type ProcessOptions } from './process.ts'
import { patienceMs, until } from './until.ts'
import { cliProgram, pathWithNats, replicaEnvironment, replicaProcess, replicaProgram } from './verdict.ts'

const loopback = '127.0.0.1'
const pollMs = 100
const healthTimeoutMs = 5_000
const warningLevel = 40

/** The log line in which a server reports that its `nats-server` has started. */
export const natsStarted = /"natsPid":(\d+)/

export interface MemberHost extends Host {
  /** Where the other hosts reach it. */
  readonly address: string
  /** Where this process reaches it. The default is `address`. */
  readonly ourAddress?: string
}

/** Where a member runs. */
export interface Placement {
  /** The default is this machine. */
  readonly host?: MemberHost
  /** The first of a server's three ports: for services, for the other servers, and for the health endpoints. */
  readonly port: number
  /** The volume of a server, or the store of a plain replica. */
  readonly data: string
}

/** What a member needs to know of its `Cluster`. */
export interface Group {
  readonly folder: string
  readonly logFolder: string | undefined
  readonly natsUrl: string | undefined
  readonly secret: string
  readonly members: readonly Member[]
  readonly logs: string
}

export interface StartOptions extends Pick<ProcessOptions, 'environment' | 'ready'> {
  /** The default is the secret of the cluster. */
  readonly secret?: string
  /** The default is all members of the cluster. */
  readonly peers?: readonly Member[]
  /** Further options of `verdict server`. */
  readonly args?: readonly string[]
  /** The arguments with which Node runs the program of another version. */
  readonly program?: readonly string[]
  /** A module that is loaded before the program of this version. */
  readonly preload?: string | undefined
}

/** What `/status` of a running replica reports. */
export interface Status {
  readonly group: string
  readonly replica: string
  readonly role: string
  readonly term: number
  readonly leader?: string
  readonly voters?: readonly string[]
  readonly unsettled: number
  readonly underway: number
  readonly hazardous: number
}

/** The response of a health endpoint. Its code is 0 if there is none. */
export interface HealthResponse {
  readonly code: number
  readonly text: string
}

/** One coordinator of a `Cluster`: a `verdict server` with its `nats-server`, or a plain replica. */
export class Member {
  readonly name: string
  readonly port: number
  readonly data: string
  readonly #group: Group
  readonly #host: MemberHost | undefined
  #process: Process | undefined
  #natsPid: number | undefined
  #voters = 0

  constructor(group: Group, name: string, { host, port, data }: Placement) {
    this.#group = group
    this.#host = host
    this.name = name
    this.port = port
    this.data = data
  }

  /** The process of its last start. */
  get process(): Process {
    if (this.#process === undefined) throw new Error(`The coordinator ${this.name} has not been started.`)
    return this.#process
  }

  /** The process id while it runs. */
  get pid(): number | undefined {
    return this.#process?.pid
  }

  /** The process id of its `nats-server`, once that has started. */
  get natsPid(): number | undefined {
    return this.#natsPid
  }

  /** The folder of the store with which it has founded the group. */
  get store(): string {
    return this.#isServer ? join(this.data, this.name) : this.data
  }

  /** Its entry in `--peers`. */
  get peer(): string {
    return `${this.name}=${this.#host?.address ?? loopback}:${this.port}`
  }

  /** The lines that it has written since its last start. */
  get log(): readonly string[] {
    return this.#process?.lines ?? []
  }

  /** The lines since the last start that are warnings or errors, or are not from the log. */
  get complaints(): string[] {
    return this.log.filter(
      (line) => !line.startsWith('{') || (JSON.parse(line) as { level: number }).level >= warningLevel,
    )
  }

  /** Starts a new process, without waiting for it. */
  start(options: StartOptions = {}): Process {
    this.#natsPid = undefined
    this.#voters = (options.peers ?? this.#group.members).length
    this.#process = this.launch(options)
    return this.#process
  }

  /** Whether `/readyz` succeeds. A server must also vote, in a group with as many voters as it has peers. */
  async isReady(): Promise<boolean> {
    if (this.#isServer) {
      const { replica = '', voters = [] } = await this.status()
      if (!voters.includes(replica) || voters.length !== this.#voters) return false
    }
    return (await this.readiness()).code === 200
  }

  async ready(): Promise<void> {
    await this.#until('become ready', () => this.isReady())
  }

  /** Returns the last message since the start that matches. */
  said(pattern: RegExp): string | undefined {
    return this.log
      .map((line) => (line.startsWith('{') ? String((JSON.parse(line) as { msg: unknown }).msg) : line))
      .findLast((message) => pattern.test(message))
  }

  /** Waits for a message that matches, and returns it. */
  says(pattern: RegExp): Promise<string> {
    return this.#until(`log ${pattern}`, () => this.said(pattern))
  }

  /** Requests a health endpoint. */
  async get(path: string, timeoutMs: number = healthTimeoutMs): Promise<HealthResponse> {
    const port = this.#isServer ? this.port + 2 : this.#process?.isReady && this.#process.port
    if (!port) return { code: 0, text: '' }
    try {
      const response = await fetch(`http://${this.#healthAddress}:${port}${path}`, {
        signal: AbortSignal.timeout(timeoutMs),
      })
      return { code: response.status, text: await response.text() }
    } catch {
      return { code: 0, text: '' }
    }
  }

  readiness(): Promise<HealthResponse> {
    return this.get('/readyz')
  }

  /** The response of `/status`, which is empty while no replica runs. */
  async status(timeoutMs?: number): Promise<Partial<Status>> {
    const { text } = await this.get('/status', timeoutMs)
    return text.startsWith('{') ? JSON.parse(text) : {}
  }

  /** Sends the signal to the coordinator only, and then waits as `exited` does. */
  async stop(signal?: NodeJS.Signals): Promise<number | null> {
    await this.#process?.stop(signal)
    return this.exited()
  }

  async kill(): Promise<void> {
    await this.stop('SIGKILL')
  }

  /** Stops it as an operator does, starts it, and waits until it is ready. */
  async restart(): Promise<void> {
    await this.stop()
    this.start()
    await this.ready()
  }

  /** Waits for its end, and returns the exit code. On this machine, it also waits until its NATS no longer listens. */
  async exited(): Promise<number | null> {
    if (this.#process === undefined) return null
    const exitCode = await this.#process.exited
    if (this.#isServer && this.#host === undefined) await until(async () => !(await isListening(this.port)), patienceMs)
    return exitCode
  }

  /** Stops it and its NATS without closing their connections, like a machine that hangs. */
  freeze(): void {
    this.#signalBoth('SIGSTOP')
  }

  thaw(): void {
    this.#signalBoth('SIGCONT')
  }

  /** Replaces the volume with an empty one. */
  wipe(): void {
    rmSync(this.data, { recursive: true, force: true })
    mkdirSync(this.data)
  }

  /** Whether it has ended, and will not start again by itself. */
  protected get isDown(): boolean {
    return this.#process?.isRunning === false
  }

  /** Returns a new, running process. */
  protected launch(options: StartOptions): Process {
    const { folder, logFolder, natsUrl } = this.#group
    const { secret = this.#group.secret, peers = this.#group.members, args = [], program, environment } = options
    const ownProgram = nodeCommand(this.#isServer ? cliProgram : replicaProgram, options.preload)
    const command = program === undefined ? ownProgram : [process.execPath, ...program]
    const { ready = logMessage(this.#isServer ? 'Voting as .*' : 'serving') } = options
    const common = { name: `coordinator-${this.name}`, host: this.#host, logFolder, ready }
    if (!this.#isServer) {
      const store = { ...replicaEnvironment(folder, this.name), VERDICT_DATA_FOLDER: this.data }
      const network = { VERDICT_NATS_URL: natsUrl, VERDICT_HTTP_HOST: this.#healthAddress }
      return replicaProcess({ ...store, ...network, ...environment }, { ...common, command }).spawn()
    }
    // A new server normally waits 20 s for the services of a lost group, which a temporary system does not have.
    const own = ['--name', this.name, '--peers', peersOf(peers), '--data', this.data, '--founding-wait', '2']
    const health = ['--http-host', this.#healthAddress, '--http-port', String(this.port + 2)]
    return new Process({
      ...common,
      command: [...command, 'server', ...own, ...health, ...args],
      // The volumes of a test may be in memory.
      environment: { PATH: pathWithNats(), NODE_ENV: 'test', VERDICT_SECRET: secret, ...environment },
      onLine: (line) => {
        const found = natsStarted.exec(line)
        if (found) this.#natsPid = Number(found[1])
      },
    }).spawn()
  }

  get #isServer(): boolean {
    return this.#group.natsUrl === undefined
  }

  get #healthAddress(): string {
    return this.#host?.ourAddress ?? this.#host?.address ?? loopback
  }

  #signalBoth(signal: NodeJS.Signals): void {
    this.#process?.signal(signal)
    if (this.natsPid !== undefined) process.kill(this.natsPid, signal)
  }

  async #until<T>(what: string, look: () => T | Promise<T>): Promise<Exclude<T, undefined | false>> {
    const unlessDown = async (): Promise<T> => {
      const { isDown } = this
      if (isDown) await this.process.closed // its last lines may be the expected ones
      const found = await look()
      if (!found && isDown) throw new Error('Its process has ended.')
      return found
    }
    try {
      return await until(unlessDown, patienceMs, pollMs)
    } catch (cause) {
      const { text } = await this.readiness()
      throw new Error(`The coordinator ${this.name} did not ${what}. ${text}\n${this.#group.logs}`, { cause })
    }
  }
}

/** The value of `--peers` for these members. */
export function peersOf(members: readonly Member[]): string {
  return members.map(({ peer }) => peer).join()
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, loopback)
  try {
    await once(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}
