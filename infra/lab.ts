// The commands that are run by hand, for minutes or hours, when something is to be found out. `npm run lab` prints them.

interface Command {
  readonly run: string
  readonly what: string
}

const lab: Readonly<Record<string, readonly Command[]>> = {
  'Histories on virtual time; a seed that fails replays exactly': [
    { run: 'simulate -- --seeds 5000 --from 1', what: 'of the whole system' },
    { run: 'simulate:raft -- --seeds 5000 --from 1', what: 'of the consensus log alone' },
  ],
  'Whether the rules are enough, and whether each is needed': [
    { run: 'model -- --large', what: "every state of small worlds, larger than the tests' own" },
    { run: 'model:raft', what: 'every state of a small group on the log, by Raft and by Paxos' },
    {
      run: 'mutants -- raft snapshot',
      what: 'takes rules out of the sources, and sees that a test misses each; some, or all',
    },
  ],
  'Whether code in a transaction behaves as it does on a pool': [
    {
      run: 'differential -- --seeds 870',
      what: '20,000 generated programs for all libraries and servers, each compared with a plain pool',
    },
  ],
  'Real processes under load': [
    { run: 'chaos -- --calls 10', what: 'everything killed, paused, filled and cut off at random, then an audit' },
    {
      run: 'chaos -- --locks --minutes 2',
      what: 'holders of a lock are stopped or killed: whether a write under the lock is lost',
    },
    { run: 'kills -- --kills 100', what: 'leaders killed: nothing aborted, nothing run twice; the longest pause' },
    { run: 'endurance:raft -- --seconds 120', what: 'replicas of the log killed' },
    {
      run: 'joining -- --megabytes 60',
      what: 'a replica that joins the log over a link of 250 KB/s, while others write',
    },
    { run: 'soak -- --minutes 30', what: 'no faults: whether memory, files or rows grow' },
  ],
  'Figures; the first three take --before FOLDER: an older checkout, measured in turns with this one': [
    { run: 'bench', what: 'a transfer over two services, beside its floor' },
    { run: 'bench:telemetry', what: 'the same with and without telemetry' },
    { run: 'bench:raft', what: 'the consensus log alone, beside etcd where that is on PATH' },
    { run: 'compare', what: 'Raft and Paxos in the same scenes: the figures of docs/internals/consensus.md' },
    { run: 'bench:branches', what: 'what 2 to 128 branches, and many in doubt, cost a leader' },
    { run: 'bench:growth', what: 'what a transaction costs as branches, doubts, journals and values grow' },
    { run: 'bench:failover', what: 'how soon another replica leads after kill -9' },
    { run: 'bench:coordination', what: 'locks and settings, and how soon the next one holds after kill -9' },
    { run: 'bench:rest', what: 'what a group costs that has nothing to do' },
  ],
  And: [
    { run: 'build', what: '`dist/` of each package of packages/, as before there was one package' },
    { run: 'coordinator', what: 'one replica, from source: docs/operate/configuration.md#running-a-replica' },
    { run: 'pictures', what: 'the pictures of docs/guides/tracing.md anew, by the Chromium on PATH or in CHROMIUM' },
  ],
}

const width = Math.max(...Object.values(lab).flatMap((commands) => commands.map(({ run }) => run.length)))
for (const [purpose, commands] of Object.entries(lab)) {
  console.log(`\n${purpose}`)
  for (const { run, what } of commands) console.log(`  npm run ${run.padEnd(width)}  ${what}`)
}
console.log('\nMost of them say more with -- --help.')
