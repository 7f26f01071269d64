import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Status } from '../../../infra/servers/member.ts'
import { nodeCommand } from '../../../infra/servers/process.ts'
import { comesTrue } from '../../../infra/servers/until.ts'
import { openingScript } from './bank.ts'
import { type Coordinators, preparePlainReplicas, prepareServers } from './coordinators.ts'
import { Database, type DatabaseKind } from './database.ts'
import { Disk } from './disk.ts'
import { type HostName, hostNames, type Network } from './hosts.ts'
import { Supervised, type Target } from './supervised.ts'

const root = join(import.meta.dirname, '..', '..', '..')
// Not the system's folder for temporary files: that may lie in memory, where nothing is durable.
const data = join(root, '.tools', 'data')
const megabyte = 1024 * 1024
/** Disks that can be filled: room for all of a long run, and little enough to be full within a moment. */
const diskBytes = { n3: 128 * megabyte, 'bank-b': 320 * megabyte, vault: 128 * megabyte } as const
const statusTimeoutMs = 500
const groupTimeoutMs = 60_000
const groupPollMs = 100
const openingTimeoutMs = 30_000 // a machine that is busy with other things flushes slowly

export interface SystemOptions {
  readonly network: Network
  /** Whether plain replicas run on a NATS cluster, instead of `verdict server`. */
  readonly isPlainNats: boolean
  /** Of the banks, one on each host. */
  readonly databases: readonly DatabaseKind[]
  /** How many client processes, and what each does. */
  readonly clients: number
  readonly load: {
    readonly lanes: number
    readonly accounts: number
    readonly ownAccounts: boolean
    readonly keepEvery: number
    readonly paceMs: number
    /** Whether each transfer defers a call until its commit. */
    readonly defers: boolean
  }
  /** Whether banks have two instances, on different hosts. */
  readonly withSecondInstances: boolean
  readonly withAuditor: boolean
  readonly withSmallDisks: boolean
}

/**
 * A whole system on three hosts: NATS servers, databases, replicas, participants with several instances, clients, an
 * auditor.
 */
export class System implements AsyncDisposable {
  /** Logs, ledgers and data. */
  readonly folder: string
  readonly network: Network
  readonly nats: readonly Target[]
  readonly databases: readonly Database[]
  /** The names of the participants, in the order in which transactions lock. */
  readonly banks: readonly string[]
  readonly replicas: readonly Supervised[]
  readonly participants: readonly Supervised[]
  readonly clients: readonly Supervised[]
  readonly auditors: readonly Supervised[]
  readonly disks: ReadonlyMap<string, Disk>
  /** Why no disk can be filled, if none can. */
  readonly diskHindrance: string | undefined
  readonly vaultFolder: string
  readonly #coordinators: Coordinators
  /** The id of each replica, once the group has formed. */
  #replicaIds: readonly (string | undefined)[] = []

  private constructor(
    folder: string,
    { network, clients, load, withSecondInstances, withAuditor }: SystemOptions,
    parts: {
      readonly coordinators: Coordinators
      readonly databases: readonly Database[]
      readonly disks: ReadonlyMap<string, Disk>
      readonly diskHindrance: string | undefined
    },
  ) {
    this.folder = folder
    this.network = network
    this.databases = parts.databases
    this.banks = bankNames(parts.databases)
    this.disks = parts.disks
    this.diskHindrance = parts.diskHindrance
    this.#coordinators = parts.coordinators
    this.nats = parts.coordinators.nats
    this.replicas = parts.coordinators.replicas
    const script = (name: string, at: HostName, file: string, settings: object, service: string = name): Supervised => {
      const servers = parts.coordinators.addressFor(service, at)
      return Supervised.of({
        name,
        host: network.hosts[at],
        command: nodeCommand(join(import.meta.dirname, file)),
        ready: /serving/,
        environment: { SETTINGS: JSON.stringify({ name: service, servers, banks: this.banks, ...settings }) },
        logFolder: folder,
      })
    }
    this.vaultFolder = join(this.disks.get('vault')?.folder ?? folder, 'vault')
    const bank = (name: string, number: number, at: HostName): Supervised => {
      const instance = `${name}-${number}`
      const database = this.databases.find((one) => one.name === name)
      const settings = {
        instance,
        callers: [...bankNames(this.databases), ...clientNames(clients), 'auditor'],
        accounts: load.accounts,
        witnessPath: join(folder, instance),
        ...(database === undefined ? { dataFolder: this.vaultFolder } : { databaseUrl: database.url }),
      }
      return script(instance, at, 'bank-service.ts', settings, name)
    }
    const instances = (number: 1 | 2): Supervised[] =>
      this.databases.map(({ name }, index) =>
        bank(name, number, hostNames[(index + number - 1) % hostNames.length] ?? 'a'),
      )
    this.participants = [...instances(1), bank('vault', 1, 'c'), ...(withSecondInstances ? instances(2) : [])]
    const ledgerFile = (name: string): string => join(folder, `${name}.jsonl`)
    this.clients = clientNames(clients).map((name, index) =>
      script(name, hostNames[index % hostNames.length] ?? 'a', 'client.ts', { ledgerFile: ledgerFile(name), ...load }),
    )
    this.auditors = withAuditor ? [script('auditor', 'c', 'auditor.ts', { ledgerFile: ledgerFile('auditor') })] : []
  }

  /** Starts everything, and returns when all serve. */
  static async start(options: SystemOptions): Promise<System> {
    mkdirSync(data, { recursive: true })
    const folder = mkdtempSync(join(data, 'chaos-'))
    const { hosts } = options.network
    const { disks, diskHindrance } = mountDisks(options.withSmallDisks)
    const databases = await Promise.all(
      options.databases.map((kind, index) => {
        const at = hostNames[index] ?? 'a'
        return Database.start({ name: `bank-${at}`, kind, host: hosts[at], disk: disks.get(`bank-${at}`) })
      }),
    )
    const services = [...bankNames(databases), ...clientNames(options.clients), 'auditor']
    const prepare = options.isPlainNats ? preparePlainReplicas : prepareServers
    const coordinators = await prepare({ network: options.network, folder, disks, services })
    const system = new System(folder, options, { coordinators, databases, disks, diskHindrance })
    try {
      for (const database of databases)
        await database.query(openingScript(database.kind, options.load.accounts), openingTimeoutMs)
      await startAll(coordinators.natsPrograms)
      await startAll(system.replicas)
      await system.waitForGroup()
      system.#replicaIds = (await system.#statuses()).map(({ replica }) => replica)
      await startAll(system.participants)
      await startAll([...system.clients, ...system.auditors])
      return system
    } catch (error) {
      await system[Symbol.asyncDispose]()
      throw error
    }
  }

  /** All processes that are started from here, except for the databases. */
  get programs(): readonly Supervised[] {
    return [
      ...this.#coordinators.natsPrograms,
      ...this.replicas,
      ...this.participants,
      ...this.clients,
      ...this.auditors,
    ]
  }

  /** The files in which the clients and the auditor record their results. */
  get ledgerFiles(): readonly string[] {
    return [...this.clients, ...this.auditors].map(({ name }) => join(this.folder, `${name}.jsonl`))
  }

  /** Describes each replica that is not a working voter of the whole group, with the store that it had at the start. */
  async groupProblems(): Promise<readonly string[]> {
    return (await this.#statuses()).flatMap(({ name, replica, leader, voters = [] }, index) => {
      if (replica === undefined) return [`the replica of ${name} does not run`]
      // No fault loses or copies a volume, so a server has no reason to join under a new id.
      if (replica !== (this.#replicaIds[index] ?? replica)) return [`${name} has replaced its store`]
      if (voters.length !== this.replicas.length) return [`${name} knows ${voters.length} voters`]
      return leader === undefined ? [`${name} knows no leader`] : []
    })
  }

  /** Waits until all replicas vote and know a leader. */
  async waitForGroup(): Promise<void> {
    let problems: readonly string[] = []
    const isComplete = async (): Promise<boolean> => {
      problems = await this.groupProblems()
      return problems.length === 0
    }
    if (!(await comesTrue(isComplete, groupTimeoutMs, groupPollMs)))
      throw new Error(`The group is not complete: ${problems.join('; ')}. See the logs in ${this.folder}.`)
  }

  /** The replica that considers itself leader, with its term. */
  async leader(): Promise<{ readonly program: Supervised; readonly status: Status } | undefined> {
    const status = await this.#coordinators.cluster.leader(statusTimeoutMs)
    const program = this.replicas.find(({ name }) => name === status?.member.name)
    return status && program && { program, status }
  }

  /** Ends everything at once; what lies on its disks is removed, unless it is to be kept. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.programs.map((program) => program.kill()))
    await Promise.all(this.databases.map((database) => database[Symbol.asyncDispose]()))
    for (const disk of this.disks.values()) disk[Symbol.dispose]()
  }

  /** Copies what lies on small disks beside the rest, to be looked into when they are gone. */
  keep(): void {
    for (const [name, disk] of this.disks) cpSync(disk.folder, join(this.folder, `disk-${name}`), { recursive: true })
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true })
  }

  #statuses(): Promise<readonly (Partial<Status> & { readonly name: string })[]> {
    const { members } = this.#coordinators.cluster
    return Promise.all(members.map(async (each) => ({ ...(await each.status(statusTimeoutMs)), name: each.name })))
  }
}

async function startAll(programs: readonly Supervised[]): Promise<void> {
  await Promise.all(programs.map((program) => program.start()))
}

function bankNames(databases: readonly Database[]): readonly string[] {
  return [...databases.map(({ name }) => name), 'vault']
}

function clientNames(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `client-${index}`)
}

function mountDisks(wanted: boolean): {
  readonly disks: ReadonlyMap<string, Disk>
  readonly diskHindrance: string | undefined
} {
  const disks = new Map<string, Disk>()
  if (!wanted) return { disks, diskHindrance: 'no small disks were requested' }
  for (const [name, bytes] of Object.entries(diskBytes)) {
    const disk = Disk.mount(bytes)
    if (typeof disk === 'string') return { disks, diskHindrance: disk }
    disks.set(name, disk)
  }
  return { disks, diskHindrance: undefined }
}
