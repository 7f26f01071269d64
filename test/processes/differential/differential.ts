// The command for long runs of the differential test. README.md explains the test.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { parseArgs } from 'node:util'
import { previousVersion } from '../../compatibility/data/released-sources.ts'
import { runCampaign } from './campaign.ts'
import { isAvailable, type ServerName, serverNames, startServer } from './database.ts'
import { layersFor } from './layers.ts'
import { librariesOf } from './libraries.ts'
import { compareWithRelease } from './releases/comparison.ts'
import { Runner } from './releases/runner.ts'

// The checks read the messages of errors, which have their details only in tests and in development.
process.env['NODE_ENV'] = 'test'

const libraryNames = [...new Set(serverNames.flatMap((name) => Object.keys(librariesOf(name))))]

const usage = `npm run lab -- differential [--server S] [--library L] [--seeds 100] [--from 1] [--layers] [--program P] [--examples 2] [--verbose]
                        [--previous]

Runs generated programs in a branch and on a plain pool, and compares the results. It prints counts for each pair of server and library,
and exits with 1 if a program failed. Each server has its own process.

--server    ${serverNames.join(', ')}. Default: all
--library   ${libraryNames.join(', ')}. Default: all
--seeds     the number of programs for each pair. There are 23 pairs, so 435 gives 10,000 programs
--from      the first seed
--layers    puts random application code above the pool, such as a subclass. Only for the libraries that are given a pool
--program   runs this program instead of seeds, in the notation in which failures are printed. It can be repeated
--examples  how many failures of each kind are shrunk and printed for each pair
--verbose   prints every program with its finding
--previous  compares with the packed release ${previousVersion}, and fails for programs that were right on it. The seeds then choose the layers
`

const { values } = parseArgs({
  options: {
    server: { type: 'string' },
    library: { type: 'string' },
    seeds: { type: 'string', default: '100' },
    from: { type: 'string', default: '1' },
    previous: { type: 'boolean', default: false },
    layers: { type: 'boolean', default: false },
    program: { type: 'string', multiple: true },
    examples: { type: 'string', default: '2' },
    verbose: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

function fail(problem: string): never {
  console.error(`${problem}\n\n${usage}`)
  process.exit(2)
}

function positiveNumber(name: 'seeds' | 'from' | 'examples'): number {
  return /^[1-9]\d*$/.test(values[name]) ? Number(values[name]) : fail(`--${name} must be a whole number, 1 or more.`)
}

function chosenLibraries(server: ServerName): string[] {
  const names = Object.keys(librariesOf(server)).filter((name) => name === (values.library ?? name))
  return values.layers ? names.filter((name) => layersFor(name).length > 0) : names
}

/** Runs a campaign, prints its report, and returns whether all programs passed. */
async function report(
  title: string,
  run: (
    onProgram: (line: string) => void,
  ) => Promise<{ readonly counts: object; readonly failures: readonly string[] }>,
): Promise<boolean> {
  const startMs = performance.now()
  const { counts, failures } = await run((line) => void (values.verbose && console.log(`${title}, ${line}`)))
  const summary = Object.entries(counts).map(([finding, count]) => `${count} ${finding}`)
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
  console.log([`${title}: ${summary.join(', ')} (${seconds} s)`, ...failures].join('\n  '))
  return failures.length === 0
}

/** Returns whether no program has regressed. */
async function compareOnServer(name: ServerName): Promise<boolean> {
  await using candidate = new Runner('sources', name)
  await using release = new Runner(previousVersion, name)
  let hasPassed = true
  for (const library of chosenLibraries(name)) {
    const options = { candidate, release, ...range, library }
    if (!(await report(`${name}, ${library}`, (onProgram) => compareWithRelease({ ...options, onProgram }))))
      hasPassed = false
  }
  return hasPassed
}

/** Returns whether all programs passed. */
async function testServer(name: ServerName): Promise<boolean> {
  if (values.previous) return compareOnServer(name)
  const server = await startServer(name)
  console.warn = () => undefined // Sequelize logs each rollback that fails in a refused branch
  let hasPassed = true
  for (const library of chosenLibraries(name)) {
    const title = `${name}, ${library}`
    if (!(await report(title, (onProgram) => runCampaign({ server, library, ...range, onProgram })))) hasPassed = false
  }
  // Connections that a hang has left open report the end of the server.
  if (!hasPassed) process.on('uncaughtException', () => undefined)
  await server.stop()
  return hasPassed
}

async function testInChild(name: ServerName): Promise<boolean> {
  const [code] = await once(fork(import.meta.filename, [...process.argv.slice(2), '--server', name]), 'exit')
  return code === 0
}

if (values.help) {
  console.log(usage)
  process.exit(0)
}
const range = {
  hasLayers: values.layers,
  programs: values.program ?? [],
  seeds: values.program ? 0 : positiveNumber('seeds'),
  from: positiveNumber('from'),
  examples: positiveNumber('examples'),
}
const servers = serverNames.filter((name) => name === (values.server ?? name) && chosenLibraries(name).length > 0)
if (servers.length === 0) fail('No supported pair has this server and this library.')
for (const name of servers) if (!isAvailable(name)) fail(`${name} is not installed. Choose another with --server.`)

const results = await Promise.all(servers.map(servers.length === 1 ? testServer : testInChild))
process.exit(results.every(Boolean) ? 0 : 1)
