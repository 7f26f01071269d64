/** Breaks everything that can break, at random, while money moves: `npm run lab -- chaos --help`. */
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { natsProgram } from '../../../infra/servers/nats.ts'
import { postgresPrograms } from '../../../infra/servers/postgres.ts'
import { runLockTest } from '../locks/lock-test.ts'
import { mysqlOrMariaDb } from './database.ts'
import { FaultInjector, seconds } from './fault-injector.ts'
import { hindrances } from './faults.ts'
import { auditIndependently, idleDeadlineMs, waitUntilIdle } from './final-checks.ts'
import { oneMachine, separateHosts } from './hosts.ts'
import { faultKinds, planFaults, weights } from './plan.ts'
import { report, unexplainedFalls } from './report.ts'
import { enterSandbox } from './sandbox.ts'
import { System } from './system.ts'
import { TransferTotals } from './transfer-totals.ts'

const usage = `npm run lab -- chaos [--minutes 10] [--seed N] [--keep] [--plain-nats]
npm run lab -- chaos --calls 10 [--seed N] [--keep] [--plain-nats]
npm run lab -- chaos --mysql 10 [--seed N] [--keep] [--plain-nats]
npm run lab -- chaos --locks [--minutes 2] [--plain-nats]

Three hosts with three processes of verdict server, two PostgreSQL servers, five instances of three participants and three clients, that
move money between accounts, while processes and servers are killed and paused, disks filled and the network cut, at random. An auditor reads
the total all the while, with locks and by snapshots. In the end everything must be settled, and an independent audit compares what the stores
hold with the clients' results. Exit code 1 if anything is wrong; logs, ledgers and data then stay where the last line shows.

  --minutes N  how long faults strike
  --seed N     the plan of the faults; the same number gives the same plan
  --lanes N    how many transfers each client runs at the same time; the default is 4
  --keep       keeps logs, ledgers and data also when all is well
  --plain-nats runs plain replicas and separate NATS servers instead of verdict server, so that each can be killed without the other
  --calls N    the same for N minutes, and each transfer defers a call by tx.after. Most of these defer a further one, which calls another bank.
               The audit also checks whether each took effect once, and whether requests to other systems were repeated only under their keys
  --mysql N    the same for N minutes, with a bank in MySQL, one in PostgreSQL and one in MariaDB
  --locks      instead: processes add to a set in two databases under one lock, while its holder is stopped or killed; for half of the
               time they write under the lease, then they rely on having it. Exit code 1 if anything is lost that was written under it
`

const progressEveryMs = 10_000
/**
 * A run needs one successful snapshot for so much time of faults. The pauses between the faults leave room for many
 * more.
 */
const faultMsPerSnapshot = 20_000
const load = { accounts: 24, ownAccounts: false, keepEvery: 8, paceMs: 300 } as const

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '10' },
    seed: { type: 'string', default: String(Date.now() % 1_000_000) },
    lanes: { type: 'string', default: '4' },
    keep: { type: 'boolean', default: false },
    calls: { type: 'string' },
    mysql: { type: 'string' },
    locks: { type: 'boolean', default: false },
    'plain-nats': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
if (values.help) process.stdout.write(usage)
else if (values.locks) process.exitCode = await strikeHolders(Number(values.minutes) * 60_000)
else if (values.calls !== undefined && values.mysql !== undefined) {
  process.stderr.write(
    '--calls and --mysql cannot be used together, because the audit of deferred calls reads only PostgreSQL.\n',
  )
  process.exitCode = 2
} else {
  // They may be fetched, which the sandbox has no network for.
  for (const provide of [natsProgram, postgresPrograms]) provide()
  if (values.mysql !== undefined) for (const kind of ['MySQL', 'MariaDB'] as const) mysqlOrMariaDb(kind)
  const minutes = Number(values.calls ?? values.mysql ?? values.minutes)
  process.exitCode = await main(minutes * 60_000, Number(values.seed))
}

/** Both ways to use a lock, one after the other. */
async function strikeHolders(durationMs: number): Promise<number> {
  let lostUnderLease = 0
  for (const guarded of [true, false]) {
    const { committed, lost, frozen, killed } = await runLockTest({
      guarded,
      forMs: durationMs / 2,
      isPlainNats: values['plain-nats'],
    })
    const how = guarded ? 'under the lease' : 'relying on the lock'
    console.log(
      `${how}: ${committed} committed, ${lost.length} of them lost; ${frozen} holders stopped, ${killed} killed`,
    )
    if (guarded) lostUnderLease = lost.length
  }
  return lostUnderLease === 0 ? 0 : 1
}

async function main(durationMs: number, seed: number): Promise<number> {
  const { hindrance } = enterSandbox()
  const interrupted = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => interrupted.abort())
  console.log(`Chaos for ${durationMs / 60_000} minutes from seed ${seed}. Starting everything …`)
  const network = hindrance === undefined ? separateHosts() : oneMachine()
  const startingMs = Date.now()
  const system = await System.start({
    network,
    isPlainNats: values['plain-nats'],
    databases: values.mysql === undefined ? ['PostgreSQL', 'PostgreSQL'] : ['MySQL', 'PostgreSQL', 'MariaDB'],
    clients: 3,
    load: { ...load, lanes: Number(values.lanes), defers: values.calls !== undefined },
    withSecondInstances: true,
    withAuditor: true,
    withSmallDisks: true,
  })
  console.log(`Everything serves after ${seconds(Date.now() - startingMs).trim()}.`)
  let sound = false
  try {
    const missing = hindrances(system, hindrance)
    for (const [kind, why] of missing) console.log(`Not done here: ${kind}, since ${why}.`)
    const kinds = faultKinds.filter((kind) => !missing.has(kind))
    console.log(`Faults by weight: ${kinds.map((kind) => `${kind} ${weights[kind]}`).join(', ')}.`)
    sound = await run(system, planFaults(seed, durationMs, kinds), interrupted.signal)
    return sound ? 0 : 1
  } finally {
    const keepsFiles = values.keep || !sound
    if (keepsFiles) await keep(system)
    await system[Symbol.asyncDispose]()
    if (keepsFiles) console.log(`Logs, ledgers and data: ${system.folder}`)
    else system.remove()
  }
}

async function run(system: System, plan: ReturnType<typeof planFaults>, signal: AbortSignal): Promise<boolean> {
  const startedMs = Date.now()
  const print = (text: string): void => {
    console.log(text)
    appendFileSync(join(system.folder, 'journal.txt'), `${text}\n`)
  }
  const totals = new TransferTotals(system.ledgerFiles)
  const injector = new FaultInjector(system, totals, print)
  const progress = setInterval(() => {
    totals.poll()
    print(`${seconds(Date.now() - startedMs)}  ${stand(totals)}`)
  }, progressEveryMs)
  await injector.run(plan, signal)
  const faultsOverMs = Date.now()
  print(
    `${seconds(faultsOverMs - startedMs)}  faults are over; everything is to be settled within ${idleDeadlineMs / 1_000} s`,
  )
  const open = await waitUntilIdle(system, totals)
  clearInterval(progress)
  totals.poll()
  print(`${seconds(Date.now() - startedMs)}  ${open.length === 0 ? 'settled' : `NOT SETTLED: ${open.join('; ')}`}`)
  const falls = unexplainedFalls(system.programs, injector.done)
  for (const { name, how } of falls) print(`ENDED BY ITSELF: ${name}, with ${how}; see its log`)
  const missedExits = system.programs.flatMap(({ name, missedExits }) =>
    missedExits.map((event) => `${name}, after ${event}`),
  )
  for (const missed of missedExits) print(`DID NOT EXIT: ${missed}; see its log`)
  await Promise.all(system.participants.map((program) => program.stop()))
  print(report({ totals, faults: injector.done, startedMs, faultsOverMs }))
  const needed = Math.floor((faultsOverMs - startedMs) / faultMsPerSnapshot)
  const hasEnoughSnapshots = totals.snapshotsRead(startedMs, faultsOverMs) >= needed
  if (!hasEnoughSnapshots)
    print(`TOO FEW SNAPSHOTS: ${needed} must succeed in the time of the faults; see auditor.jsonl`)
  const hasUsedShortPath = totals.committedOnShortPath > 0
  if (!hasUsedShortPath) print('SHORT PATH NOT TESTED: no receipt of a transfer shows it')
  print('The independent audit:')
  const { balanced, text } = await auditIndependently(system, load.accounts)
  print(text.trimEnd())
  const sound =
    balanced && open.length + falls.length + missedExits.length === 0 && hasEnoughSnapshots && hasUsedShortPath
  print(sound ? 'CHAOS SURVIVED.' : 'CHAOS FOUND SOMETHING.')
  return sound
}

function stand(totals: TransferTotals): string {
  const { committed, aborted, doubts, open, audited, audits, snapshots } = totals
  return `${committed} committed, ${aborted} aborted, ${doubts} times in doubt, ${open.size} in flight; ${audited} of ${audits.length} audits, ${totals.snapshotsRead()} of ${snapshots.length} snapshots`
}

/** Stops what writes, so that what is copied is whole. */
async function keep(system: System): Promise<void> {
  await Promise.all([...system.participants, ...system.replicas].map((program) => program.kill()))
  await Promise.all(system.databases.map((database) => database.kill()))
  system.keep()
}
