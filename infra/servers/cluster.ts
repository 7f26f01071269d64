import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Group, Member, type Placement, peersOf, type StartOptions, type Status } from './member.ts'
import { whyNoNatsServer } from './nats.ts'
import { freePorts } from './port.ts'
import type { Environment } from './process.ts'
import { comesTrue } from './until.ts'
import { verdict } from './verdict.ts'

const shownLines = 40 // of each member, in the message of a failure

export interface ClusterOptions {
  /** Runs plain replicas on this NATS, instead of `verdict server`. */
  readonly natsUrl?: string | undefined
  /** The algorithm of plain replicas. The default is Raft, which servers always use. */
  readonly consensus?: 'raft' | 'paxos' | undefined
  /** How long the group keeps settled transactions. */
  readonly retentionMs?: number | undefined
  /** The folder for the data. The default is a temporary folder, which is removed with the cluster. */
  readonly folder?: string
  /** A folder that gets a log file for each member. */
  readonly logFolder?: string
  /** Gives a member a host, or another port or volume. */
  readonly placementOf?: (name: string) => Partial<Placement>
  /** Runs the commands that create the group and its tokens, for example with another version or on a host. */
  readonly verdict?: (environment: Environment, ...args: string[]) => Promise<string>
}

/** A member that reports itself as the leader, with its status. */
export interface Leader extends Status {
  readonly member: Member
}

/** Whether `verdict server` can be used. It needs `nats-server` on Linux or macOS, and `NATS_URL` must not be set. */
export function canRunServers(): boolean {
  return process.platform !== 'win32' && !process.env['NATS_URL'] && whyNoNatsServer() === undefined
}

/**
 * A coordinator group as processes. By default it has the README's set-up: each member is a `verdict server` with its
 * own `nats-server`, TLS and tokens.
 *
 * ```ts
 * await using cluster = await Cluster.create()
 * await cluster.start()
 * const servers = await cluster.addressFor('orders')
 * ```
 */
export class Cluster implements Group, AsyncDisposable {
  readonly folder: string
  readonly logFolder: string | undefined
  readonly natsUrl: string | undefined
  /** The value of `VERDICT_SECRET` for the next starts and tokens. */
  secret = ''
  /** The members that `start` starts, and that servers have in `--peers`. */
  members: readonly Member[] = []
  readonly #created: Member[] = []
  readonly #options: ClusterOptions
  readonly #verdict: NonNullable<ClusterOptions['verdict']>

  /** A cluster without members or a secret. Most callers need `create`. */
  constructor(options: ClusterOptions = {}) {
    this.folder = options.folder ?? mkdtempSync(join(tmpdir(), 'verdict-servers-'))
    this.logFolder = options.logFolder
    this.natsUrl = options.natsUrl
    this.#options = options
    this.#verdict = options.verdict ?? verdict
  }

  /** Prepares a new group. Nothing runs until it is started. */
  static async create(names: readonly string[] = ['n1', 'n2', 'n3'], options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = new Cluster(options)
    cluster.members = await Promise.all(names.map((name) => cluster.createMember(name)))
    await cluster.prepare()
    return cluster
  }

  /** The variables with which a server or an operator's command finds this group of servers. */
  get environment(): Environment {
    return { VERDICT_SECRET: this.secret, VERDICT_PEERS: peersOf(this.members) }
  }

  /** The latest lines of all members, for the message of a failure. */
  get logs(): string {
    return this.#all.map(({ name, log }) => `--- ${name}\n${log.slice(-shownLines).join('\n')}`).join('\n')
  }

  /** Creates what the members need for their first start: the secret of servers, or the stores of plain replicas. */
  async prepare(): Promise<void> {
    if (this.natsUrl !== undefined) {
      await this.#initialise(this.folder)
      for (const { name, data } of this.members)
        if (data !== join(this.folder, name)) cpSync(join(this.folder, name), data, { recursive: true })
      return
    }
    this.secret = await this.#verdict({}, 'secret')
    if (this.#options.retentionMs === undefined) return
    // Servers before release 0.8 cannot set the retention, so the servers continue a group of `verdict group init`.
    const group = join(this.folder, 'group')
    await this.#initialise(group)
    for (const { name, data } of this.members)
      for (const entry of [name, 'manifest.json']) cpSync(join(group, entry), join(data, entry), { recursive: true })
  }

  /** Returns a further member, which ends with the cluster, but is not added to `members`. */
  async createMember(name: string): Promise<Member> {
    const isServer = this.natsUrl === undefined
    const port = isServer ? await freePorts() : 0
    // Two servers can have the same name, as when one replaces the other.
    const data = join(this.folder, isServer ? `${name}-${port}` : name)
    const member = new Member(this, name, { port, data, ...this.#options.placementOf?.(name) })
    this.#created.push(member)
    return member
  }

  member(name: string): Member {
    const found = this.members.find((each) => each.name === name)
    if (found === undefined) throw new Error(`The cluster has no member ${name}.`)
    return found
  }

  /** Starts all members, and waits until they are ready and one of them leads. */
  async start(options: StartOptions = {}): Promise<void> {
    for (const member of this.members) member.start(options)
    await this.ready()
    if (!(await comesTrue(async () => (await this.leader()) !== undefined)))
      throw new Error(`The coordinators have elected no leader.\n${this.logs}`)
  }

  /** Waits until all members are ready. */
  async ready(): Promise<void> {
    await Promise.all(this.members.map((member) => member.ready()))
  }

  /** The members that report themselves as the leader within the timeout, the highest term first. */
  async leaders(timeoutMs?: number): Promise<Leader[]> {
    const all = await Promise.all(this.members.map(async (member) => ({ ...(await member.status(timeoutMs)), member })))
    return all.filter((each): each is Leader => each.role === 'leader').sort((a, b) => b.term - a.term)
  }

  async leader(timeoutMs?: number): Promise<Leader | undefined> {
    return (await this.leaders(timeoutMs))[0]
  }

  /**
   * Returns the value of `VERDICT_NATS_URL` for a service or a person, with a token if it needs one.
   * @param args - Further options of `verdict token`.
   */
  async addressFor(name: string, ...args: string[]): Promise<string> {
    return this.natsUrl ?? (await this.#verdict(this.environment, 'token', name, ...args))
  }

  /** Stops all members gracefully, so that they export their telemetry and write their profiles, and then disposes. */
  async stop(): Promise<void> {
    await Promise.all(this.#all.filter(({ pid }) => pid !== undefined).map((member) => member.process.terminate()))
    await this[Symbol.asyncDispose]()
  }

  /** Kills all members. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map((member) => member.kill()))
    if (this.#options.folder === undefined) rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 })
  }

  get #all(): readonly Member[] {
    return [...new Set([...this.members, ...this.#created])]
  }

  async #initialise(folder: string): Promise<void> {
    const { consensus, retentionMs } = this.#options
    const args = ['--name', 'main', '--replicas', this.members.map(({ name }) => name).join(), '--folder', folder]
    if (consensus !== undefined) args.push('--consensus', consensus)
    if (retentionMs !== undefined) args.push('--retention-minutes', String(retentionMs / 60_000))
    await this.#verdict({}, 'group', 'init', ...args)
  }
}
