import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { delimiter, dirname } from 'node:path'
import { promisify } from 'node:util'
import { vi } from 'vitest'
import { natsProgram } from '../../../infra/servers/nats.ts'
import { cleanEnvironment, ended, Guard } from '../../../infra/servers/process.ts'
import { readPeers } from '../../../packages/server/src/server/peers.ts'
import { type Fleet, type Machine, verdictArguments } from '../../processes/server/servers.ts'
import { argumentsOfVerdict, type Environment, image } from './files.ts'

/** Rewrites a list of peers to the ports that the fleet has reserved for their names. */
export function onLoopback(peers: string, fleet: Fleet): string {
  return readPeers(peers)
    .map(({ name }) => `${name}=127.0.0.1:${fleet.server(name).port}`)
    .join()
}

/** A container of the image, as a process of this machine. */
export class RunningContainer {
  readonly #child: ChildProcess
  readonly #guard = new Guard('KILL')
  readonly #machine: Machine
  #log = ''

  /**
   * @param machine provides the ports
   * @param command is passed to the entry point of the image
   */
  constructor(machine: Machine, environment: Environment, command?: readonly string[]) {
    this.#machine = machine
    const PATH = [dirname(natsProgram()), process.env['PATH']].join(delimiter)
    const health = { VERDICT_HTTP_HOST: '127.0.0.1', VERDICT_HTTP_PORT: this.#healthPort }
    const args = argumentsOfVerdict(environment, command)
    const haste = args[0] === 'server' ? ['--founding-wait', '2'] : []
    this.#child = spawn(process.execPath, [...verdictArguments, ...args, ...haste], {
      env: cleanEnvironment({ ...environment, ...health, PATH }),
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    this.#child.stdout?.on('data', (text) => {
      this.#log += String(text)
    })
    this.#guard.watch(this.#child)
  }

  get #healthPort(): string {
    return String(this.#machine.port + 2)
  }

  /** Waits until the health check of the image passes. */
  async healthy(): Promise<void> {
    const [shell = '', ...check] = image().healthCheck
    const env = { PATH: process.env['PATH'], VERDICT_HTTP_PORT: this.#healthPort }
    try {
      await vi.waitFor(() => promisify(execFile)(shell, check, { env }), { timeout: 120_000, interval: 500 })
    } catch (cause) {
      throw new Error(`${this.#machine.name} did not become healthy.\n${this.#log}`, { cause })
    }
  }

  /** Sends a signal to the main process, and returns its exit code. */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> {
    this.#child.kill(signal)
    await ended(this.#child)
    this.#guard.release()
    return this.#child.exitCode
  }
}
