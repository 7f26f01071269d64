import { execFileSync } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { installedOrFetched } from '../../../../infra/servers/programs.ts'
import { dbosVersion } from '../common/dbos-version.ts'
import { Etcd } from '../common/etcd.ts'
import { UsageError } from '../common/options.ts'
import type { Load, Usage } from './programs/harness.ts'
import { installProject } from './projects.ts'
import type { DatabaseKind, System } from './systems.ts'

export type Figure = keyof Usage | 'cpuMs' | 'perSecond' | 'installedMiB'
export type Figures = Partial<Readonly<Record<Figure, number>>>

/** Runs and audits a load, and returns the figures of one operation. */
export type Turn = (load: Load) => Promise<Figures>

export interface Case extends Load {
  readonly title: string
  /** Each one is a row of the table. */
  readonly figures: readonly Figure[]
  /** Whether one turn takes so long that the case gets fewer rounds. */
  readonly isLong?: boolean
}

export interface Feature {
  /** The name of the peer, for each database. A peer without one for MySQL and MariaDB always runs on PostgreSQL. */
  readonly peer: { readonly postgres: string; readonly mysql?: string }
  readonly hasDatabase: boolean
  /** Runs once before the cases, so that V8 has compiled their code. */
  readonly warmUp: readonly Load[]
  readonly cases: readonly Case[]
  /** Starts what one system needs for the cases. The stack stops it. */
  start(system: System, database: DatabaseKind, stack: AsyncDisposableStack): Promise<Turn>
}

/** Starts a program that needs only its service. */
function startAlone(file: string): Feature['start'] {
  return async (system, database, stack) => {
    const service = await system.createService(database)
    const program = stack.use(await system.startProgram(file, service))
    return (load) => program.takeTurn(load, service.serverPids)
  }
}

/** Starts a program twice, as a service that calls over HTTP and as the service that it calls. */
function startPair(file: string): Feature['start'] {
  return async (system, database, stack) => {
    const [orders, stock] = [await system.createService(database), await system.createService(database)]
    const { process: server } = stack.use(await system.startProgram(file, stock, { caller: orders.name }))
    const called = { name: stock.name, url: `http://127.0.0.1:${server.port}` }
    const caller = stack.use(await system.startProgram(file, orders, { called }))
    return (load) => caller.takeTurn(load, [server.runningPid, ...orders.serverPids])
  }
}

const write: Feature = {
  peer: { postgres: '`pg`', mysql: '`mysql2`' },
  hasDatabase: true,
  warmUp: [{ workload: 'statements', count: 8_000, inFlight: 8 }],
  cases: [
    {
      title: '1 write, 8 in flight',
      figures: ['serviceCpuMs', 'memoryMiB'],
      workload: 'statements',
      count: 1_000,
      inFlight: 8,
    },
    { title: '1 write', figures: ['serviceCpuMs', 'roundTrips'], workload: 'statements', count: 200 },
    { title: '10 statements', figures: ['serviceCpuMs'], workload: 'statements', count: 60, size: 10 },
    { title: '1,000 statements', figures: ['serviceCpuMs'], workload: 'statements', count: 1, size: 1_000 },
  ],
  start: startAlone('write'),
}

const locks: Feature = {
  peer: { postgres: 'etcd', mysql: 'etcd' },
  hasDatabase: true,
  warmUp: [{ workload: 'free', count: 1_000, inFlight: 16, size: 2 }],
  cases: [
    { title: 'Lock and release', figures: ['timeMs'], workload: 'free', count: 100, size: 0 },
    { title: 'Lock, update and release', figures: ['timeMs'], workload: 'free', count: 20 },
    {
      title: 'Lock, update and release, 8 contending',
      figures: ['timeMs'],
      workload: 'contended',
      count: 40,
      inFlight: 8,
    },
    { title: 'Lock, 50 updates and release', figures: ['timeMs'], workload: 'free', count: 1, size: 50 },
  ],
  async start(system, database, stack) {
    const service = await system.createService(database)
    const more = system.isPeer ? { etcdUrl: await startEtcd(system.project.folder, stack) } : {}
    const program = stack.use(await system.startProgram('locks', service, more))
    return (load) => program.takeTurn(load, [])
  },
}

/** Starts one member, because Verdict has one server, and returns its URL. */
async function startEtcd(parent: string, stack: AsyncDisposableStack): Promise<string> {
  const program = installedOrFetched('etcd', 'etcd')
  if (program === undefined) throw new UsageError('The feature locks needs etcd or micromamba on PATH.')
  const etcd = await Etcd.start(program, mkdtempSync(join(parent, 'etcd-')), 1)
  return stack.adopt(etcd, () => etcd.stop()).leaderUrl()
}

const outbox: Feature = {
  peer: { postgres: 'graphile-worker' },
  hasDatabase: true,
  warmUp: [{ workload: 'writingBacklog', count: 1_000 }],
  // The calls that the last two cases defer stay in the table, so these cases must not precede the others.
  cases: [
    { title: 'A backlog of 20,000 calls', figures: ['cpuMs'], workload: 'idleBacklog', count: 20_000, isLong: true },
    {
      title: 'A backlog of 3,000 calls that write',
      figures: ['cpuMs'],
      workload: 'writingBacklog',
      count: 3_000,
      isLong: true,
    },
    { title: 'A backlog of 500 calls', figures: ['cpuMs'], workload: 'idleBacklog', count: 500 },
    { title: 'From a commit to its call', figures: ['timeMs'], workload: 'latency', count: 11 },
    { title: 'Deferring 1 call, 8 in flight', figures: ['cpuMs'], workload: 'defer', count: 600, inFlight: 8 },
    { title: 'Deferring 1,000 calls', figures: ['cpuMs'], workload: 'defer', count: 4, size: 1_000 },
  ],
  start: startAlone('outbox'),
}

const calls: Feature = {
  peer: { postgres: 'Plain HTTP', mysql: 'Plain HTTP' },
  hasDatabase: true,
  warmUp: [{ workload: 'small', count: 600, inFlight: 4, size: 5 }],
  cases: [
    { title: '1 HTTP call', figures: ['timeMs'], workload: 'small', count: 40 },
    { title: '100 HTTP calls in turn', figures: ['timeMs'], workload: 'small', count: 2, size: 100 },
    { title: 'An HTTP call with 400 KB each way', figures: ['cpuMs'], workload: 'large', count: 15 },
  ],
  start: startPair('calls'),
}

/** The cases of chains, with the number of chains in a turn for 1 and for 32 in flight. */
function chainCases(steps: string, alone: number, together: number): readonly Case[] {
  const common = { figures: ['perSecond', 'cpuMs'], workload: 'chain' } as const
  return [
    { ...common, title: `A chain of 3 ${steps}`, count: alone },
    { ...common, title: `A chain of 3 ${steps}, 32 in flight`, count: together, inFlight: 32 },
  ]
}

const chains: Feature = {
  peer: { postgres: 'DBOS' },
  hasDatabase: true,
  warmUp: [{ workload: 'chain', count: 1_000, inFlight: 32 }],
  cases: chainCases('local steps', 50, 200),
  start: startAlone('chains'),
}

const remoteChains: Feature = {
  peer: { postgres: 'DBOS' },
  hasDatabase: true,
  warmUp: [{ workload: 'chain', count: 320, inFlight: 32 }],
  cases: chainCases('steps in two services', 20, 128),
  start: startPair('chains'),
}

const start: Feature = {
  peer: { postgres: 'DBOS' },
  hasDatabase: true,
  warmUp: [{ workload: 'start', count: 1 }], // only the first start creates the tables
  cases: [{ title: 'Start of a service', figures: ['serviceCpuMs', 'memoryMiB'], workload: 'start', count: 1 }],
  async start(system, database) {
    const service = await system.createService(database)
    return async () => {
      await using program = await system.startProgram('start', service)
      return program.usage
    }
  },
}

const command: Feature = {
  peer: { postgres: 'An empty Node' },
  hasDatabase: false,
  warmUp: [],
  cases: [{ title: '`verdict --help`', figures: ['cpuMs'], workload: 'help', count: 1 }],
  start: async (system) => async () => {
    const words = [process.execPath, ...(system.isPeer ? ['--eval', '0'] : [system.bin, '--help'])]
    const env = { PATH: process.env['PATH'], LC_ALL: 'C' }
    const output = execFileSync('bash', ['--norc', '-c', '"$@" && times', 'bash', ...words], { env, encoding: 'utf8' })
    if (!system.isPeer && !/\bserver\b/.test(output)) throw new Error(`The help does not list the commands:\n${output}`)
    // The last line of `times` has the user and system time of the shell's children.
    const [, user, kernel] = /0m([\d.]+)s 0m([\d.]+)s\n$/.exec(output) ?? []
    return { cpuMs: (Number(user) + Number(kernel)) * 1_000 }
  },
}

const size: Feature = {
  peer: { postgres: 'DBOS' },
  hasDatabase: false,
  warmUp: [],
  cases: [{ title: 'The package', figures: ['installedMiB'], workload: 'size', count: 1, isLong: true }],
  async start({ isPeer, project }) {
    const name = isPeer ? '@dbos-inc/dbos-sdk' : 'verdict'
    const { folder, installedMiB } = isPeer ? installProject(`${name}@${dbosVersion()}`, project.folder) : project
    execFileSync(process.execPath, ['--require', name, '--eval', '0'], { cwd: folder }) // the installation is complete
    return async () => ({ installedMiB })
  },
}

/** The features by the names that `--only` accepts. */
export const features = {
  locks,
  outbox,
  chains,
  'remote-chains': remoteChains,
  write,
  calls,
  start,
  command,
  size,
} as const
