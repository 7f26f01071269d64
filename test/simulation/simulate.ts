/**
 * Runs histories of the whole system: `npm run lab -- simulate --seeds 1000 --from 1`, or one with its trace: `--from
 * 17
 * --trace`. `--with voteLost=0.5` sets the rate of one fault in all of them. With `--picture` it draws one transaction.
 */
import { parseArgs } from 'node:util'
import { runBurstHistory } from './bursts/burst-history.ts'
import { styles } from './bursts/burst-plan.ts'
import { chainStates } from './chains/chain-coverage.ts'
import { runChainHistory, runHttpHistory, runRefusalHistory } from './chains/chain-history.ts'
import { httpStates } from './chains/http-coverage.ts'
import { refusalStates } from './chains/refusal-coverage.ts'
import { addReached, coverageReport, unknown } from './coverage-report.ts'
import { deadlockStates } from './deadlocks/deadlock-checker.ts'
import { runDeadlockHistory } from './deadlocks/deadlock-history.ts'
import { draw } from './draw.ts'
import { runHistory } from './history.ts'
import { keyStates } from './keys/key-checker.ts'
import { runKeyHistory } from './keys/key-history.ts'
import { snapshotStates } from './snapshots/snapshot-coverage.ts'
import { runSnapshotHistory } from './snapshots/snapshot-history.ts'
import { waitStates } from './statement-hooks.ts'
import { runVisibilityHistory, visibilityStates } from './visibility/visibility-history.ts'
import { runWorkflowHistory, workflowStates } from './workflows/workflow-history.ts'

// The checks read the messages of errors, which have their details only in tests and in development.
process.env['NODE_ENV'] = 'test'

const usage = `npm run lab -- simulate [--seeds N] [--from S | --seed S] [--within SECONDS] [--first] [--trace] [--with NAME=VALUE ...]

  --seeds N  how many histories (default 100; 1 with --trace)
  --from S   the first seed (default 1)
  --seed S   only this seed
  --within S start no history after S seconds
  --first    stop after the first history that fails
  --trace    print every event of the history, one line each
  --picture [FILE.svg]  draw one transaction of --seed S, in the terminal or as a file:
             --transaction END  the one whose id has this end (default: the first that the group decides)
             --transcript NAME  the scenario of test/protocol/transcripts whose name begins so, instead of a seed
  --with N=V set a fault's rate, or a value of the workload or the size (fault-rates.ts, clients.ts, system.ts)
  --with servers=3  give each of so many replicas its own NATS server, and break their links; not for bursts
  --with batches=1  let the leader hold decisions as in production, or with 2 even if no other commit is under way
  --with oldFormat=1  give the group the previous format, which with 2 an operator raises during the faults
  --with hooks=1  give the resources statement hooks as in production, so that branches wait for earlier commits
  --with chains=1  run histories of call chains instead; further --with set the rates of their faults
  --with http=1  run histories of HTTP requests instead; further --with set the rates of their faults
  --with refusals=1  run histories of allowRefusal instead; further --with set the rates of their faults
  --with deadlocks=1  run histories of deadlocks instead; further --with set the rates of their faults
  --with bursts=1  run histories of bursts instead, which have no faults and print no trace
  --with snapshots=1  run histories of snapshots instead; further --with set the rates of their faults
  --with visibility=1  run histories of reads after locks instead; further --with set the rates of their faults
  --with keys=1  run histories of idempotency keys instead; further --with set the rates of their faults
  --with workflows=1  run histories of deferred calls that call services instead; further --with set the rates of their faults
`

/** The separate kinds of histories, by the name that selects them. */
const kinds = [
  { name: 'chains', run: runChainHistory, states: chainStates },
  { name: 'http', run: runHttpHistory, states: httpStates },
  { name: 'refusals', run: runRefusalHistory, states: refusalStates },
  { name: 'deadlocks', run: runDeadlockHistory, states: deadlockStates },
  { name: 'bursts', run: runBurstHistory, states: [...styles, ...waitStates] },
  { name: 'snapshots', run: runSnapshotHistory, states: snapshotStates },
  { name: 'visibility', run: runVisibilityHistory, states: visibilityStates },
  { name: 'keys', run: runKeyHistory, states: [...keyStates, ...waitStates] },
  { name: 'workflows', run: runWorkflowHistory, states: workflowStates },
]

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string' },
    from: { type: 'string', default: '1' },
    within: { type: 'string' },
    first: { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    picture: { type: 'boolean', default: false },
    transaction: { type: 'string', default: '' },
    transcript: { type: 'string' },
    with: { type: 'string', multiple: true, default: [] },
    help: { type: 'boolean', default: false },
  },
})
const first = Number(values.seed ?? values.from)
const isOne = values.trace || values.seed !== undefined
const seeds = Number(values.seeds ?? (isOne ? 1 : 100))
const withinMs = values.within === undefined ? Number.POSITIVE_INFINITY : 1_000 * Number(values.within)
const given = values.with.map((text) => text.split('=')).map(([name = '', value]) => [name, Number(value)] as const)
const kind = kinds.find((one) => given.some(([name, value]) => name === one.name && value > 0))
if (
  values.help ||
  (kind !== undefined && values.picture) ||
  !Number.isSafeInteger(first) ||
  !Number.isSafeInteger(seeds) ||
  seeds < 1 ||
  positionals.length > (values.picture ? 1 : 0) ||
  !(withinMs > 0) ||
  given.some(([, value]) => !(value >= 0))
) {
  process.stderr.write(usage)
  process.exitCode = values.help ? 0 : 2
} else if (values.picture) {
  const { transaction, transcript } = values
  await draw({ seed: first, given, transaction, transcript, file: positionals[0] })
} else {
  process.exitCode = await simulate(first, seeds, values.trace)
}

async function simulate(from: number, count: number, trace: boolean): Promise<number> {
  const sums = { committed: 0, aborted: 0, lone: 0, expired: 0, forgotten: 0, clientResults: 0, virtualMs: 0 }
  const faults: Record<string, number> = {}
  const orders: Record<string, number> = {}
  const reached = new Map<string, number>()
  const [runOne, states] = [kind?.run ?? runHistory, kind?.states]
  const overrides = given.filter(([name]) => kinds.every((one) => one.name !== name))
  const mix = values.with.map((text) => ` --with ${text}`).join('')
  let failed = 0
  let run = 0
  const startedMs = performance.now()
  for (let seed = from; seed < from + count; seed += 1) {
    if ((values.first && failed > 0) || performance.now() - startedMs > withinMs) break
    run += 1
    try {
      const history = await runOne(seed, {
        given: overrides,
        ...(trace && { print: (line: string) => console.log(line) }),
      })
      for (const key of Object.keys(sums) as (keyof typeof sums)[]) sums[key] += history[key]
      add(faults, history.faults)
      add(orders, history.orders)
      addReached(reached, history.reached)
      if (trace) console.log(`seed ${seed}: trace ${history.traceHash}`)
    } catch (error) {
      failed += 1
      console.log(`${error instanceof Error ? error.message : String(error)}`)
      console.log(`To repeat it: npm run lab -- simulate --from ${seed}${mix} --trace\n`)
    }
  }
  const seconds = (performance.now() - startedMs) / 1_000
  console.log(
    `${run} histories, ${failed} failed, ${(run / seconds).toFixed(1)} a second, ${Math.round(sums.virtualMs / 1_000)} s of virtual time`,
  )
  console.log(
    `outcomes: ${sums.committed} committed (${sums.lone} of them alone), ${sums.aborted} aborted, ${sums.forgotten} of them forgotten; ${sums.expired} expired; ${sums.clientResults} answers to clients`,
  )
  console.log(`faults: ${describe(faults)}`)
  if (kind === undefined) console.log(`operator commands: ${describe(orders)}`)
  console.log(coverageReport(reached, states))
  const strange = unknown(reached, states)
  if (strange.length > 0) console.log(`Reached, but missing in the table of states: ${strange.join(', ')}`)
  return failed === 0 ? 0 : 1
}

function add(sums: Record<string, number>, counts: Readonly<Record<string, number>>): void {
  for (const [what, times] of Object.entries(counts)) sums[what] = (sums[what] ?? 0) + times
}

function describe(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([what, times]) => `${what} ${times}`)
    .join(', ')
}
