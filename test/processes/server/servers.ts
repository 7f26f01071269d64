// Processes of `verdict server` on loopback, each with a real `nats-server`. They end with the test's process, however that ends.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { natsProgram } from '../../../infra/servers/nats.ts'
import { freePorts } from '../../../infra/servers/port.ts'
import { cleanEnvironment, ended, Guard } from '../../../infra/servers/process.ts'
import { until } from '../../../infra/servers/until.ts'
import { verdict, verdictArguments } from '../../../infra/servers/verdict.ts'

const patienceMs = 60_000

type Environment = Readonly<Record<string, string | undefined>>

export interface StartOptions {
  /** Default: the secret of the fleet. */
  readonly secret?: string
  /** Default: all servers of the fleet. */
  readonly peers?: readonly Machine[]
  /** Further options of `verdict server`. */
  readonly args?: readonly string[]
  readonly environment?: Environment
  /** The arguments with which Node runs the command line. Default: those for this version. */
  readonly program?: readonly string[]
}

/** The machines of one installation. No server runs until it is started. */
export class Fleet implements AsyncDisposable {
  /** A temporary folder, which contains the volumes. */
  readonly folder = mkdtempSync(join(tmpdir(), 'verdict-servers-'))
  /** The value of `VERDICT_SECRET` for the next starts and tokens. */
  secret = ''
  /** The servers in `--peers`. */
  servers: readonly Machine[] = []
  readonly #machines: Machine[] = []

  static async create(...names: string[]): Promise<Fleet> {
    const fleet = new Fleet()
    fleet.secret = await verdict({}, 'secret')
    fleet.servers = await Promise.all(names.map((name) => fleet.machine(name)))
    return fleet
  }

  /** Returns a further machine, which is not among `servers`. */
  async machine(name: string): Promise<Machine> {
    const port = await freePorts()
    const made = new Machine(this, name, port, join(this.folder, `${name}-${port}`))
    this.#machines.push(made)
    return made
  }

  server(name: string): Machine {
    const found = this.servers.find((each) => each.name === name)
    if (found === undefined) throw new Error(`There is no server ${name}.`)
    return found
  }

  /** Starts all servers, and waits until they are ready. */
  async start(options: StartOptions = {}): Promise<void> {
    for (const server of this.servers) server.start(options)
    await this.ready()
  }

  /** Waits until all servers vote and are ready. */
  async ready(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.ready()))
  }

  /** Returns the output of `verdict token`. */
  token(name: string, ...args: string[]): Promise<string> {
    return verdict({ VERDICT_SECRET: this.secret }, 'token', name, '--peers', peersOf(this.servers), ...args)
  }

  /** The logs of all machines, for the message of a failure. */
  get logs(): string {
    return this.#machines.map(({ name, log }) => `--- ${name}\n${log.slice(-40).join('\n')}`).join('\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.dispose()))
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 })
  }
}

function peersOf(machines: readonly Machine[]): string {
  return machines.map(({ name, port }) => `${name}=127.0.0.1:${port}`).join()
}

/** What `/status` of a running replica reports. */
interface Status {
  readonly group?: string
  readonly replica?: string
  readonly leader?: string
  readonly voters?: readonly string[]
}

/** One volume and three ports: for services, for the other servers, and for the health endpoints. */
export class Machine {
  readonly name: string
  readonly port: number
  readonly data: string
  /** The lines that the server has written since its last start. */
  log: string[] = []
  readonly #fleet: Fleet
  readonly #guard = new Guard('KILL')
  #child: ChildProcess | undefined
  #voters = 0

  constructor(fleet: Fleet, name: string, port: number, data: string) {
    this.#fleet = fleet
    this.name = name
    this.port = port
    this.data = data
  }

  start(options: StartOptions = {}): void {
    const { secret = this.#fleet.secret, peers = this.#fleet.servers, args = [], environment } = options
    const { program = verdictArguments } = options
    const own = ['--name', this.name, '--peers', peersOf(peers), '--data', this.data, '--founding-wait', '2']
    const health = ['--http-host', '127.0.0.1', '--http-port', String(this.port + 2)]
    const PATH = [dirname(natsProgram()), process.env['PATH']].join(delimiter)
    const child = spawn(process.execPath, [...program, 'server', ...own, ...health, ...args], {
      env: cleanEnvironment({ PATH, VERDICT_SECRET: secret, ...environment }),
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const log: string[] = []
    for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', (line) => log.push(line))
    this.#guard.watch(child)
    this.#child = child
    this.#voters = peers.length
    this.log = log
  }

  get pid(): number | undefined {
    return this.#child?.pid
  }

  /** The lines since the last start that are warnings or errors, or are not from the log. */
  get complaints(): string[] {
    return this.log.filter((line) => !line.startsWith('{') || (JSON.parse(line) as { level: number }).level >= 40)
  }

  /** The process id of its `nats-server`, once that has started. */
  get natsPid(): number | undefined {
    const found = /"natsPid":(\d+)/.exec(this.log.join('\n'))
    return found ? Number(found[1]) : undefined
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

  /** Waits until it is ready, and its group has as many voters as it has peers. */
  async ready(): Promise<void> {
    await this.#until('become ready', async () => {
      const { replica = '', voters = [] } = await this.status()
      return voters.includes(replica) && voters.length === this.#voters && (await this.readiness()).code === 200
    })
  }

  /** The response of `/readyz`. Its code is 0 if there is none. */
  async readiness(): Promise<{ readonly code: number; readonly text: string }> {
    try {
      const response = await fetch(`http://127.0.0.1:${this.port + 2}/readyz`, { signal: AbortSignal.timeout(5_000) })
      return { code: response.status, text: await response.text() }
    } catch {
      return { code: 0, text: '' }
    }
  }

  /** The response of `/status`, which is empty while no replica runs. */
  async status(): Promise<Status> {
    try {
      const response = await fetch(`http://127.0.0.1:${this.port + 2}/status`, { signal: AbortSignal.timeout(5_000) })
      return (await response.json()) as Status
    } catch {
      return {}
    }
  }

  /** Sends SIGTERM, and returns the exit code. */
  stop(): Promise<number | null> {
    this.#child?.kill('SIGTERM')
    return this.exited()
  }

  /** Sends SIGKILL to the server only, and waits until its NATS has ended too. */
  async kill(): Promise<void> {
    this.#child?.kill('SIGKILL')
    await this.exited()
  }

  /** Waits until the server has ended and its NATS no longer listens, and returns the exit code. */
  async exited(): Promise<number | null> {
    if (this.#child === undefined) return null
    await ended(this.#child)
    await until(async () => !(await isListening(this.port)), patienceMs)
    return this.#child.exitCode
  }

  /** Stops the server and its NATS without closing their connections, like a machine that hangs. */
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

  async dispose(): Promise<void> {
    await this.kill()
    this.#guard.release()
  }

  #signalBoth(signal: NodeJS.Signals): void {
    this.#child?.kill(signal)
    if (this.natsPid !== undefined) process.kill(this.natsPid, signal)
  }

  async #until<T>(what: string, look: () => T | Promise<T>): Promise<Exclude<T, undefined | false>> {
    const slowly = async (): Promise<T> => {
      const found = await look()
      if (found) return found
      if (this.#child?.stdout?.closed && this.#child.stderr?.closed) throw new Error('The server has ended.')
      await new Promise((resolve) => setTimeout(resolve, 100))
      return found
    }
    try {
      return await until(slowly, patienceMs)
    } catch (cause) {
      throw new Error(`The server ${this.name} did not ${what}.\n${this.#fleet.logs}`, { cause })
    }
  }
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  try {
    await once(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}
