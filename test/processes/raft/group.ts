import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Membership, RaftSettings, ReplicaId } from '@verdict/raft'
import { connectNats, type NatsBus } from '@verdict/runtime'
import { type NatsServer, startNats } from '../../../infra/servers/nats.ts'
import { ReplicaProcess, type ReplicaProcessOptions } from './replica-process.ts'
import { type Question, type Reply, requestSubject, type Status } from './wire.ts'

const founders = ['n1', 'n2', 'n3'] as ReplicaId[]
/** A replica that is up answers within this, on a machine that is busy with other things too. */
const answerTimeoutMs = 1_000
const pollMs = 10
/** Whatever a group is waited for happens within this, or never. */
const patienceMs = 60_000

export interface GroupOptions {
  readonly machine: 'ledger' | 'registers'
  /** `raft` by default. */
  readonly consensus?: ReplicaProcessOptions['consensus']
  readonly settings?: Partial<RaftSettings>
  /** Where the store of one of them is, when it is not beside the others. */
  readonly storeFolders?: Readonly<Partial<Record<string, string>>>
  readonly environment?: Readonly<Record<string, string>>
}

/** Three replicas as separate processes, with a dedicated NATS server. */
export class Group implements AsyncDisposable {
  readonly nats: NatsServer
  /** The test's own connection, for proposals and requests. */
  readonly bus: NatsBus
  readonly replicas = new Map<ReplicaId, ReplicaProcess>()
  readonly #folder: string
  readonly #options: GroupOptions
  readonly #answers: string
  readonly #pending = new Map<string, (reply: Reply) => void>()
  #questions = 0

  private constructor(nats: NatsServer, bus: NatsBus, options: GroupOptions) {
    this.nats = nats
    this.bus = bus
    this.#options = options
    this.#folder = mkdtempSync(join(tmpdir(), 'verdict-raft-'))
    this.#answers = `test.answers.${process.pid}`
    bus.subscribe(`${this.#answers}.*`, ({ subject, payload }) => {
      this.#pending.get(subject)?.(JSON.parse(Buffer.from(payload).toString()) as Reply)
    })
  }

  static async start(options: GroupOptions): Promise<Group> {
    const nats = await startNats()
    const group = new Group(nats, await connectNats({ servers: nats.url, name: 'tester' }), options)
    try {
      await Promise.all(founders.map((id) => group.#start(id, founders)))
    } catch (error) {
      await group[Symbol.asyncDispose]()
      throw error
    }
    return group
  }

  get pids(): readonly number[] {
    return [...this.replicas.values()].flatMap(({ service: { pid } }) => (pid === undefined ? [] : [pid]))
  }

  /**
   * Starts an empty replica, which the group does not know until it is added. `natsUrl` is its own address of the
   * server.
   */
  async join(id: ReplicaId, natsUrl?: string): Promise<ReplicaProcess> {
    return this.#start(id, [], natsUrl)
  }

  /** Bytes of the files in a replica's folder, those of its state images apart. */
  bytesOf(id: ReplicaId): { readonly store: number; readonly stateImages: number } {
    const files = readdirSync(this.#folderOf(id), { recursive: true, withFileTypes: true }).filter((file) =>
      file.isFile(),
    )
    const sum = (isStateImage: boolean): number =>
      files
        .filter(({ parentPath }) => parentPath.includes('snapshot-') === isStateImage)
        .reduce(
          (bytes, { parentPath, name }) =>
            bytes + (statSync(join(parentPath, name), { throwIfNoEntry: false })?.size ?? 0),
          0,
        )
    return { store: sum(false), stateImages: sum(true) }
  }

  replica(id: ReplicaId): ReplicaProcess {
    const replica = this.replicas.get(id)
    if (replica === undefined) throw new Error(`The group has no replica ${id}.`)
    return replica
  }

  /** The status of a replica, or undefined if it does not answer. */
  async status(id: ReplicaId): Promise<Status | undefined> {
    const reply = await this.#request(id, { kind: 'status' }, answerTimeoutMs)
    return reply?.kind === 'done' ? (reply.value as Status) : undefined
  }

  /** The leader, once all other running members follow it. */
  async leader(): Promise<Status & { readonly id: ReplicaId }> {
    return this.until('one leads, and all others follow it', async () => {
      const running = [...this.replicas.values()].filter(({ service }) => service.isRunning)
      const all = await Promise.all(running.map(async ({ id }) => ({ id, status: await this.status(id) })))
      const leader = all.find(({ status }) => status?.role === 'leader')
      if (leader?.status === undefined) return undefined
      const { term, membership } = leader.status
      const members = all.filter(({ id }) => [...membership.voters, ...membership.learners].includes(id))
      const isAgreed = members.every(({ status }) => status?.leader === leader.id && status.term === term)
      return isAgreed ? { ...leader.status, id: leader.id } : undefined
    })
  }

  /** Sends a request to the leader, and retries after temporary refusals. */
  async change(kind: 'add' | 'remove' | 'transfer', replica: ReplicaId): Promise<Membership> {
    return this.until(`"${kind} ${replica}" is done`, async () => {
      const { id } = await this.leader()
      const reply = await this.#request(id, { kind, replica }, patienceMs)
      return reply?.kind === 'done' ? ((reply.value ?? { voters: [], learners: [] }) as Membership) : undefined
    })
  }

  /** The whole ledger of a replica, once it has applied everything that was committed before. */
  async ledgerOf(id: ReplicaId): Promise<ReadonlyMap<string, number>> {
    const appliedIndex = await this.until('the leader is confirmed', async () => {
      const reply = await this.#request((await this.leader()).id, { kind: 'confirm' }, answerTimeoutMs)
      return reply?.kind === 'done' ? (reply.value as number) : undefined
    })
    const ledger = new Map<string, number>()
    for (let after = ''; ;) {
      const page = await this.until(`${id} has applied everything`, async () => {
        const reply = await this.#request(id, { kind: 'list', after, appliedIndex }, answerTimeoutMs)
        return reply?.kind === 'done' ? (reply.value as [string, number][]) : undefined
      })
      for (const [command, times] of page) ledger.set(command, times)
      const last = page.at(-1)
      if (last === undefined) return ledger
      after = last[0]
    }
  }

  /** Polls until there is a result. @throws Error that names what was awaited. */
  async until<T>(what: string, look: () => Promise<T | undefined | false>): Promise<T> {
    for (const endMs = performance.now() + patienceMs; performance.now() < endMs; await pause(pollMs)) {
      const found = await look()
      if (found !== undefined && found !== false) return found
    }
    throw new Error(`Not seen within ${patienceMs / 1_000} s: ${what}. The logs are in ${this.#folder}.`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const replica of this.replicas.values()) replica.resume()
    await Promise.all([...this.replicas.values()].map(({ service }) => service.terminate()))
    await this.bus.close()
    await this.nats.stop()
    rmSync(this.#folder, { recursive: true, force: true })
  }

  #folderOf(id: ReplicaId): string {
    return this.#options.storeFolders?.[id] ?? join(this.#folder, id)
  }

  async #start(id: ReplicaId, members: readonly ReplicaId[], natsUrl = this.nats.url): Promise<ReplicaProcess> {
    const { storeFolders: _, ...options } = this.#options
    const replica = await ReplicaProcess.start({
      ...options,
      id,
      members,
      natsUrl,
      storeFolder: this.#folderOf(id),
      logFolder: this.#folder,
    })
    this.replicas.set(id, replica)
    return replica
  }

  async #request(id: ReplicaId, question: Question, timeoutMs: number): Promise<Reply | undefined> {
    const replyTo = `${this.#answers}.${++this.#questions}`
    const { promise, resolve } = Promise.withResolvers<Reply | undefined>()
    this.#pending.set(replyTo, resolve)
    const timer = setTimeout(resolve, timeoutMs, undefined)
    this.bus.publish(requestSubject(id), Buffer.from(JSON.stringify(question)), {
      replyTo,
      onNoResponders: () => resolve(undefined),
    })
    try {
      return await promise
    } finally {
      clearTimeout(timer)
      this.#pending.delete(replyTo)
    }
  }
}
