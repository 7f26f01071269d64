/**
 * The log, on Raft or Paxos: three replicas as processes on one machine, durable, written to by a client process over
 * NATS. Beside it, in turns, etcd with three members, when it is on PATH, and an older checkout, where one is named.
 * `npm run lab -- bench raft --help`.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import type { ConsensusName } from '../../../../packages/raft/src/core/log/entry.ts'
import { reportRatios, root } from '../common/checkout.ts'
import { Etcd, etcdProgram } from '../common/etcd.ts'
import { type EtcdClient, etcdClients } from '../common/etcd-client.ts'
import { Generator } from '../common/generator-process.ts'
import { CpuTimes, childrenOf, flushProbeUs } from '../common/machine.ts'
import { mediansOf } from '../common/median.ts'

const usage = `npm run lab -- bench raft [--json] [--in-flight 1,16,64,256,1024] [--seconds 3] [--rounds 3] [--etcd-client http2]
                      [--etcd-connections 16] [--warm-up 10000] [--before FOLDER] [--profile FOLDER] [--consensus raft,paxos]

A client in a separate process writes entries of 200 bytes to three replicas.
Prints for each number of writes in flight, as medians over the rounds: committed entries a second, median and 99th percentile of the
time until the client has the answer, CPU seconds per 1,000 entries of all servers (replicas and nats-server, or etcd's members) and
of the client, and the ratio to etcd. Beside it a flush probe, the load average, and the CPU that other processes took meanwhile.
etcd is written to by its gRPC interface: over Node's HTTP/2 alone, or by the library that Node programs use for it (grpc-js), which takes
more CPU for each write. Each system takes so many writes before anything is measured (--warm-up): cold code costs more.
--before also measures a checkout of an older state of this repository, with its packages installed, and prints the ratios of rates and of
CPU to it: medians over the rounds, with the least and the greatest, each of two turns that follow each other.
--consensus names the algorithms to measure, each with a separate group: raft, paxos, or both. Default: raft.
--json prints one JSON object a line instead. --profile has each replica write a CPU profile into a folder.
`

const { values } = parseArgs({
  options: {
    json: { type: 'boolean', default: false },
    'in-flight': { type: 'string', default: '1,16,64,256,1024' },
    seconds: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '3' },
    'etcd-client': { type: 'string', default: 'http2' },
    'etcd-connections': { type: 'string', default: '16' },
    'warm-up': { type: 'string', default: '10000' },
    before: { type: 'string' },
    profile: { type: 'string' },
    consensus: { type: 'string', default: 'raft' },
    help: { type: 'boolean', default: false },
  },
})
const headings =
  'in flight  system  per second   p50 ms   p99 ms  CPU s/1,000    client  of etcd   flush µs   load  foreign CPU'
const generator = 'test/lab/bench/raft/raft-generator.ts'
/** The warm-up runs with many in flight, in turns of this length. */
const [warmUpInFlight, warmUpTurnMs] = [64, 500]

const printed = [
  'perSecond',
  'p50Ms',
  'p99Ms',
  'cpuSecondsPer1000',
  'clientCpuSecondsPer1000',
  'flushProbeUs',
  'load',
  'foreignCpu',
] as const

type Figures = Readonly<Record<(typeof printed)[number], number>>

/** One of those that are compared, with its load. */
interface System {
  readonly name: ConsensusName | 'before' | 'etcd'
  readonly generator: Generator
  readonly servers: readonly number[]
}

if (values.help) process.stdout.write(usage)
else await bench(values['in-flight'].split(',').map(Number), Number(values.seconds) * 1_000, Number(values.rounds))

async function bench(levels: readonly number[], measureMs: number, rounds: number): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'verdict-etcd-'))
  const program = etcdProgram()
  if (program === undefined)
    console.error('bench: no etcd on PATH (Debian: etcd-server); there is nothing to compare with')
  await using groups = new AsyncDisposableStack()
  const etcd = program === undefined ? undefined : await Etcd.start(program, folder)
  const systems: System[] = []
  try {
    if (values.before !== undefined) systems.push(await startGroup('before', resolve(values.before), groups))
    for (const name of consensusNames(values.consensus)) systems.push(await startGroup(name, root, groups))
    if (etcd !== undefined) systems.push(await loadEtcd(etcd))
    for (const system of systems) await warmUp(system, Number(values['warm-up']))
    if (!values.json) console.log(headings)
    for (const inFlight of levels) await compare(systems, inFlight, measureMs, rounds)
  } finally {
    await Promise.all(systems.map((system) => system.generator.stop()))
    await etcd?.stop()
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Starts a group from the sources of a checkout, each program and each store its own. */
async function startGroup(
  name: ConsensusName | 'before',
  checkout: string,
  groups: AsyncDisposableStack,
): Promise<System> {
  const { profile } = values
  if (profile !== undefined) mkdirSync(profile, { recursive: true })
  const options = profile === undefined || name === 'before' ? '' : `--cpu-prof --cpu-prof-dir=${profile}`
  const { Group } = (await import(
    pathToFileURL(join(checkout, 'test/processes/raft/group.ts')).href
  )) as typeof import('../../../processes/raft/group.ts')
  const others = new Set(childrenOf(process.pid, 'nats-server'))
  const consensus = name === 'paxos' ? { consensus: name } : {}
  const environment = { NODE_OPTIONS: options }
  const group = groups.use(await Group.start({ machine: 'registers', environment, ...consensus }))
  await group.leader()
  return {
    name,
    servers: [...group.pids, ...childrenOf(process.pid, 'nats-server').filter((pid) => !others.has(pid))],
    generator: await Generator.start(join(checkout, generator), {
      SYSTEM: 'raft',
      NATS_URL: group.nats.url,
    }),
  }
}

async function warmUp({ generator: load }: System, writes: number): Promise<void> {
  const turn = { inFlight: warmUpInFlight, warmUpMs: 0, measureMs: warmUpTurnMs }
  for (let done = 0; done < writes;) done += (await load.measure(turn)).committed
}

async function loadEtcd(etcd: Etcd): Promise<System> {
  const environment = {
    SYSTEM: 'etcd',
    ETCD_URL: await etcd.leaderUrl(),
    ETCD_CONNECTIONS: values['etcd-connections'],
    ETCD_CLIENT: clientOf(values['etcd-client']),
  }
  return { name: 'etcd', servers: etcd.pids, generator: await Generator.start(join(root, generator), environment) }
}

/** @throws Error when a name is unknown. */
function consensusNames(text: string): readonly ConsensusName[] {
  return text.split(',').map((name) => {
    if (name === 'raft' || name === 'paxos') return name
    throw new Error(`${name} is no algorithm here; expected raft or paxos.`)
  })
}

function clientOf(name: string): EtcdClient {
  const client = etcdClients.find((known) => known === name)
  if (client === undefined) throw new Error(`${name} is no client of etcd here; expected ${etcdClients.join(' or ')}.`)
  return client
}

/** Turn by turn, so that what the machine does meanwhile strikes both. */
async function compare(systems: readonly System[], inFlight: number, measureMs: number, rounds: number): Promise<void> {
  const measured = systems.map(() => [] as Figures[])
  for (let round = 0; round < rounds; round += 1) {
    for (const [index, system] of systems.entries()) measured[index]?.push(await measure(system, inFlight, measureMs))
  }
  const figures = systems.map((_, index) => mediansOf(printed, measured[index] ?? []))
  const etcdPerSecond = figures[systems.findIndex(({ name }) => name === 'etcd')]?.perSecond
  for (const [index, { name }] of systems.entries()) {
    const of = figures[index]
    if (of !== undefined) print(name, inFlight, of, etcdPerSecond === undefined ? null : of.perSecond / etcdPerSecond)
  }
  const [before, now] = measured
  if (values.before !== undefined && before !== undefined && now !== undefined)
    reportRatios({ system: 'raft', inFlight, json: values.json }, now, before)
}

async function measure(system: System, inFlight: number, measureMs: number): Promise<Figures> {
  const [load = 0] = loadavg()
  const probe = flushProbeUs()
  const before = CpuTimes.read()
  const startedMs = performance.now()
  const { perSecond, p50Ms, p99Ms, refused } = await system.generator.measure({
    inFlight,
    warmUpMs: measureMs / 3,
    measureMs,
  })
  const after = CpuTimes.read()
  const seconds = (performance.now() - startedMs) / 1_000
  if (refused > 0) console.error(`bench: ${refused} writes to ${system.name} were refused`)
  const taken = (pid: number): number => after.of(pid) - before.of(pid)
  // The warm-up costs CPU too: the whole time is counted against the whole time's writes.
  const per1000 = (cpuSeconds: number): number => (cpuSeconds / (perSecond * seconds)) * 1_000
  return {
    perSecond,
    p50Ms,
    p99Ms,
    cpuSecondsPer1000: per1000(system.servers.reduce((sum, pid) => sum + taken(pid), 0)),
    clientCpuSecondsPer1000: per1000(taken(system.generator.pid ?? 0)),
    flushProbeUs: probe,
    load,
    foreignCpu: Math.max(0, after.machine - before.machine - taken(process.pid)) / seconds,
  }
}

function print(system: System['name'], inFlight: number, figures: Figures, ratioToEtcd: number | null): void {
  if (values.json) {
    console.log(JSON.stringify({ system, inFlight, ...figures, ratioToEtcd }))
    return
  }
  const columns = [
    String(inFlight).padStart(9),
    system.padEnd(6),
    figures.perSecond.toFixed(0).padStart(10),
    figures.p50Ms.toFixed(2).padStart(7),
    figures.p99Ms.toFixed(2).padStart(7),
    figures.cpuSecondsPer1000.toFixed(3).padStart(11),
    figures.clientCpuSecondsPer1000.toFixed(3).padStart(8),
    (ratioToEtcd?.toFixed(2) ?? '-').padStart(7),
    String(figures.flushProbeUs).padStart(9),
    figures.load.toFixed(1).padStart(5),
    figures.foreignCpu.toFixed(2).padStart(11),
  ]
  console.log(columns.join('  '))
}
