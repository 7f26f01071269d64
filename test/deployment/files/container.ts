import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { vi } from 'vitest'
import type { Cluster } from '../../../infra/servers/cluster.ts'
import type { Member } from '../../../infra/servers/member.ts'
import { Process } from '../../../infra/servers/process.ts'
import { pathWithNats, verdictArguments } from '../../../infra/servers/verdict.ts'
import { readPeers } from '../../../packages/server/src/server/peers.ts'
import { argumentsOfVerdict, type Environment, image } from './files.ts'

/** Rewrites a list of peers to the ports that the cluster has reserved for their names. */
export function onLoopback(peers: string, cluster: Cluster): string {
  return readPeers(peers)
    .map(({ name }) => `${name}=127.0.0.1:${cluster.member(name).port}`)
    .join()
}

/** A container of the image, as a process of this machine. */
export class RunningContainer {
  readonly #process: Process
  readonly #machine: Member

  /**
   * @param machine provides the ports
   * @param command is passed to the entry point of the image
   */
  constructor(machine: Member, environment: Environment, command?: readonly string[]) {
    this.#machine = machine
    const health = { VERDICT_HTTP_HOST: '127.0.0.1', VERDICT_HTTP_PORT: this.#healthPort }
    const args = argumentsOfVerdict(environment, command)
    const haste = args[0] === 'server' ? ['--founding-wait', '2'] : []
    this.#process = new Process({
      command: [process.execPath, ...verdictArguments, ...args, ...haste],
      environment: { ...environment, ...health, PATH: pathWithNats() },
    }).spawn()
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
      throw new Error(`${this.#machine.name} did not become healthy.\n${this.#process.lastLines}`, { cause })
    }
  }

  /** Sends a signal to the main process, and returns its exit code. */
  end(signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> {
    return this.#process.stop(signal)
  }
}
