/**
 * Each feature of the installed package beside what users would pick instead. `npm run lab -- bench features --help`.
 */
import { existsSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { root } from '../common/checkout.ts'
import { estimate, formatEstimate } from '../common/confidence.ts'
import { median } from '../common/median.ts'
import { parseCount, UsageError } from '../common/options.ts'
import { type Case, type Feature, type Figure, type Figures, features, type Turn } from './cases.ts'
import type { Load } from './programs/harness.ts'
import { addPrograms, installProject, type Project, packedFile } from './projects.ts'
import { type DatabaseKind, databaseNames, System } from './systems.ts'

const usage = `npm run lab -- bench features [--only ${Object.keys(features).join()}] [--database ${Object.keys(databaseNames).join()}] [--before FOLDER] [--packed FILE] [--rounds 5] [--quick]

Packs and installs Verdict, runs each case in turns with its peer, and prints a Markdown table. The figures are medians
for one operation, or for one call of a backlog. A ratio is Verdict's figure divided by the peer's. Linux only.
--database chooses the databases. The default is postgres.
--before also measures another checkout, or a file from npm run pack, and divides this build's figures by its figures.
--packed measures this file, instead of packing this checkout.
--quick runs one round with a twentieth of the operations. It checks the benchmark, but its figures mean little.
`

/** With `--quick`, the number of operations is divided by this. */
const quickDivisor = 20
/** A long case has one round for this many rounds of the others. */
const longDivisor = 5

const labels: Readonly<Record<Figure, { readonly name: string; readonly unit: string }>> = {
  timeMs: { name: 'time', unit: ' ms' },
  perSecond: { name: 'rate per second', unit: '' },
  cpuMs: { name: 'CPU time', unit: ' ms' },
  serviceCpuMs: { name: "the service's CPU time", unit: ' ms' },
  roundTrips: { name: 'round trips', unit: '' },
  memoryMiB: { name: 'memory', unit: ' MiB' },
  installedMiB: { name: 'installed size', unit: ' MiB' },
}

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: Object.keys(features).join() },
    database: { type: 'string', default: 'postgres' },
    before: { type: 'string' },
    packed: { type: 'string', default: root },
    rounds: { type: 'string' },
    quick: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const rounds = parseCount('--rounds', values.rounds ?? (values.quick ? '1' : '5'))

if (values.help) process.stdout.write(usage)
else await bench()

async function bench(): Promise<void> {
  const names = parseNames('--only', values.only, features)
  const databases = parseNames('--database', values.database, databaseNames)
  const sources = [values.packed, values.before].filter((path) => path !== undefined).map((path) => resolve(path))
  const missing = sources.find((path) => !existsSync(path))
  if (missing !== undefined)
    throw new UsageError(`${missing} does not exist: expected a checkout, or a file from npm run pack.`)

  await using stack = new AsyncDisposableStack()
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-features-')))
  const projects = sources.map((source) => installProject(packedFile(source, folder), folder))
  for (const project of projects) addPrograms(project)
  const systems = [
    stack.use(new System(projects[0] as Project, 'peer')),
    ...projects.map((project) => stack.use(new System(project, 'verdict'))),
  ]

  const before = values.before === undefined ? [] : ['Before', 'Ratio before', 'Change']
  const heading = ['Case', 'Peer', "Peer's figure", "Verdict's figure", 'Ratio', ...before]
  const table = [heading, heading.map(() => '---')]
  try {
    for (const database of databases) {
      for (const name of names) {
        if (!features[name].hasDatabase && database !== databases[0]) continue
        const startedMs = performance.now()
        table.push(...(await measureFeature(features[name], systems, database)))
        console.error(`${name}, ${database}: ${((performance.now() - startedMs) / 1_000).toFixed(0)} s`)
      }
    }
  } finally {
    // After a failure, the table has the features that passed their audits.
    console.log(table.map((cells) => `| ${cells.join(' | ')} |`).join('\n'))
  }
}

/** Parses a list of some of the keys of `known`. */
function parseNames<Name extends string>(option: string, list: string, known: Record<Name, unknown>): readonly Name[] {
  return list.split(',').map((name) => {
    if (Object.hasOwn(known, name)) return name as Name
    throw new UsageError(`${option} has "${name}": expected some of ${Object.keys(known).join(', ')}.`)
  })
}

/** Returns the rows of the table for one feature. The first system is the peer. */
async function measureFeature(
  feature: Feature,
  systems: readonly System[],
  database: DatabaseKind,
): Promise<string[][]> {
  const { peer, hasDatabase } = feature
  const nativePeer = database === 'postgres' ? peer.postgres : peer.mysql
  const peerDatabase = nativePeer === undefined ? 'postgres' : database
  const peerName = nativePeer ?? (hasDatabase ? `${peer.postgres}, on PostgreSQL` : peer.postgres)
  const prefix = hasDatabase && database !== 'postgres' ? `${databaseNames[database]}: ` : ''

  await using stack = new AsyncDisposableStack()
  const turns: Turn[] = []
  for (const system of systems) turns.push(await feature.start(system, system.isPeer ? peerDatabase : database, stack))
  for (const load of feature.warmUp) await takeTurns(turns, load, 1)
  const rows: string[][] = []
  for (const each of feature.cases) {
    const results = await measureCase(turns, each)
    for (const figure of each.figures)
      rows.push([`${prefix}${each.title}: ${labels[figure].name}`, peerName, ...formatCells(results, figure)])
  }
  return rows
}

async function measureCase(turns: readonly Turn[], load: Case): Promise<readonly Figures[][]> {
  if (load.isLong) return takeTurns(turns, load, Math.ceil(rounds / longDivisor))
  if (!values.quick) await takeTurns(turns, load, 1) // the case's own warm-up
  return takeTurns(turns, load, rounds)
}

/** Returns the figures of each system in each round. The order alternates, so that a drift affects all alike. */
async function takeTurns(turns: readonly Turn[], load: Load, roundCount: number): Promise<readonly Figures[][]> {
  const count = values.quick ? Math.ceil(load.count / quickDivisor) : load.count
  const entries = turns.map((turn) => ({ turn, results: [] as Figures[] }))
  for (let round = 0; round < roundCount; round += 1) {
    for (const { turn, results } of round % 2 === 0 ? entries : entries.toReversed())
      results.push(await turn({ ...load, count }))
  }
  return entries.map(({ results }) => results)
}

/** Returns the peer's figure, the figure and the ratio of each build, and the ratio of two builds. */
function formatCells(results: readonly Figures[][], figure: Figure): readonly string[] {
  const [ofPeer = [], ...ofBuilds] = results.map((all) => all.map((figures) => figures[figure] ?? Number.NaN))
  const formatMedian = (samples: readonly number[]): string =>
    `${median(samples).toLocaleString('en', { maximumSignificantDigits: 3 })}${labels[figure].unit}`
  const formatRatio = (samples: readonly number[], base: readonly number[]): string =>
    formatEstimate(estimate(samples.map((sample, round) => sample / (base[round] ?? Number.NaN))))
  const [current = [], before] = ofBuilds
  return [
    formatMedian(ofPeer),
    ...ofBuilds.flatMap((samples) => [formatMedian(samples), formatRatio(samples, ofPeer)]),
    ...(before ? [formatRatio(current, before)] : []),
  ]
}
