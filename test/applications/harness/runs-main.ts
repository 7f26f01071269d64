// Starts the servers, and plays a scenario in all three runs at the same time. It runs in the application's project,
// inside a new network namespace. Its argument is a `Plan` as JSON.

import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join, resolve } from 'node:path'
import { Process, type ProcessOptions } from '../../../infra/servers/process.ts'
import { comesTrue } from '../../../infra/servers/until.ts'
import { pathWithNats } from '../../../infra/servers/verdict.ts'
import { type Run, runs } from './comparison.ts'
import { startDatabaseServer } from './databases.ts'
import { cacheKey } from './installation.ts'
import { startLedger } from './ledger.ts'
import { type CalledApplication, loadScenario, type Plan, type Task } from './plan.ts'

/** A process that takes longer is considered to hang. */
const maxTaskMs = 600_000

const plan = JSON.parse(process.argv[2] ?? '') as Plan
const { application } = await loadScenario(plan)
const installation = resolve('..')

if (Object.keys(networkInterfaces()).length > 0) throw new Error('This program needs a new network namespace.')
execFileSync('ip', ['link', 'set', 'lo', 'up'])

await using group = spawnInProject('verdict', {
  command: [process.execPath, 'node_modules/verdict/dist/bin.cjs', 'dev', '--folder', 'group', '--json'],
  environment: { PATH: pathWithNats() },
})
await using server = await startDatabaseServer(plan.database)
await using postgres = plan.database === 'postgres' ? undefined : await startDatabaseServer('postgres')
const ledgerServer = postgres ?? server
await ledgerServer.create(['ledger'], '')
const { url: natsUrl } = JSON.parse(await group.line(/"url"/)) as { readonly url: string }
await using ledger = await startLedger(ledgerServer.urlOf('ledger'), natsUrl)

await server.create(runs, await migratedDump())
const ends = await Promise.allSettled(runs.map(play))
for (const end of ends) if (end.status === 'rejected') throw end.reason
if (!(await comesTrue(async () => (await server.countPrepared()) + (await ledgerServer.countPrepared()) === 0)))
  throw new Error('A transaction is still prepared after the last step.')

function spawnInProject(name: string, options: ProcessOptions): Process {
  return new Process({ name, cwd: process.cwd(), logFolder: plan.output, ...options }).spawn()
}

function spawnTask(job: Task['job'], run: Run, called?: CalledApplication): Process {
  const databaseUrl = server.urlOf(job === 'migrate' ? 'migrated' : run)
  const task: Task = { ...plan, job, run, databaseUrl, ledger, called }
  return spawnInProject(`${run}-${job}`, {
    command: [process.execPath, join(import.meta.dirname, 'task-main.ts'), JSON.stringify(task)],
    environment: {
      NODE_ENV: 'production',
      NODE_COMPILE_CACHE: join(installation, 'compiled'),
      HOME: process.cwd(),
      NO_COLOR: '1',
      DO_NOT_TRACK: '1',
      DATABASE_URL: databaseUrl,
      VERDICT_NATS_URL: natsUrl,
      ...application.environment,
    },
  })
}

async function finish(task: Process): Promise<void> {
  await task.endsWithin(maxTaskMs)
  await task.closed
  if (task.exitStatus !== 0) throw new Error(`${task.logFile} ends with ${task.exitStatus}:\n${task.lastLines}`)
}

/** Returns the application's tables and first rows as SQL. Migrations are slow, so their result is cached. */
async function migratedDump(): Promise<string> {
  const key = cacheKey(readFileSync(join(plan.folder, 'application.ts'), 'utf8'))
  const file = join(installation, `${plan.database}-${key}.sql`)
  if (!existsSync(file)) {
    await server.create(['migrated'], '')
    await finish(spawnTask('migrate', 'plain'))
    writeFileSync('migrated.sql', await server.dump('migrated'))
    renameSync('migrated.sql', file)
  }
  return readFileSync(file, 'utf8')
}

async function play(run: Run): Promise<void> {
  await using called = plan.role === 'called' ? spawnTask('serve', run) : undefined
  const line = await called?.line(/^serving /)
  await finish(spawnTask('play', run, line && JSON.parse(line.slice('serving '.length))))
}
