// A process in the application's project. Its argument is a `Task` as JSON.

import { writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import type { Pool } from 'pg'
import type * as Verdict from 'verdict'
import type * as VerdictPostgres from 'verdict/postgres'
import type { Cost } from './comparison.ts'
import { type Meter, startMeter } from './costs.ts'
import { observe } from './databases.ts'
import { installed } from './installed.ts'
import { jsonClient, listen } from './json-api.ts'
import { addEntry } from './ledger.ts'
import { type CalledApplication, loadScenario, resultsFile, type Task } from './plan.ts'
import { Recorder } from './recorder.ts'
import type { Started } from './scenario.ts'
import { Transactions } from './transactions.ts'

/** Leaves room for a busy machine, on which the three runs share the processors. */
const settings = { lockTimeoutMs: 10_000 }

const task = JSON.parse(process.argv[2] ?? '') as Task
const { run, databaseUrl, ledger, called } = task
const meter = startMeter(databaseUrl)
const scenario = await loadScenario(task)
const { application } = scenario
const transactions = new Transactions(() => addEntry(ledger, run))
const surroundings = { databaseUrl, transact: transactions.transact }
const calledName = `${run}-application`

/** The plain run does not even load Verdict. */
async function startService(options: Verdict.ServiceOptions): Promise<Verdict.RunningService | undefined> {
  return run === 'plain' ? undefined : installed<typeof Verdict>('verdict').startService({ ...options, signals: [] })
}

async function startApplication(): Promise<Started<unknown>> {
  const started = await application.start(surroundings)
  if (run === 'plain' || application.postgresOptions === undefined) return started
  const { postgres } = installed<typeof VerdictPostgres>('verdict/postgres')
  return { ...started, database: postgres(started.database as Pool, application.postgresOptions) }
}

async function serve(): Promise<void> {
  const { database, http, api } = await startApplication()
  if (http === undefined) throw new Error('An application without an HTTP server cannot be the called service.')
  await startService({ name: calledName, database, http, routes: ['* /*'], callers: [run], settings })
  const reporter = await listen()
  reporter.http.on('request', (_, response) => void meter().then((cost) => response.end(JSON.stringify(cost))))
  const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`
  const served: CalledApplication = { url, api, meterUrl: reporter.url }
  console.log(`serving ${JSON.stringify(served)}`)
}

/** Starts the service that begins the transactions, and returns the API for the steps. */
async function startCaller(): Promise<unknown> {
  if (called !== undefined) {
    transactions.service = await startService({ name: run, calls: { ledger: ledger.url, [calledName]: called.url } })
    return called.api
  }
  const { database, api } = await startApplication()
  transactions.service = await startService({ name: run, database, calls: { ledger: ledger.url }, settings })
  return api
}

async function play(): Promise<void> {
  const api = await startCaller()
  const wrapsSteps = called !== undefined || !application.wrapsRequests
  const meterOfApplication: Meter = called ? () => jsonClient(called.meterUrl, {}).get<Cost>('') : meter
  const recorder = new Recorder(task, await observe(databaseUrl), transactions, meterOfApplication, wrapsSteps)
  process.on('exit', () => writeFileSync(resultsFile(task, run), JSON.stringify(recorder.results, null, 1)))
  await scenario.play(recorder, api)
  await transactions.service?.stop()
}

if (task.job === 'serve') await serve()
else {
  await (task.job === 'migrate' ? application.migrate(surroundings) : play())
  process.exit(0) // the application keeps its connections and timers
}
