import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { ended, Guard, lineOf, startOptions } from './process.ts'
import { debianProgram, debianReleaseProgram } from './programs.ts'

const executable = process.platform === 'win32' ? 'nats-server.exe' : 'nats-server'

/** A program with its first arguments; the port is the last. */
type Command = readonly [program: string, ...args: string[]]

/** A NATS server on 127.0.0.1, or the one that `NATS_URL` names. */
export interface NatsServer extends AsyncDisposable {
  readonly url: string
  /** False for the server of `NATS_URL`: it cannot be killed or restarted from here, and `stop` leaves it alone. */
  readonly owned: boolean
  /** The server's process id, while it runs here. */
  readonly pid: number | undefined
  /** Ends the server as `kill -9` does; returns when it is gone. */
  kill(): Promise<void>
  /** Lets the server hang, until it is killed. */
  pause(): Promise<void>
  /** Starts the server again on its port, after `kill`; a running one is killed first. */
  restart(): Promise<void>
  /** Stops the server permanently. May be called twice. */
  stop(): Promise<void>
}

/** The real server, or the small broker of this repository, which speaks the same protocol and has no configuration. */
export type Broker = 'nats-server' | 'own'

/** The variable that chooses the broker. If it is not set, the real server is used if it is available. */
const choice = 'NATS_BROKER'

/** Starts a server on a port that the system picks, unless `NATS_URL` names one. */
export async function startNats(): Promise<NatsServer> {
  const url = process.env['NATS_URL']
  return url ? new ForeignServer(url) : startBroker(whyNoNatsServer() === undefined ? 'nats-server' : 'own')
}

/** Starts the given broker, regardless of the environment. */
export function startBroker(broker: Broker): Promise<NatsServer> {
  return OwnServer.start(broker === 'own' ? smallBroker : [natsProgram(), '-a', '127.0.0.1', '-p'])
}

/** Returns a message that explains why the small broker replaces the real server, or undefined if it does not. */
export function whyNoNatsServer(): string | undefined {
  const chosen = process.env[choice]
  if (chosen === 'own')
    return `The small broker stands in for nats-server, which is not available, or which ${choice}=own leaves out.`
  if (chosen !== undefined && chosen !== 'nats-server')
    throw new Error(`${choice} is ${chosen}: expected own or nats-server.`)
  try {
    natsProgram()
    return undefined
  } catch (error) {
    if (chosen === 'nats-server' || process.env['NATS_VERSION']) throw error
    process.env[choice] = 'own' // for the processes that this one starts, too: looking for it takes a while
    const why = `${error instanceof Error ? error.message : String(error)} The small broker of this repository stands in for it.`
    console.error(`setup: ${why}`)
    return why
  }
}

const smallBroker: Command = [process.execPath, ...startOptions, join(import.meta.dirname, 'broker.ts')]

/**
 * The versions that `NATS_VERSION` can choose, and the releases of Debian that have them. 2.15 is the series of the
 * image. Debian's testing release replaces its packages over time, so CI must not ask for a version from there.
 */
const debianReleases: Readonly<Record<string, string>> = { '2.9.10': 'bookworm', '2.10.27': 'trixie', '2.15': 'forky' }

/**
 * The path of the program, which may be fetched.
 * @throws Error when there is none.
 */
export function natsProgram(version: string | undefined = process.env['NATS_VERSION']): string {
  const path = `usr/sbin/${executable}`
  if (!version) return debianProgram('nats-server', path)
  const release = debianReleases[version]
  if (release === undefined)
    throw new Error(`NATS_VERSION is ${version}: expected ${Object.keys(debianReleases).join(' or ')}.`)
  return debianReleaseProgram('nats-server', path, release, version)
}

class OwnServer implements NatsServer {
  readonly owned = true
  readonly #command: Command
  readonly #guard = new Guard('KILL')
  #child: ChildProcess | undefined
  #port = -1 // with -1, nats-server lets the system pick a port

  private constructor(command: Command) {
    this.#command = command
  }

  static async start(command: Command): Promise<OwnServer> {
    const server = new OwnServer(command)
    await server.restart()
    return server
  }

  get url(): string {
    return `nats://127.0.0.1:${this.#port}`
  }

  get pid(): number | undefined {
    return this.#child?.pid
  }

  async restart(): Promise<void> {
    await this.kill()
    const [program, ...args] = this.#command
    const child = spawn(program, [...args, String(this.#port)], { stdio: ['ignore', 'ignore', 'pipe'] })
    this.#child = child
    this.#guard.watch(child)
    const [, port] = await lineOf(child.stderr, /Listening for client connections on 127\.0\.0\.1:(\d+)/, 'nats-server')
    this.#port = Number(port)
  }

  async kill(): Promise<void> {
    if (!this.#child) return
    this.#child.kill('SIGKILL')
    await ended(this.#child)
    this.#child = undefined
  }

  async pause(): Promise<void> {
    this.#child?.kill('SIGSTOP')
  }

  async stop(): Promise<void> {
    await this.kill()
    this.#guard.release()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }
}

class ForeignServer implements NatsServer {
  readonly owned = false
  readonly pid = undefined
  readonly url: string

  constructor(url: string) {
    this.url = url
  }

  async kill(): Promise<void> {
    throw new Error(
      `The NATS server at ${this.url} is not ours to kill; unset NATS_URL so that one of our own is started.`,
    )
  }

  restart(): Promise<void> {
    return this.kill()
  }

  pause(): Promise<void> {
    return this.kill()
  }

  async stop(): Promise<void> {}

  async [Symbol.asyncDispose](): Promise<void> {}
}
