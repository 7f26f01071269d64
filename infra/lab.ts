// The commands that are run by hand, for minutes or hours, when something is to be found out. `npm run lab` prints
// them.
import { benchmarks } from '../test/lab/bench/benchmarks.ts'

interface Command {
  readonly run: string
  readonly what: string
}

const lab: Readonly<Record<string, readonly Command[]>> = {
  'Deterministic simulations in virtual time (a failing seed replays exactly)': [
    { run: 'simulate -- --seeds 5000 --from 1', what: 'simulates the whole system' },
    { run: 'simulate:raft -- --seeds 5000 --from 1', what: 'simulates only the consensus log' },
  ],
  'Model checking and mutation testing': [
    { run: 'model -- --large', what: 'explores every state of larger models than the tests use' },
    { run: 'model:raft', what: 'explores every state of a small group, with Raft and with Paxos' },
    {
      run: 'mutants -- raft image',
      what: 'removes rules from the sources and checks that a test fails for each; omit the names to run all',
    },
  ],
  'Differential testing (does code behave the same in a transaction as on a pool?)': [
    {
      run: 'differential -- --seeds 870',
      what: '20,000 generated programs for all libraries and servers, each compared with a plain pool',
    },
    { run: 'races -- --seeds 300', what: 'races generated programs across services, and compares with serial orders' },
    {
      run: 'test -- packages/http/test/differential',
      what: 'with HTTP_CASES=5000, sends that many generated requests over the network and in a transaction',
    },
  ],
  'Real processes under load': [
    {
      run: 'chaos -- --calls 10',
      what: 'kills, pauses and disconnects processes and fills disks at random, then audits the data',
    },
    {
      run: 'chaos -- --locks --minutes 2',
      what: 'pauses or kills lock holders and checks that no write under the lock is lost',
    },
    {
      run: 'kills -- --kills 100',
      what: 'kills leaders, checks that nothing aborts or runs twice, and reports the longest pause',
    },
    {
      run: 'hosts -- each-link',
      what: 'breaks links between servers and services on separate hosts, and reports pauses and failed orders (needs root)',
    },
    { run: 'endurance:raft -- --seconds 120', what: 'kills replicas of the consensus log repeatedly' },
    {
      run: 'joining -- --megabytes 60',
      what: 'adds a replica over a 250 KB/s link while the group is writing',
    },
    { run: 'soak -- --minutes 30', what: 'runs without faults and checks whether memory, files or rows grow' },
  ],
  'Benchmarks (transfer, http, requests and raft accept --before FOLDER to alternate with an older checkout)': [
    ...[...benchmarks].map(([name, { what }]) => ({ run: `bench -- ${name}`, what })),
    { run: 'compare', what: 'compares Raft and Paxos in the same scenarios, for docs/internals/consensus.md' },
    {
      run: 'hosts -- --costs',
      what: 'compares idle CPU and throughput through `verdict server` with the previous release (needs root)',
    },
  ],
  Other: [
    { run: 'build', what: 'bundles all packages into `dist/`, as an installation from a Git URL does' },
    { run: 'coordinator', what: 'runs one replica from source; see docs/operate/configuration.md#running-a-replica' },
    {
      run: 'pictures',
      what: 'regenerates the pictures of docs/guides/tracing.md, using Chromium from PATH or CHROMIUM',
    },
  ],
}

const width = Math.max(...Object.values(lab).flatMap((commands) => commands.map(({ run }) => run.length)))
for (const [purpose, commands] of Object.entries(lab)) {
  console.log(`\n${purpose}`)
  for (const { run, what } of commands) console.log(`  npm run ${run.padEnd(width)}  ${what}`)
}
console.log('\nMost commands describe their options if you add -- --help.')
