import { randomBytes } from 'node:crypto'
import { rmSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import type { AddedReplica } from '@verdict/cli'
import { systemRandom } from '@verdict/runtime'
import { expect } from 'vitest'
import { Cluster, type ClusterOptions } from '../../../infra/servers/cluster.ts'
import { type NatsServer, startNats } from '../../../infra/servers/nats.ts'
import { runProgram } from '../../../packages/cli/src/program.ts'
import { withGroupClient } from '../../../packages/cli/src/requests/connection.ts'

type Consensus = ClusterOptions['consensus']

/** Commands that send no request. */
const offline: readonly (string | undefined)[] = ['init', 'save', 'restore']

/** Plain replicas on a NATS server of their own, with the commands by which an operator changes the group. */
export class OperatedCluster extends Cluster {
  readonly nats: NatsServer
  /** Each test has services of the same names. */
  readonly namespace: string = `members-${randomBytes(4).toString('hex')}`

  /** Creates and starts a group. */
  static async begin(names: readonly string[], consensus: Consensus = 'raft'): Promise<OperatedCluster> {
    const site = new OperatedCluster(await startNats(), consensus)
    site.members = await Promise.all(names.map((name) => site.createMember(name)))
    await site.prepare()
    await Promise.all(names.map((name) => site.startReplica(name)))
    return site
  }

  private constructor(nats: NatsServer, consensus: Consensus) {
    super({ natsUrl: nats.url, consensus })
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
  async startReplica(name: string): Promise<void> {
    await this.member(name)
      .start({ environment: { VERDICT_NAMESPACE: this.namespace } })
      .ready()
  }

  /** Adds a replica, and starts it. */
  async add(name: string): Promise<string> {
    const { replica } = await this.command<AddedReplica>('group', 'add', name, '--folder', this.folder)
    this.members = [...this.members, await this.createMember(name)]
    await this.startReplica(name)
    return replica
  }

  /** A replica stands still for so long, and goes on as if nothing had happened. */
  async freeze(name: string, forMs: number): Promise<void> {
    this.member(name).freeze()
    await pause(forMs)
    this.member(name).thaw()
  }

  /** Ends a replica without a warning, and its disk is gone. */
  async lose(name: string): Promise<void> {
    await this.member(name).kill()
    rmSync(this.member(name).data, { recursive: true })
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await super[Symbol.asyncDispose]()
    await this.nats.stop()
  }
}
