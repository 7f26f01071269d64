import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { natsProgram } from '../../../../infra/servers/nats.ts'
import { freePort } from '../../../../infra/servers/port.ts'
import { ended, Guard, lineOf } from '../../../../infra/servers/process.ts'

const size = 3

/** NATS servers on 127.0.0.1 that pass each other's messages on. */
export class NatsCluster implements AsyncDisposable {
  readonly #members: readonly Member[]

  private constructor(members: readonly Member[]) {
    this.#members = members
  }

  static async start(): Promise<NatsCluster> {
    const ports = await Promise.all(Array.from({ length: 2 * size }, freePort))
    const routes = ports.slice(size)
    const cluster = new NatsCluster(ports.slice(0, size).map((port, index) => new Member(port, index, routes)))
    await Promise.all(cluster.#members.map((member) => member.start()))
    return cluster
  }

  get url(): string {
    return this.#members.map(({ port }) => `nats://127.0.0.1:${port}`).join(',')
  }

  /** Restarts one server each, in lame duck mode: it accepts no new clients, and disconnects the others one by one. */
  get restarts(): readonly (() => Promise<void>)[] {
    return this.#members.map((member) => () => member.restart())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#members.map((member) => member.stop()))
  }
}

class Member {
  readonly port: number
  readonly #folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-nats-'))
  readonly #file = join(this.#folder.path, 'nats.conf')
  readonly #guard = new Guard('KILL', this.#folder.path)
  #child: ChildProcess | undefined

  constructor(port: number, index: number, routes: readonly number[]) {
    this.port = port
    const others = routes.filter((_, other) => other !== index).map((route) => `nats://127.0.0.1:${route}`)
    const lines = [
      `listen: 127.0.0.1:${port}`,
      `cluster { name: rolling, listen: 127.0.0.1:${routes[index]}, routes: [${others.join(', ')}] }`,
      'lame_duck_duration: 30s', // the shortest that it takes; with few clients it is over much earlier
      'lame_duck_grace_period: 10ms',
    ]
    writeFileSync(this.#file, lines.join('\n'))
  }

  async start(): Promise<void> {
    const child = spawn(natsProgram(), ['-c', this.#file], { stdio: ['ignore', 'ignore', 'pipe'] })
    this.#child = child
    this.#guard.watch(child)
    await lineOf(child.stderr, /Server is ready/, 'nats-server')
  }

  async restart(): Promise<void> {
    this.#child?.kill('SIGUSR2')
    if (this.#child !== undefined) await ended(this.#child)
    await this.start()
  }

  async stop(): Promise<void> {
    this.#child?.kill('SIGKILL')
    if (this.#child !== undefined) await ended(this.#child)
    this.#guard.release()
    this.#folder.remove()
  }
}
