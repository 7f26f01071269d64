import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { AddedReplica } from '@verdict/cli'
import { systemRandom } from '@verdict/runtime'
import { expect } from 'vitest'
import { type NatsServer, startNats } from '../../../infra/servers/nats.ts'
import type { Process } from '../../../infra/servers/process.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import { runProgram } from '../../../packages/cli/src/program.ts'
import { withGroupClient } from '../../../packages/cli/src/requests/connection.ts'

/** Commands that send no request. */
const offline: readonly (string | undefined)[] = ['init', 'save', 'restore']

/** The machines of a group, as folders: each replica is a process on the store under its name. */
export class Machines implements AsyncDisposable {
  readonly folder: string = mkdtempSync(join(tmpdir(), 'verdict-members-'))
  readonly nats: NatsServer
  /** Each test has services of the same names. */
  readonly namespace: string = `members-${randomBytes(4).toString('hex')}`
  readonly #replicas = new Map<string, Process>()

  static begin(...names: string[]): Promise<Machines> {
    return Machines.beginOn('raft', ...names)
  }

  /** Makes and starts a group that agrees by this algorithm. */
  static async beginOn(consensus: 'raft' | 'paxos', ...names: string[]): Promise<Machines> {
    const site = new Machines(await startNats())
    const group = ['--name', 'main', '--replicas', names.join(','), '--folder', site.folder]
    await site.command('group', 'init', ...group, '--consensus', consensus)
    await Promise.all(names.map((name) => site.start(name)))
    return site
  }

  private constructor(nats: NatsServer) {
    this.nats = nats
  }

  get place(): { readonly servers: string; readonly namespace: string } {
    return { servers: this.nats.url, namespace: this.namespace }
  }

  /** Runs a command that has to succeed, and returns what it prints. */
  async command<T>(...args: string[]): Promise<T> {
    const connectionArgs = offline.includes(args[1]) ? [] : ['--servers', this.nats.url, '--namespace', this.namespace]
    let [out, err] = ['', '']
    const terminal = {
      out: (text: string) => {
        out += text
      },
      err: (text: string) => {
        err += text
      },
      paint: (_: string, text: string) => text,
    }
    const context = { terminal, wallMs: Date.now, random: systemRandom, withGroupClient }
    const code = await runProgram([...args, ...connectionArgs, '--json'], '1.2.3', context)
    expect({ code, err }, args.join(' ')).toMatchObject({ code: 0 })
    return JSON.parse(out) as T
  }

  /** Starts the replica of a name on the store that lies under it, as a supervisor would. */
  async start(name: string): Promise<void> {
    const replica = replicaInGroup(this.folder, name, {
      VERDICT_NAMESPACE: this.namespace,
      VERDICT_NATS_URL: this.nats.url,
    })
    this.#replicas.set(name, replica)
    await replica.start()
  }

  /** Adds a replica, and starts it. */
  async add(name: string): Promise<string> {
    const { replica } = await this.command<AddedReplica>('group', 'add', name, '--folder', this.folder)
    await this.start(name)
    return replica
  }

  /** Ends a replica without a warning. */
  async kill(name: string): Promise<void> {
    await this.#replicas.get(name)?.kill()
  }

  /** A replica stands still for so long, and goes on as if nothing had happened. */
  async freeze(name: string, forMs: number): Promise<void> {
    const pid = this.#replicas.get(name)?.pid
    if (pid === undefined) return
    process.kill(pid, 'SIGSTOP')
    await pause(forMs)
    process.kill(pid, 'SIGCONT')
  }

  /** Ends a replica without a warning, and its disk is gone. */
  async lose(name: string): Promise<void> {
    await this.kill(name)
    rmSync(join(this.folder, name), { recursive: true })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#replicas.values()].map((replica) => replica.kill()))
    await this.nats.stop()
    rmSync(this.folder, { recursive: true, force: true })
  }
}
