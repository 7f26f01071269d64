import { execFile } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { join, relative } from 'node:path'
import { promisify } from 'node:util'
import type { NatsServer } from '../../../infra/servers/nats.ts'
import { Service } from '../../../infra/shop/service-process.ts'
import { banks, callsMade } from './bank.ts'
import { type BankDatabase, type BankStore, postgresStore } from './bank-store.ts'
import { programIn } from './checkout.ts'
import { Generator, type Measured, type Round } from './generator-process.ts'
import { CpuTimes, flushProbeUs } from './machine.ts'

const root = join(import.meta.dirname, '..', '..', '..')
const replicaNames = ['n1', 'n2', 'n3'] as const
/** V8 has compiled most of what is hot once so many have gone through: before, a transfer costs up to twice the CPU. */
export const warmUpTransfers = 10_000
/** The warm-up runs with many in flight, in turns of this length. */
const [warmUpInFlight, warmUpTurnMs] = [64, 2_000]
const longestRunMs = 60_000

type NatsAddress = Pick<NatsServer, 'url' | 'pid'>

/** What was measured of one system at one load. */
export interface Figures {
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly cpuSecondsPer1000: number
  /** Milliseconds of CPU for a transfer: of the load, both banks, all replicas, both database servers, and NATS. */
  readonly clientMs: number
  readonly banksMs: number
  readonly replicasMs: number
  readonly postgresMs: number
  readonly natsMs: number
  /** Context switches of the whole machine for a transfer. */
  readonly switches: number
  readonly flushProbeUs: number
  /** CPU seconds that processes not of this benchmark took for each second of it. */
  readonly foreignCpu: number
}

/** Processes by what they are counted as. */
const parts = {
  clientMs: ['client'],
  banksMs: banks,
  replicasMs: replicaNames.map((name) => `coordinator-${name}`),
  postgresMs: banks.map((bank) => `postgres-${bank}`),
  natsMs: ['nats-server'],
} as const

/** What was measured, and of how much. */
export interface Measurement extends Figures, Pick<Measured, 'maxMs' | 'snapshots'> {
  /** Of the whole time, the warm-up included, at the measured rate. */
  readonly transfers: number
  /** The transfers that failed. */
  readonly refused: number
  /** CPU seconds per 1,000 transfers of single processes, by their names. */
  readonly cpuOf: ReadonlyMap<string, number>
}

export interface SystemOptions {
  /** Variables for services, replicas and generator, beside those that they need. */
  readonly environment?: Readonly<Record<string, string>>
  /** A checkout whose programs are measured instead of ours. */
  readonly checkout?: string
  /** Other processes whose CPU is also reported separately. */
  readonly beside?: ReadonlyMap<string, number>
  /** Where the banks store their money. The default is PostgreSQL. */
  readonly store?: BankStore
}

/**
 * One of those that are compared: two PostgreSQL servers, two banks, a generator, and for Verdict three replicas.
 */
export class System {
  readonly databases: readonly BankDatabase[]
  readonly #nats: NatsAddress
  readonly #services: readonly Service[]
  readonly #generator: Generator
  readonly #beside: ReadonlyMap<string, number>

  private constructor(
    nats: NatsAddress,
    databases: readonly BankDatabase[],
    services: readonly Service[],
    generator: Generator,
    beside: ReadonlyMap<string, number>,
  ) {
    this.#nats = nats
    this.databases = databases
    this.#services = services
    this.#generator = generator
    this.#beside = beside
  }

  static async start(
    name: 'floor' | 'saga' | 'verdict',
    nats: NatsAddress,
    parent: string,
    { environment = {}, checkout = root, beside = new Map(), store = postgresStore }: SystemOptions = {},
  ): Promise<System> {
    const folder = mkdtempSync(join(parent, `${name}-`))
    const databases = await Promise.all(banks.map(() => store.start()))
    const common = { NATS_URL: nats.url, SYSTEM: name, ...environment }
    const service = (of: string, path: string, own: Readonly<Record<string, string>>): Service =>
      new Service({
        name: of,
        program: join(relative(root, checkout), programIn(checkout, path)),
        environment: { ...common, ...own },
        logFolder: folder,
      })
    const replicas = name === 'verdict' ? await initialiseGroup(nats, folder, checkout) : []
    const urls = databases.map(({ url }) => url)
    const services = [
      ...replicas.map(([replica, own]) => service(replica, 'services/coordinator/src/main.ts', own)),
      ...urls.map((url, index) => {
        const bank = banks[index] ?? ''
        return service(bank, store.program, { DATABASE_URL: url, BANK: bank })
      }),
    ]
    await Promise.all(services.map((started) => started.start()))
    const program = join(checkout, programIn(checkout, 'test/lab/bench/generator.ts'))
    const generator = await Generator.start(program, { ...common, DATABASE_URL: urls[0] ?? '' })
    return new System(nats, databases, services, generator, beside)
  }

  /** Lets at least so many transfers through, so that what is measured next runs warm. */
  async warmUp(transfers: number, load: Pick<Round, 'wait' | 'work' | 'snapshotEveryMs'> = {}): Promise<void> {
    for (let done = 0; done < transfers; ) done += (await this.measure(warmUpInFlight, warmUpTurnMs, load)).transfers
  }

  /** Lets exactly so many transfers through. */
  async run(transfers: number): Promise<void> {
    await this.#generator.measure({ inFlight: warmUpInFlight, warmUpMs: 0, measureMs: longestRunMs, transfers })
  }

  /** Commits this many transfers with the default `wait`, however long they take. By default, one is in flight. */
  async runExactly(transfers: number, load: Partial<Pick<Round, 'inFlight' | 'paceMs'>> = {}): Promise<void> {
    const round = { inFlight: 1, warmUpMs: 0, measureMs: Number.MAX_SAFE_INTEGER, wait: 'visible', ...load } as const
    for (let left = transfers; left > 0; ) {
      const { committed } = await this.#generator.measure({ ...round, transfers: left })
      if (committed === 0) throw new Error(`None of ${left} transfers committed.`)
      left -= committed
    }
  }

  /** Begins so many transfers at once, and returns their rate until the last has ended. */
  async burst(transfers: number, load: Partial<Round>): Promise<Pick<Measured, 'perSecond' | 'refused'>> {
    const startedMs = performance.now()
    const round = { ...load, inFlight: transfers, warmUpMs: 0, measureMs: longestRunMs, transfers }
    const { committed, refused } = await this.#generator.measure(round)
    return { perSecond: (1_000 * committed) / (performance.now() - startedMs), refused }
  }

  /** The ids of all processes, by name. */
  get pids(): ReadonlyMap<string, number> {
    return new Map(this.#processes())
  }

  /** The process that reports itself as the leader, if there is one. */
  async leader(): Promise<{ readonly name: string; readonly term: number } | undefined> {
    for (const { name, port } of this.#services.filter((service) => parts.replicasMs.includes(service.name))) {
      const response = await fetch(`http://127.0.0.1:${port}/status`)
      const { role, term } = (await response.json()) as { role: string; term: number }
      if (role === 'leader') return { name, term }
    }
    return undefined
  }

  /** The replicas and their NATS server, by name. */
  get group(): ReadonlyMap<string, number> {
    const members: readonly string[] = [...parts.replicasMs, ...parts.natsMs]
    return new Map(this.#processes().filter(([name]) => members.includes(name)))
  }

  /** @param load what the client does, unless it is a transfer with `wait: 'decided'` */
  async measure(
    inFlight: number,
    measureMs: number,
    load: Pick<Round, 'wait' | 'work' | 'accounts' | 'hasOwnAccounts' | 'snapshotEveryMs'> = {},
  ): Promise<Measurement> {
    const probe = flushProbeUs()
    const before = CpuTimes.read()
    const startedMs = performance.now()
    const warmUpMs = measureMs / 5
    const measured = await this.#generator.measure({ inFlight, warmUpMs, measureMs, ...load })
    const { perSecond, refused } = measured
    const seconds = (performance.now() - startedMs) / 1_000
    // Calls that wait cost CPU, too.
    if (load.work === 'deferring') await callsMade(this.databases.map(({ url }) => url))
    const after = CpuTimes.read()
    if (refused > 0) console.error(`bench: ${refused} transfers were refused`)
    const taken = (pid: number): number => after.of(pid) - before.of(pid)
    // Transfers of the warm-up cost CPU too: the whole time is counted against the whole time's transfers.
    const transfers = perSecond * seconds
    const per1000 = (cpuSeconds: number): number => (cpuSeconds / transfers) * 1_000
    const ours = taken(process.pid)
    const cpuOf = new Map(this.#processes().map(([name, pid]) => [name, per1000(taken(pid))]))
    const msOf = (part: keyof typeof parts): number =>
      parts[part].reduce((sum, name) => sum + (cpuOf.get(name) ?? 0), 0)
    return {
      ...measured,
      cpuSecondsPer1000: per1000(ours),
      clientMs: msOf('clientMs'),
      banksMs: msOf('banksMs'),
      replicasMs: msOf('replicasMs'),
      postgresMs: msOf('postgresMs'),
      natsMs: msOf('natsMs'),
      switches: (after.contextSwitches - before.contextSwitches) / transfers,
      flushProbeUs: probe,
      foreignCpu: Math.max(0, after.machine - before.machine - ours) / seconds,
      transfers,
      cpuOf,
    }
  }

  async stop(): Promise<void> {
    await this.#generator.stop()
    await Promise.all(this.#services.map((service) => service.stop()))
    await Promise.all(this.databases.map((database) => database.stop()))
  }

  #processes(): [name: string, pid: number][] {
    const { pid = 0 } = this.#generator
    return [
      ['client', pid],
      ...this.#services.map(({ name, pid = 0 }) => [name, pid] as [string, number]),
      ...this.databases.map(({ pid = 0 }, index) => [`postgres-${banks[index]}`, pid] as [string, number]),
      ['nats-server', this.#nats.pid ?? 0],
      ...this.#beside,
    ]
  }
}

/** A group alone: its replicas, started. */
export async function startGroup(nats: NatsAddress, folder: string): Promise<readonly Service[]> {
  const replicas = (await initialiseGroup(nats, folder, root)).map(
    ([name, environment]) =>
      new Service({ name, program: 'services/coordinator/src/main.ts', environment, logFolder: folder }),
  )
  await Promise.all(replicas.map((replica) => replica.start()))
  return replicas
}

/** Creates a group with the programs of a checkout, and returns how each of its replicas is started. */
async function initialiseGroup(
  nats: NatsAddress,
  folder: string,
  checkout: string,
): Promise<[name: string, environment: Record<string, string>][]> {
  const group = join(folder, 'group')
  const args = ['group', 'init', '--name', 'main', '--replicas', replicaNames.join(','), '--folder', group]
  const cli = join(checkout, 'packages', 'cli', 'src', 'main.ts')
  await promisify(execFile)(process.execPath, ['--conditions=@verdict/source', cli, ...args], { cwd: checkout })
  return replicaNames.map((name) => [
    `coordinator-${name}`,
    {
      VERDICT_REPLICA: name,
      VERDICT_GROUP_FILE: join(group, 'manifest.json'),
      VERDICT_DATA_FOLDER: join(group, name),
      VERDICT_NATS_URL: nats.url,
      VERDICT_HTTP_PORT: '0',
    },
  ])
}
