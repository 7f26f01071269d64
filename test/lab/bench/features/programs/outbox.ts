// Jobs that are stored in the transaction of an order: deferred calls of Verdict, or jobs of graphile-worker.
import { setTimeout as sleep } from 'node:timers/promises'
import { countRows, database, isMysql, type Query, readNumber, statements } from './database.ts'
import { expectCount, type Load, repeat, serve, settings } from './harness.ts'

interface Job {
  readonly id: number
  readonly to: string
  readonly writes: boolean
}

interface Queue {
  /** Where the jobs wait. Only the audit reads it. */
  readonly table: string
  /** Runs the order, and stores the jobs in its transaction. */
  add(order: (query: Query) => Promise<void>, jobs: readonly Job[], at?: Date): Promise<unknown>
}

/** Verdict's default for each operation. */
const concurrency = 8
/** A backlog is stored in transactions of this many jobs. */
const jobsPerOrder = 1_000
/** Lets the workers become idle before the next sample of the latency. */
const pauseMs = 20
const tomorrow = new Date(Date.now() + 86_400_000)

/** The ids of the jobs that are due and have not run yet. */
const waiting = new Set<number>()
const expected = { orders: 0, lines: 0, laterJobs: 0 }
let lastId = 0
/** The jobs wait for this while a backlog is stored. */
let gate: PromiseWithResolvers<void> | undefined
/** Resolves with the time at which the last waiting job ran. */
let drained = Promise.withResolvers<number>()

async function send({ id, writes }: Job): Promise<void> {
  if (gate !== undefined) await gate.promise
  if (writes) await database.query(statements.insertLine, [id])
  if (!waiting.delete(id)) {
    console.error(`The job ${id} ran twice, or before its time.`)
    process.exit(1) // an exception would only cause a retry
  }
  if (waiting.size === 0) drained.resolve(performance.now())
}

async function startVerdict(): Promise<Queue> {
  const { startService } = await import('verdict')
  const { name } = settings
  const verdict = await startService({ name, database: database.pool, callers: [], operations: { send } })
  return {
    table: isMysql ? 'verdict_call' : 'verdict.call',
    add: (order, jobs, at) =>
      verdict.transaction(async (tx) => {
        await order(database.query)
        for (const job of jobs) tx.after<typeof verdict>(name, at && { at }).send(job)
      }),
  }
}

async function startGraphileWorker(): Promise<Queue> {
  const { Logger, run } = await import('graphile-worker')
  await run({
    connectionString: settings.databaseUrl,
    concurrency,
    logger: new Logger(() => () => undefined), // by default it prints a line for each job
    taskList: { send: (job) => send(job as Job) },
  })
  const specs = 'array(select json_populate_recordset(null::graphile_worker.job_spec, $1))'
  return {
    table: 'graphile_worker.jobs',
    add: (order, jobs, at) =>
      database.transaction(async (query) => {
        await order(query)
        const rows = jobs.map((payload) => ({ identifier: 'send', payload, run_at: at }))
        await query(`select from graphile_worker.add_jobs(${specs})`, [JSON.stringify(rows)])
      }),
  }
}

const queue = await (settings.isPeer ? startGraphileWorker() : startVerdict())

/** Returns the time at which the order had been written, and only the jobs and the commit were left. */
async function placeOrder(size: number, kind: 'idle' | 'writing' | 'later'): Promise<number> {
  const jobs = Array.from({ length: size }, () => ({
    id: ++lastId,
    to: 'anna@example.com',
    writes: kind === 'writing',
  }))
  expected.orders += 1
  if (kind === 'writing') expected.lines += size
  if (kind === 'later') expected.laterJobs += size
  else for (const { id } of jobs) waiting.add(id)
  let writtenMs = 0
  const order = async (query: Query): Promise<void> => {
    await query(statements.insertLine, [0])
    writtenMs = performance.now()
  }
  await queue.add(order, jobs, kind === 'later' ? tomorrow : undefined)
  return writtenMs
}

async function storeBacklog({ count }: Load, kind: 'idle' | 'writing'): Promise<void> {
  gate = Promise.withResolvers()
  drained = Promise.withResolvers()
  for (let left = count; left > 0; left -= jobsPerOrder) await placeOrder(Math.min(left, jobsPerOrder), kind)
  // Autovacuum would do this some time after a large insert. InnoDB updates its statistics sooner.
  if (!isMysql)
    await database.query(`vacuum analyze ${settings.isPeer ? 'graphile_worker._private_jobs' : queue.table}`)
}

function waitForRemovals(): Promise<void> {
  return expectCount('stored jobs', expected.laterJobs, () => countRows(queue.table))
}

async function drainBacklog(): Promise<undefined> {
  gate?.resolve()
  gate = undefined
  await drained.promise
  await waitForRemovals()
}

async function measureLatency(load: Load): Promise<number | undefined> {
  const samples: number[] = []
  await repeat(load, async () => {
    await sleep(pauseMs)
    drained = Promise.withResolvers()
    const writtenMs = await placeOrder(1, 'idle')
    samples.push((await drained.promise) - writtenMs)
  })
  return samples.toSorted((a, b) => a - b)[Math.floor(samples.length / 2)]
}

async function audit(): Promise<void> {
  await waitForRemovals()
  await expectCount('rows', expected.orders + expected.lines, () => countRows('line'))
  const writers = 'select count(distinct n) as n from line where n > 0'
  await expectCount('jobs that wrote', expected.lines, () => readNumber(writers))
}

await serve({
  idleBacklog: { prepare: (load) => storeBacklog(load, 'idle'), run: drainBacklog, audit },
  writingBacklog: { prepare: (load) => storeBacklog(load, 'writing'), run: drainBacklog, audit },
  latency: { run: measureLatency, audit },
  defer: { run: (load) => repeat(load, () => placeOrder(load.size ?? 1, 'later')), audit },
})
