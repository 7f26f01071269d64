import type { Environment, Process } from '../../infra/servers/process.ts'
import { comesTrue } from '../../infra/servers/until.ts'
import type { Host } from './host.ts'
import type { Release } from './release.ts'
import { clientPort } from './server.ts'
import type { Socket } from './sockets.ts'

export type ServiceName = 'orders' | 'stock'

/** One process of a service, on its own host. */
export class Instance {
  readonly host: Host
  readonly service: ServiceName
  readonly #release: Release
  readonly #env: () => Environment
  /** Every process that it has had. The last one is the current one. */
  readonly #programs: Process[] = []

  /** @param env - Returns the variables for the next start. */
  constructor(host: Host, service: ServiceName, release: Release, env: () => Environment) {
    this.host = host
    this.service = service
    this.#release = release
    this.#env = env
  }

  get isRunning(): boolean {
    return this.#programs.at(-1)?.isRunning ?? false
  }

  get program(): Process {
    const program = this.#programs.at(-1)
    if (program === undefined) throw new Error(`${this.host.name} has not been started.`)
    return program
  }

  /** How often a route or an operation has run again for the same order in one process. */
  get repeatedRuns(): number {
    return this.#programs.flatMap(({ lines }) => lines).filter((line) => line.startsWith('ran twice')).length
  }

  /**
   * Starts a new process, after stopping the current one.
   * @param hidden - Servers that are unreachable during the start. A service picks its first server at random, and this
   *   settles its choice.
   */
  async restart(hidden: readonly Host[] = []): Promise<void> {
    await this.#programs.at(-1)?.stop()
    for (const { address } of hidden) this.host.namespace.ip(`route add unreachable ${address}`)
    this.#programs.push(this.host.start(this.#release.program(this.service), { ...this.#release.env, ...this.#env() }))
    await this.program.line(/^listening$/)
    for (const { address } of hidden) this.host.namespace.ip(`route delete unreachable ${address}`)
  }

  /** Waits until an instance of `stock` is about to send this text, and leaves it frozen until SIGCONT. */
  async freezeBefore(text: string): Promise<void> {
    this.program.writeLine(text)
    if (!(await comesTrue(() => this.program.isFrozen))) throw new Error(`${this.host.name} did not send "${text}".`)
  }

  /** Its connections to NATS. */
  connections(): Socket[] {
    return this.host.sockets().filter(({ remote }) => remote.port === clientPort)
  }

  /** Whether it is connected to this host, and to no other. */
  usesOnly({ address }: Host): boolean {
    const connections = this.connections()
    return connections.length > 0 && connections.every(({ remote }) => remote.address === address)
  }
}
