interface Benchmark {
  /** The description that `npm run lab` prints. */
  readonly what: string
  /** Runs the benchmark, which reads its options from the command line. */
  readonly run: () => Promise<unknown>
  /** The option that selects this benchmark, if it shares the command line of `transfer`. */
  readonly flag?: string
}

const transfer = () => import('./transfer/transfer.ts')

/** The benchmarks of `npm run lab -- bench NAME`. */
export const benchmarks: ReadonlyMap<string, Benchmark> = new Map(
  Object.entries<Benchmark>({
    transfer: { what: 'measures a transfer across two services and compares it with a baseline', run: transfer },
    http: { what: "compares the README's order with a saga on DBOS or Restate", run: transfer, flag: '--http' },
    counts: {
      what: 'counts the work of one transfer, such as its messages and allocations',
      run: transfer,
      flag: '--counts',
    },
    opposite: {
      what: 'measures transfers in both directions, with more customers than slots',
      run: transfer,
      flag: '--opposite',
    },
    snapshots: { what: 'measures what snapshots cost the transfers beside them', run: transfer, flag: '--snapshots' },
    capacity: {
      what: 'compares the rate, CPU time and disk space of one group with those of etcd',
      run: () => import('./capacity/capacity.ts'),
    },
    failover: {
      what: 'measures how soon a new leader is elected after kill -9',
      run: () => import('./failover/failover.ts'),
    },
    features: {
      what: 'compares locks, deferred calls, local transactions, HTTP calls and the start with their alternatives',
      run: () => import('./features/features.ts'),
    },
    keys: { what: 'measures what an idempotency key costs', run: () => import('./keys/keys.ts') },
    overload: {
      what: 'overloads a shop, and reports how many orders still commit',
      run: () => import('./overload/overload.ts'),
    },
    raft: {
      what: 'measures only the consensus log, and compares it with etcd if etcd is on PATH',
      run: () => import('./raft/raft.ts'),
    },
    requests: {
      what: 'measures what Verdict adds to a request without a transaction',
      run: () => import('./requests/requests.ts'),
    },
    serializable: {
      what: "measures what isolationLevel: 'serializable' costs, with TPC-C and unfavourable cases",
      run: () => import('./serializable/serializable.ts'),
    },
    telemetry: {
      what: 'measures the same transfer with and without telemetry',
      run: () => import('./telemetry/telemetry.ts'),
    },
    trips: {
      what: "counts the round trips, messages and flushes that the README's order waits for",
      run: () => import('./trips/trips.ts'),
    },
    waits: {
      what: 'measures what the wait for earlier commits costs after a lock',
      run: () => import('./waits/waits.ts'),
    },
  }),
)
