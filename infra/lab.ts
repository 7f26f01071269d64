// `npm run lab -- NAME [options]` runs a simulator, a search or a benchmark. Without a name, it lists them.
import { spawn } from 'node:child_process'
import { constants } from 'node:os'
import { benchmarks } from '../test/lab/bench/benchmarks.ts'

interface Tool {
  readonly program: string
  /** Further options of Node. */
  readonly flags?: readonly string[]
  /** Typical arguments, each with what the tool then does. */
  readonly uses: Readonly<Record<string, string>>
}

const quiet = '--disable-warning=ExperimentalWarning'

const sections: Readonly<Record<string, Readonly<Record<string, Tool>>>> = {
  'Deterministic simulations in virtual time (a failing seed replays exactly)': {
    simulate: {
      program: 'test/simulation/simulate.ts',
      flags: ['--disable-warning=VERDICT_NO_LEADER', '--disable-warning=VERDICT_UNUSABLE_ANSWER'],
      uses: { '--seeds 5000 --from 1': 'simulates the whole system' },
    },
    'simulate:raft': {
      program: 'packages/raft/test/simulation/simulate.ts',
      uses: { '--seeds 5000 --from 1': 'simulates only the consensus log' },
    },
  },
  'Model checking and mutation testing': {
    model: {
      program: 'test/protocol/model.ts',
      flags: [quiet, '--max-old-space-size=8192'],
      uses: { '--large': 'explores every state of larger models than the tests use' },
    },
    'model:raft': {
      program: 'packages/raft/test/search/every-state.ts',
      uses: { '': 'explores every state of a small group, with Raft and with Paxos' },
    },
    mutants: {
      program: 'test/mutants/mutants.ts',
      flags: [quiet],
      uses: {
        'raft image': 'removes rules from the sources and checks that a test fails for each; omit the names to run all',
      },
    },
  },
  'Differential testing (does code behave the same in a transaction as on a pool?)': {
    differential: {
      program: 'test/processes/differential/differential.ts',
      flags: ['--no-warnings'],
      uses: {
        '--seeds 870': '20,000 generated programs for all libraries and servers, each compared with a plain pool',
      },
    },
    races: {
      program: 'test/processes/races/races.ts',
      uses: { '--seeds 300': 'races generated programs across services, and compares with serial orders' },
    },
  },
  'Real processes under load': {
    chaos: {
      program: 'test/lab/chaos/chaos.ts',
      uses: {
        '--calls 10': 'kills, pauses and disconnects processes and fills disks at random, then audits the data',
        '--locks --minutes 2': 'pauses or kills lock holders and checks that no write under the lock is lost',
      },
    },
    kills: {
      program: 'test/lab/chaos/kills.ts',
      uses: { '--kills 100': 'kills leaders, checks that nothing aborts or runs twice, and reports the longest pause' },
    },
    hosts: {
      program: 'test/hosts/hosts.ts',
      uses: {
        'each-link':
          'breaks links between servers and services on separate hosts, and reports pauses and failed orders (needs root)',
        '--costs': 'compares idle CPU and throughput through `verdict server` with the previous release (needs root)',
      },
    },
    'endurance:raft': {
      program: 'test/lab/endurance.ts',
      uses: { '--seconds 120': 'kills replicas of the consensus log repeatedly' },
    },
    joining: {
      program: 'test/lab/joining.ts',
      uses: { '--megabytes 60': 'adds a replica over a 250 KB/s link while the group is writing' },
    },
    soak: {
      program: 'test/lab/soak/soak.ts',
      uses: { '--minutes 30': 'runs without faults and checks whether memory, files or rows grow' },
    },
  },
  'Benchmarks (transfer, http, requests and raft accept --before FOLDER to alternate with an older checkout)': {
    bench: {
      program: 'test/lab/bench/main.ts',
      flags: [quiet, '--expose-gc'],
      uses: Object.fromEntries([...benchmarks].map(([name, { what }]) => [name, what])),
    },
    compare: {
      program: 'test/lab/compare/compare.ts',
      uses: { '': 'compares Raft and Paxos in the same scenarios, for docs/internals/consensus.md' },
    },
  },
  Other: {
    pictures: {
      program: 'test/processes/end-to-end/pictures.ts',
      uses: { '': 'regenerates the pictures of docs/guides/tracing.md, using Chromium from PATH or CHROMIUM' },
    },
  },
}

const tools = new Map(Object.values(sections).flatMap((section) => Object.entries(section)))
const [name, ...args] = process.argv.slice(2)
const tool = tools.get(name ?? '')
if (tool !== undefined) run(tool)
else if (name === undefined || name === '--help') list()
else {
  console.error(`There is no tool ${name}: expected one of ${[...tools.keys()].join(', ')}.`)
  process.exitCode = 2
}

function run({ program, flags = [] }: Tool): void {
  const child = spawn(process.execPath, [...flags, '--conditions=@verdict/source', program, ...args], {
    stdio: 'inherit',
  })
  process.on('SIGINT', () => undefined) // a terminal sends it to the child too
  for (const signal of ['SIGTERM', 'SIGHUP'] as const) process.on(signal, () => child.kill(signal))
  child.on('exit', (code, signal) => {
    process.exitCode = code ?? 128 + constants.signals[signal ?? 'SIGTERM']
  })
}

function list(): void {
  const linesOf = ([command, { uses }]: [string, Tool]): [string, string][] =>
    Object.entries(uses).map(([given, what]) => [`${command} ${given}`, what])
  const width = Math.max(...[...tools].flatMap(linesOf).map(([command]) => command.length))
  for (const [purpose, section] of Object.entries(sections)) {
    console.log(`\n${purpose}`)
    for (const [command, what] of Object.entries(section).flatMap(linesOf))
      console.log(`  npm run lab -- ${command.padEnd(width)}  ${what}`)
  }
  console.log('\nMost tools describe their options if you add --help.')
}
