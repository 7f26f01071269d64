/** What a decision costs one group, apart from any service or database. `npm run lab -- bench capacity --help`. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { canRunServers } from '../../../../infra/servers/cluster.ts'
import { Guard } from '../../../../infra/servers/process.ts'
import { verdictArguments } from '../../../../infra/servers/verdict.ts'
import { root } from '../common/checkout.ts'
import { measure, type Write } from '../common/closed-loop.ts'
import { parseCount, parseCounts, parsePositive, UsageError } from '../common/options.ts'
import { installProject, packedFile } from '../features/projects.ts'
import { EtcdSystem } from './etcd-system.ts'
import { measureRestart, type Restart } from './restart.ts'
import type { System } from './system.ts'
import { printHeadings, printRatios, printRestarts, printRow } from './table.ts'
import { type Turn, takeTurn } from './turn.ts'
import { VerdictSystem } from './verdict-system.ts'

const usage = `npm run lab -- bench capacity [--before PATH] [--systems verdict,etcd] [--in-flight 1,32,1000] [--rounds 3]
                              [--seconds 3] [--warm-up 15000] [--hour RATE] [--restarts 0] [--sources]
                              [--profile FOLDER] [--verbose]

Compares three processes of verdict server, with TLS and tokens, with three members of etcd, with TLS. The systems take
turns. A light generator plays a caller and two participants on the wire, and a transaction lasts until both have
applied it. For etcd, a decision is one write that creates a key if it is absent.

It prints the medians of the rate, the latency and the CPU time of a decision, and at the end the bytes that a replica
stores for one, without the log. "sum" is the CPU time of the leader, both followers and all NATS servers, and "its
main" is the leader's main thread. The caller asks for the votes itself, so "prepares" counts the requests that the
leader sent again. "repeats" counts the commits that the caller sent again after 5 s.

After each turn, all replicas must have settled everything, and a sample of the commits is looked up. The keys of etcd
are counted. A turn with an election is repeated.

  --before     adds the system "before", from a tarball or a checkout. Both versions are packed and installed.
  --systems    any of verdict, before and etcd. etcd comes from PATH, or else from Debian.
  --warm-up    the decisions of each system before the first turn
  --hour       begins with the records of an hour with this many transactions a second, which expire at that rate.
               etcd is left out, and a turn lasts 10 s by default, so that it includes the expiry of one epoch. A
               million records take about a minute to write, and up to 3 GB in the temporary folder.
  --restarts   at the end, kills the leader so often. It prints the pause until the next commit, and the time that the
               server then needs to start. The default with --hour is 1.
  --sources    runs this checkout from its sources, which starts sooner but is not comparable with a package
  --profile    adds a turn for each number in flight, and writes a CPU profile of the leader's main thread
  --verbose    also prints each turn

For a short run, use --systems verdict --in-flight 32 --rounds 1 --warm-up 5000. It needs Linux and nats-server.
`

const { values } = parseArgs({
  options: {
    before: { type: 'string' },
    systems: { type: 'string' },
    'in-flight': { type: 'string', default: '1,32,1000' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string' },
    hour: { type: 'string' },
    restarts: { type: 'string' },
    'warm-up': { type: 'string', default: '15000' },
    sources: { type: 'boolean', default: false },
    profile: { type: 'string' },
    verbose: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const levels = parseCounts('--in-flight', values['in-flight'])
const rounds = parseCount('--rounds', values.rounds)
const hourRate = values.hour === undefined ? undefined : parseCount('--hour', values.hour)
const turnMs = 1_000 * parsePositive('--seconds', values.seconds ?? (hourRate ? '10' : '3'))
const restarts = parseCount('--restarts', values.restarts ?? (hourRate ? '1' : '0'), 0)
const warmUpDecisions = parseCount('--warm-up', values['warm-up'], 0)
const available = ['verdict', ...(values.before === undefined ? [] : ['before']), ...(hourRate ? [] : ['etcd'])]
const names = [...new Set(values.systems?.split(',') ?? available)]
if (!names.every((name) => available.includes(name)))
  throw new UsageError(`--systems has "${values.systems}": expected some of ${available.join(', ')}.`)

const warmUp = { inFlight: 64, turnMs: 1_000 }

if (values.help) process.stdout.write(usage)
else if (process.platform === 'linux' && canRunServers()) await bench()
else throw new UsageError('This benchmark needs Linux and nats-server, and NATS_URL must not be set.')

async function bench(): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'verdict-capacity-'))
  const guard = new Guard('KILL', folder) // an interrupted run must not leave gigabytes behind
  stack.defer(() => {
    rmSync(folder, { recursive: true, force: true })
    guard.release()
  })
  // Packing and filling block this process, so they come before the first connection.
  const starts: (() => Promise<System>)[] = []
  for (const name of names) starts.push(await prepare(stack, name, folder))
  const systems: System[] = []
  for (const start of starts) systems.push(await start())
  for (const system of systems)
    for (let done = 0; done < warmUpDecisions;)
      done += (await takeTurn(system, warmUp.inFlight, warmUp.turnMs)).decisions
  for (const inFlight of levels) await compare(systems, inFlight)
  console.log()
  const groups = systems.filter((system) => system instanceof VerdictSystem)
  if (hourRate) for (const group of groups) console.log(await group.describeHour())
  if (restarts > 0) await compareRestarts(groups)
  for (const system of systems)
    console.log(`${system.name} stores ${(await system.storedBytes()).toFixed(0)} bytes for a decision.`)
  console.log(`The load average is ${loadavg()[0]?.toFixed(1)}.`)
}

/** Installs a system, and returns the function that starts it. */
async function prepare(stack: AsyncDisposableStack, name: string, parent: string): Promise<() => Promise<System>> {
  const folder = join(parent, name)
  if (name === 'etcd') return () => EtcdSystem.start(stack, folder)
  const install = (source: string): readonly string[] => [
    join(installProject(packedFile(source, parent), parent).folder, 'node_modules/verdict/dist/bin.cjs'),
  ]
  const source = name === 'before' ? resolve(values.before ?? '') : root
  const program = name === 'verdict' && values.sources ? verdictArguments : install(source)
  const canProfile = values.profile !== undefined
  const prepared = await VerdictSystem.prepare(stack, { name, program, folder, canProfile, hourRate })
  return () => VerdictSystem.start(stack, prepared)
}

async function compare(systems: readonly System[], inFlight: number): Promise<void> {
  const turns = new Map(systems.map(({ name }): [string, Turn[]] => [name, []]))
  printHeadings(inFlight)
  // The order is fixed, so that every system waits equally long for its turn. Round 0 adapts V8 to the new load.
  for (let round = 0; round <= rounds; round += 1)
    for (const system of systems) {
      const turn = await takeTurn(system, inFlight, round === 0 ? Math.min(turnMs, warmUp.turnMs) : turnMs)
      if (turn.failed > 0) process.exitCode = 1
      if (round > 0) turns.get(system.name)?.push(turn)
      if (values.verbose) printRow(`${round} ${system.name}`, [turn])
    }
  for (const [name, own] of turns) printRow(name, own)
  for (const [name, other] of [
    ['verdict', 'before'],
    ['verdict', 'etcd'],
    ['before', 'etcd'],
  ] as const) {
    const [ours, theirs] = [turns.get(name), turns.get(other)]
    if (ours && theirs) printRatios(`${name} / ${other}`, ours, theirs)
  }
  for (const system of systems)
    if (values.profile !== undefined && system instanceof VerdictSystem) await profile(system, inFlight, values.profile)
}

async function compareRestarts(groups: readonly VerdictSystem[]): Promise<void> {
  const measured = new Map(groups.map((group): [VerdictSystem, Restart[]] => [group, []]))
  for (let round = 0; round < restarts; round += 1)
    for (const [group, own] of measured) own.push(await measureRestart(group))
  for (const [{ name }, own] of measured) printRestarts(name, own)
}

async function profile(system: VerdictSystem, inFlight: number, folder: string): Promise<void> {
  mkdirSync(folder, { recursive: true })
  const file = resolve(folder, `${system.name}-${inFlight}.cpuprofile`)
  let decisions = 0
  const count: Write = (whenAnswered) => {
    decisions += 1
    system.decide(whenAnswered)
  }
  await system.profile(file, () => measure(count, { inFlight, warmUpMs: 0, measureMs: turnMs }))
  await system.audit()
  console.log(`${file} has the profile of ${decisions} decisions.`)
}
