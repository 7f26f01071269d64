import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { makeToken, type Token } from '@verdict/protocol'
import { systemRandom } from '@verdict/runtime'
import { debianProgram } from '../../../../infra/servers/programs.ts'
import type { Write } from '../common/closed-loop.ts'
import { Etcd } from '../common/etcd.ts'
import { connectCreating, type Put } from '../common/etcd-client.ts'
import type { Roles, System } from './system.ts'

/** With a random token, a key is as long as a transaction id. */
const keyPrefix = 'main_aaaaaaaaaaaaa_aaaaaab_orders_o'
/** About the size of a digest, an outcome, and the names, instances and tokens of two branches. */
const value = randomBytes(150)
/** etcd limits the streams of one connection. */
const connections = 4

/** Three members of etcd with TLS. A decision is one transaction that creates a key if it is absent. */
export class EtcdSystem implements System {
  readonly name = 'etcd'
  readonly repeats = { prepares: 0, commits: 0 }
  readonly #etcd: Etcd
  #target: { readonly url: string; readonly create: Put } | undefined
  #created = 0
  #failed = 0

  private constructor(etcd: Etcd) {
    this.#etcd = etcd
  }

  /** Starts a system that ends with the stack. */
  static async start(stack: AsyncDisposableStack, folder: string): Promise<EtcdSystem> {
    const program = debianProgram('etcd-server', 'usr/bin/etcd')
    console.log(execFileSync(program, ['--version'], { encoding: 'utf8' }).split('\n', 1)[0])
    mkdirSync(folder)
    const system = new EtcdSystem(stack.adopt(await Etcd.start(program, folder, 3, 'tls'), (etcd) => etcd.stop()))
    await system.roles()
    return system
  }

  readonly decide: Write = (whenAnswered) => {
    const key = Buffer.from(keyPrefix + makeToken<Token>(systemRandom.bytes(12)))
    this.#target?.create(key, value, (isDone) => {
      if (isDone) this.#created += 1
      else this.#failed += 1
      whenAnswered(isDone)
    })
  }

  /** Also connects the load to the leader, where a write needs no further hop. */
  async roles(): Promise<Roles> {
    const { pid, url, term } = await this.#etcd.leader()
    if (url !== this.#target?.url)
      this.#target = { url, create: await connectCreating(url, connections, this.#etcd.authority) }
    return { leader: pid, followers: this.#etcd.pids.filter((other) => other !== pid), nats: [], term }
  }

  async audit(): Promise<void> {
    const everyKey = btoa('\0')
    const range = { key: everyKey, range_end: everyKey, count_only: true }
    const keys = Number((await this.#etcd.request<{ count?: string }>('kv/range', range)).count ?? 0)
    // A write that has timed out may still have created its key.
    if (keys < this.#created || keys > this.#created + this.#failed)
      throw new Error(`etcd has confirmed ${this.#created} writes, but has ${keys} keys.`)
  }

  async storedBytes(): Promise<number> {
    const { dbSizeInUse } = await this.#etcd.request<{ dbSizeInUse: string }>('maintenance/status')
    return Number(dbSizeInUse) / this.#created
  }
}
