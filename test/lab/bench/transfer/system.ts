import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import type { Leader } from '../../../../infra/servers/cluster.ts'
import { nodeCommand, Process } from '../../../../infra/servers/process.ts'
import { root } from '../common/checkout.ts'
import { type Coordinators, type NatsAddress, startMeasured } from '../common/coordinators.ts'
import { dbosVersion } from '../common/dbos-version.ts'
import { Generator, type Measured, type Round } from '../common/generator-process.ts'
import { CpuTimes, flushProbeUs } from '../common/machine.ts'
import { banks, callsMade } from './bank.ts'
import { type BankDatabase, type BankStore, postgresStore } from './bank-store.ts'

/** V8 has compiled most of what is hot once so many have gone through: before, a transfer costs up to twice the CPU. */
export const warmUpTransfers = 10_000
/** The warm-up runs with many in flight, in turns of this length. */
const [warmUpInFlight, warmUpTurnMs] = [64, 2_000]
const longestRunMs = 60_000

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

/** How the names of processes begin, by what they are counted as. */
const prefixes = {
  clientMs: 'client',
  banksMs: 'bank-',
  replicasMs: 'coordinator-',
  postgresMs: 'postgres-',
  natsMs: 'nats-server',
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
  /** Whether the load comes from this checkout, even if the other programs do not. */
  readonly hasOwnGenerator?: boolean
  /** Other processes whose CPU is also reported separately. */
  readonly beside?: ReadonlyMap<string, number>
  /** Where the banks store their money. The default is PostgreSQL. */
  readonly store?: BankStore
  /** The number of Verdict's replicas or servers. The default is 3. */
  readonly replicas?: 1 | 3
}

/**
 * One of those that are compared: two PostgreSQL servers, two banks, a generator, and for Verdict its replicas.
 */
export class System {
  readonly databases: readonly BankDatabase[]
  readonly #coordinators: Coordinators
  readonly #services: readonly Process[]
  readonly #generator: Generator
  readonly #beside: ReadonlyMap<string, number>

  private constructor(
    coordinators: Coordinators,
    databases: readonly BankDatabase[],
    services: readonly Process[],
    generator: Generator,
    beside: ReadonlyMap<string, number>,
  ) {
    this.#coordinators = coordinators
    this.databases = databases
    this.#services = services
    this.#generator = generator
    this.#beside = beside
  }

  /** @param nats a running NATS server, or `servers` to start `verdict server` */
  static async start(
    name: 'floor' | 'saga' | 'restate' | 'baseline' | 'verdict',
    nats: NatsAddress | 'servers',
    parent: string,
    {
      environment = {},
      checkout = root,
      beside = new Map(),
      store = postgresStore,
      replicas = 3,
      hasOwnGenerator,
    }: SystemOptions = {},
  ): Promise<System> {
    if (name === 'saga') console.error(`bench: the saga runs on DBOS ${dbosVersion()}`)
    const folder = mkdtempSync(join(parent, `${name}-`))
    const databases = await Promise.all(banks.map(() => store.start()))
    const coordinators =
      nats === 'servers'
        ? await startMeasured(undefined, folder, { replicas, checkout, environment })
        : await startMeasured(nats, folder, { replicas: name === 'verdict' ? replicas : 0, checkout, environment })
    const environmentOf = async (service: string, database: number): Promise<Record<string, string>> => {
      const address = await coordinators.cluster.addressFor(service)
      const own = { NATS_URL: address, VERDICT_NATS_URL: address, DATABASE_URL: databases[database]?.url ?? '' }
      return { ...own, SYSTEM: name, ...environment }
    }
    const services = await Promise.all(
      banks.map(async (bank, index) => {
        const service = new Process({
          name: bank,
          command: nodeCommand(join(checkout, store.program)),
          environment: { ...(await environmentOf(store.services?.[index] ?? bank, index)), BANK: bank },
          logFolder: folder,
        })
        await service.start()
        return service
      }),
    )
    const home = hasOwnGenerator ? root : checkout
    const program = join(home, 'test/lab/bench/transfer/generator.ts')
    const generator = await Generator.start(program, await environmentOf('bench', 0))
    return new System(coordinators, databases, services, generator, beside)
  }

  /** Lets at least so many transfers through, so that what is measured next runs warm. */
  async warmUp(transfers: number, load: Pick<Round, 'wait' | 'work' | 'snapshotEveryMs'> = {}): Promise<void> {
    for (let done = 0; done < transfers;) done += (await this.measure(warmUpInFlight, warmUpTurnMs, load)).transfers
  }

  /** Lets exactly so many transfers through. */
  async run(transfers: number): Promise<void> {
    await this.#generator.measure({ inFlight: warmUpInFlight, warmUpMs: 0, measureMs: longestRunMs, transfers })
  }

  /** Commits this many transfers with the default `wait`, however long they take. By default, one is in flight. */
  async runExactly(transfers: number, load: Partial<Pick<Round, 'inFlight' | 'paceMs'>> = {}): Promise<void> {
    const round = { inFlight: 1, warmUpMs: 0, measureMs: Number.MAX_SAFE_INTEGER, wait: 'visible', ...load } as const
    for (let left = transfers; left > 0;) {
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
  leader(): Promise<Leader | undefined> {
    return this.#coordinators.cluster.leader()
  }

  /** Whether it runs `verdict server`, where each replica has a NATS server on its own machine. */
  get hasServers(): boolean {
    return this.#coordinators.cluster.natsUrl === undefined
  }

  /** The replicas and their NATS servers, by name. */
  get group(): ReadonlyMap<string, number> {
    return this.#coordinators.pids
  }

  /** @param load what the client does, unless it is a transfer with `wait: 'decided'` */
  async measure(
    inFlight: number,
    measureMs: number,
    load: Pick<
      Round,
      'wait' | 'work' | 'accounts' | 'hasOwnAccounts' | 'isShortTurn' | 'item' | 'snapshotEveryMs'
    > = {},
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
    const taken = (...pids: readonly number[]): number => after.of(...pids) - before.of(...pids)
    // Transfers of the warm-up cost CPU too: the whole time is counted against the whole time's transfers.
    const transfers = load.isShortTurn ? measured.committed : perSecond * seconds
    const per1000 = (cpuSeconds: number): number => (cpuSeconds / transfers) * 1_000
    // The NATS of a server is not in the tree of this process.
    const ours = taken(process.pid, ...this.group.values())
    const cpuOf = new Map(this.#processes().map(([name, pid]) => [name, per1000(taken(pid))]))
    const msOf = (part: keyof typeof prefixes): number =>
      [...cpuOf].reduce((sum, [name, ms]) => (name.startsWith(prefixes[part]) ? sum + ms : sum), 0)
    return {
      ...measured,
      // The other systems of a run are idle meanwhile, but their heartbeats must not be charged to this one.
      cpuSecondsPer1000: per1000(taken(...this.pids.values())),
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
    await Promise.all(this.#services.map((service) => service.terminate()))
    await this.#coordinators.cluster.stop()
    await Promise.all(this.databases.map((database) => database.stop()))
  }

  #processes(): [name: string, pid: number][] {
    const { pid = 0 } = this.#generator
    return [
      ['client', pid],
      ...this.#services.map(({ name, pid = 0 }) => [name, pid] as [string, number]),
      ...this.databases.map(({ pid = 0 }, index) => [`postgres-${banks[index]}`, pid] as [string, number]),
      ...this.group,
      ...this.#beside,
    ]
  }
}
