/**
 * What delegated calls and HTTP bodies cost: an owner and three services, each with a PostgreSQL server.
 * `npm run bench -- chain --help`.
 */
import { randomBytes } from 'node:crypto'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { isTransactionAborted, type Transaction, type Verdict } from '@verdict/client'
import { offerMs } from '@verdict/protocol/internal'
import { z } from 'zod'
import { nodeCommand, Process } from '../../../../infra/servers/process.ts'
import { startClient } from '../common/client.ts'
import { measure } from '../common/closed-loop.ts'
import { startCoordinators } from '../common/coordinators.ts'
import { CpuTimes } from '../common/machine.ts'
import { median, spreadOf, textOf } from '../common/median.ts'
import { accounts, openingCents } from '../transfer/bank.ts'
import { postgresStore } from '../transfer/bank-store.ts'
import type { Link } from './chain-service.ts'

const usage = `npm run bench -- chain [--short] [--only latency|choice|bodies|bursts] [--rounds 7] [--transactions 200] [--warm-up 1000] [--seconds 5] [--bursts 1,4] [--plain-nats]

Starts three processes of verdict server, and the services a, b and c, each with a PostgreSQL server. Every call changes one row. Linux only.

latency  compares the chain owner -> a -> b -> c with the same three calls made by the owner, as operations and as HTTP requests. The four kinds take
         turns, --transactions times in each of --rounds rounds, after --warm-up turns. It exits with 1 if a median ratio is above 1.3.
choice   compares an HTTP request that has to ask for an instance first, because all offers have lapsed, with one that has a fresh offer. It takes
         3 samples for each of --rounds. Under steady load every request has a fresh offer, as in latency.
bodies   sends bodies of 1 to 500 KiB along the chain and back, for --seconds in each measurement, and also measures small transactions beside them.
bursts   runs so many transactions at once, in each of which a sends 32 parallel requests of 500 KiB to b.

--plain-nats runs three replicas on one NATS server without TLS instead, which is also the set-up with NATS_URL and without nats-server.
--short changes the defaults to 3 rounds of 40 transactions, 100 turns of warm-up and 1 second.
`

const { values } = parseArgs({
  options: {
    short: { type: 'boolean', default: false },
    only: { type: 'string' },
    rounds: { type: 'string' },
    transactions: { type: 'string' },
    'warm-up': { type: 'string' },
    seconds: { type: 'string' },
    bursts: { type: 'string', default: '1,4' },
    'plain-nats': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

const goal = 1.3
const names = ['a', 'b', 'c'] as const
const sizesKiB = [1, 60, 256, 500] as const
const loadInFlight = 4
/** As many delegated calls as an instance sends to the owner at once. */
const burstRequests = 32
const burstKiB = 500

const count = z.coerce.number<string>().int().min(1)
const parsed = z
  .object({
    only: z.enum(['latency', 'choice', 'bodies', 'bursts']).optional(),
    rounds: count.default(values.short ? 3 : 7),
    transactions: count.default(values.short ? 40 : 200),
    'warm-up': count.default(values.short ? 100 : 1_000),
    seconds: count.default(values.short ? 1 : 5),
    bursts: z.array(count.max(16)),
  })
  .safeParse({ ...values, bursts: values.bursts.split(',') })
type Options = NonNullable<typeof parsed.data>

interface Chain {
  readonly verdict: Verdict
  readonly urls: Readonly<Record<string, string>>
  readonly databaseUrls: readonly string[]
  /** All processes of the benchmark are these or their descendants. */
  readonly pids: readonly number[]
  /** How many MiB the busiest NATS server has read so far. */
  readonly natsMiB: () => number
}

let lastAccount = 0

if (values.help) process.stdout.write(usage)
else if (parsed.success) await bench(parsed.data)
else {
  process.stderr.write(`${z.prettifyError(parsed.error)}\n\n${usage}`)
  process.exitCode = 2
}

async function bench(options: Options): Promise<void> {
  await using running = new AsyncDisposableStack()
  const chain = await startChain(running)
  await measureRound(chain, options['warm-up'])
  const [before, startedMs] = [CpuTimes.read(), performance.now()]
  const { only } = options
  if (only === undefined || only === 'latency') await measureLatency(chain, options)
  if (only === undefined || only === 'choice') await measureChoice(chain, 3 * options.rounds)
  if (only === undefined || only === 'bodies') await measureBodies(chain, options.seconds * 1_000)
  if (only === undefined || only === 'bursts') for (const width of options.bursts) await measureBurst(chain, width)
  const after = CpuTimes.read()
  const foreign = after.machine - before.machine - (after.of(...chain.pids) - before.of(...chain.pids))
  const cores = Math.max(0, foreign) / ((performance.now() - startedMs) / 1_000)
  console.log(`Other programs used ${cores.toFixed(2)} cores meanwhile.`)
}

async function startChain(running: AsyncDisposableStack): Promise<Chain> {
  const { path: logFolder } = running.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-chain-')))
  const coordinators = await startCoordinators(running, logFolder, values['plain-nats'])
  const urls: Record<string, string> = {}
  const databaseUrls: string[] = []
  let next = {}
  for (const name of names.toReversed()) {
    const database = running.adopt(await postgresStore.start(), (started) => started.stop())
    const environment = {
      NAME: name,
      DATABASE_URL: database.url,
      NATS_URL: await coordinators.cluster.addressFor(name),
      ...next,
    }
    const service = new Process({
      name,
      command: nodeCommand('test/lab/bench/chain/chain-service.ts'),
      environment,
      logFolder,
    })
    running.defer(async () => void (await service.terminate()))
    await service.start()
    urls[name] = `http://127.0.0.1:${service.port}`
    databaseUrls.push(database.url)
    next = { NEXT: name, NEXT_URL: urls[name] }
  }
  const verdict = running.use(
    await startClient({ servers: await coordinators.cluster.addressFor('bench'), calls: urls }),
  )
  const natsPids = [...coordinators.pids].flatMap(([name, pid]) => (name.startsWith('nats-server') ? [pid] : []))
  const readMiB = (pid: number): number => Number(/\d+/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))) / 2 ** 20
  const natsMiB = (): number => (natsPids.length === 0 ? Number.NaN : Math.max(...natsPids.map(readMiB)))
  return { verdict, urls, databaseUrls, natsMiB, pids: [process.pid, ...natsPids] }
}

/** Transactions that run at the same time never wait for the same row. */
function nextAccount(): number {
  lastAccount = (lastAccount % accounts) + 1
  return lastAccount
}

/**
 * @param copies how many requests the service sends to the next one. With 1, the request goes on to the end of the
 *   chain.
 */
async function post({ urls }: Chain, name: string, copies: number, body: Buffer<ArrayBuffer>): Promise<void> {
  const response = await fetch(`${urls[name]}/${nextAccount()}/${copies}`, { method: 'POST', body })
  const reply = Buffer.from(await response.arrayBuffer())
  if (!response.ok || !reply.equals(body))
    throw new Error(`${name} did not return the body (status ${response.status}).`)
}

async function callEach(tx: Transaction): Promise<void> {
  for (const name of names) await tx.on<Link>(name).write(nextAccount())
}

/** The median times of one kind of transaction: of all of it, and of its callback without the commit. */
type Times = Record<'totalMs' | 'callsMs', number>

/**
 * Runs the four kinds of transaction in turns. Returns the times of the direct calls and of the chain, for each way of
 * calling.
 */
async function measureRound(chain: Chain, turns: number) {
  const body = randomBytes(100)
  const timed = (work: (tx: Transaction) => Promise<void>) => ({ work, samples: [] as Times[] })
  const kinds = [
    timed(callEach),
    timed((tx) => tx.on<Link>('a').forward(nextAccount())),
    timed(async () => {
      for (const name of names) await post(chain, name, 0, body)
    }),
    timed(() => post(chain, 'a', 1, body)),
  ] as const
  for (let turn = 0; turn < turns; turn += 1) {
    // The order changes, because a transaction shares the processors with the cleanup of the one before it.
    const first = turn % kinds.length
    const order = [...kinds.slice(first), ...kinds.slice(0, first)]
    for (const { work, samples } of Math.floor(turn / kinds.length) % 2 === 0 ? order : order.toReversed()) {
      const startedMs = performance.now()
      const { value: callsMs } = await chain.verdict.transaction(async (tx) => {
        await work(tx)
        return performance.now() - startedMs
      })
      samples.push({ totalMs: performance.now() - startedMs, callsMs })
    }
  }
  const timesOf = ({ samples }: (typeof kinds)[number]): Times => ({
    totalMs: median(samples.map(({ totalMs }) => totalMs)),
    callsMs: median(samples.map(({ callsMs }) => callsMs)),
  })
  return {
    operations: { direct: timesOf(kinds[0]), chained: timesOf(kinds[1]) },
    HTTP: { direct: timesOf(kinds[2]), chained: timesOf(kinds[3]) },
  }
}

async function measureLatency(chain: Chain, options: Options): Promise<void> {
  const rounds = []
  while (rounds.length < options.rounds) rounds.push(await measureRound(chain, options.transactions))
  for (const way of ['operations', 'HTTP'] as const) {
    const all = rounds.map((round) => round[way])
    for (const [part, label] of [['totalMs', 'transaction'] as const, ['callsMs', 'calls only'] as const]) {
      const [directMs, chainedMs] = (['direct', 'chained'] as const).map((kind) =>
        median(all.map((round) => round[kind][part])).toFixed(2),
      )
      const ratio = spreadOf(all.map(({ direct, chained }) => chained[part] / direct[part]))
      console.log(`${way}, ${label}: by the owner ${directMs} ms, in a chain ${chainedMs} ms, ratio ${textOf(ratio)}`)
      if (part === 'totalMs' && ratio.median > goal) process.exitCode = 1
    }
  }
  // The comparison is valid only if every kind has changed one row in each of the three databases.
  await chain.verdict.transaction(callEach, { wait: 'applied' })
  const expected = accounts * openingCents + 4 * (options['warm-up'] + options.rounds * options.transactions) + 1
  for (const url of chain.databaseUrls) {
    const { cents } = await postgresStore.readBooks(url)
    if (cents !== expected) throw new Error(`A database has ${cents} cents instead of ${expected}.`)
  }
}

async function measureChoice(chain: Chain, samples: number): Promise<void> {
  const body = randomBytes(100)
  const requestMs = async (name: string): Promise<number> => {
    const { value } = await chain.verdict.transaction(async () => {
      const startedMs = performance.now()
      await post(chain, name, 0, body)
      return performance.now() - startedMs
    })
    return value
  }
  const [lapsed, fresh]: [number[], number[]] = [[], []]
  while (lapsed.length < samples) {
    await sleep(offerMs + 100)
    // The pause also slows the next work down. These transactions wake all processes, and bring no offer of a.
    await requestMs('b')
    await chain.verdict.transaction((tx) => tx.on<Link>('a').write(nextAccount()))
    lapsed.push(await requestMs('a'))
    fresh.push(await requestMs('a'))
  }
  const [lapsedMs, freshMs] = [median(lapsed), median(fresh)]
  console.log(
    `HTTP, one request: with a fresh offer ${freshMs.toFixed(2)} ms, after asking for one ${lapsedMs.toFixed(2)} ms, difference ${(lapsedMs - freshMs).toFixed(2)} ms`,
  )
}

async function measureBodies(chain: Chain, measureMs: number): Promise<void> {
  const { verdict } = chain
  const run = async (inFlight: number, work: () => Promise<unknown>) => {
    const onFailure = (error: unknown): false => {
      console.error(String(error))
      return false
    }
    const round = { inFlight, warmUpMs: measureMs / 5, measureMs }
    return await measure(
      (done) =>
        void work()
          .then(() => true, onFailure)
          .then(done),
      round,
    )
  }
  const small = () => run(1, () => verdict.transaction(callEach))
  const idle = await small()
  console.log(`small transactions alone: p50 ${idle.p50Ms.toFixed(1)} ms, p99 ${idle.p99Ms.toFixed(1)} ms`)
  for (const size of sizesKiB) {
    const body = randomBytes(size * 1024)
    const large = () => verdict.transaction(() => post(chain, 'a', 1, body))
    const plain = await run(1, () => post(chain, 'a', 1, body))
    const single = await run(1, large)
    const loaded = await run(loadInFlight, large)
    const [beside] = await Promise.all([small(), run(loadInFlight, large)])
    console.log(
      `${size} KiB: p50 ${single.p50Ms.toFixed(1)} ms (${plain.p50Ms.toFixed(1)} ms without a transaction); ${loaded.perSecond.toFixed(0)} a second with ` +
        `${loadInFlight} in flight; small transactions beside them: p50 ${beside.p50Ms.toFixed(1)} ms, p99 ${beside.p99Ms.toFixed(1)} ms`,
    )
  }
}

async function measureBurst(chain: Chain, width: number): Promise<void> {
  const body = randomBytes(burstKiB * 1024)
  const outcomeOf = (work: (tx: Transaction) => Promise<void>): Promise<string> =>
    chain.verdict.transaction(work).then(
      () => 'committed',
      (error: unknown) => (isTransactionAborted(error) ? error.reason.code : String(error)),
    )
  const [startedMs, beforeMiB] = [performance.now(), chain.natsMiB()]
  let endedMs: number | undefined
  const burst = Promise.all(Array.from({ length: width }, () => outcomeOf(() => post(chain, 'a', burstRequests, body))))
  void burst.then(() => (endedMs = performance.now()))
  const small: string[] = []
  let [longestMs, memory] = [0, 0]
  while (endedMs === undefined) {
    const beganMs = performance.now()
    small.push(await outcomeOf(callEach))
    longestMs = Math.max(longestMs, performance.now() - beganMs)
    memory = Math.max(memory, process.memoryUsage.rss())
  }
  // A delegated request and its response each cross NATS twice, and those of the owner once.
  const neededMiB = (width * (4 * burstRequests + 2) * burstKiB) / 1024
  console.log(
    `${width} x ${burstRequests} requests of ${burstKiB} KiB: ${tally(await burst)} after ${(endedMs - startedMs).toFixed(0)} ms; small transactions ` +
      `beside them: ${tally(small)}, longest ${longestMs.toFixed(0)} ms; memory of the owner ${(memory / 2 ** 20).toFixed(0)} MiB; ` +
      `NATS received ${(chain.natsMiB() - beforeMiB).toFixed(0)} MiB, of ${neededMiB.toFixed(0)} MiB without repetitions`,
  )
}

function tally(outcomes: readonly string[]): string {
  return [...Map.groupBy(outcomes, String)].map(([outcome, { length }]) => `${length} ${outcome}`).join(', ')
}
