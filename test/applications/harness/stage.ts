// The servers and processes of one test file. They run in the application's project, inside a new network namespace.

import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join, resolve } from 'node:path'
import { Process, type ProcessOptions } from '../../../infra/servers/process.ts'
import { comesTrue } from '../../../infra/servers/until.ts'
import { pathWithNats } from '../../../infra/servers/verdict.ts'
import type { Run } from './comparison.ts'
import { startDatabaseServer } from './databases.ts'
import { cacheKey } from './installation.ts'
import { startLedger } from './ledger.ts'
import { type CalledApplication, loadScenario, type Plan, type Task } from './plan.ts'

/** A process that takes longer is considered to hang. */
const maxTaskMs = 600_000

export interface Stage {
  readonly ledger: Task['ledger']
  /** Starts `task-main.ts`, or another program that takes a `Task`. */
  spawnTask(job: Task['job'], run: Run, called?: CalledApplication, program?: string): Process
  expectNothingPrepared(): Promise<void>
}

/** Starts Verdict, the ledger, and a migrated database for each run, until `end` is disposed. */
export async function startStage(plan: Plan, runs: readonly Run[], end: AsyncDisposableStack): Promise<Stage> {
  const { application } = await loadScenario(plan)
  const installation = resolve('..')
  const spawnInProject = (name: string, options: ProcessOptions): Process =>
    new Process({ name, cwd: process.cwd(), logFolder: plan.output, ...options }).spawn()

  if (Object.keys(networkInterfaces()).length > 0) throw new Error('This program needs a new network namespace.')
  execFileSync('ip', ['link', 'set', 'lo', 'up'])

  const group = end.use(
    spawnInProject('verdict', {
      command: [process.execPath, 'node_modules/verdict/dist/bin.cjs', 'dev', '--folder', 'group', '--json'],
      environment: { PATH: pathWithNats() },
    }),
  )
  const server = end.use(await startDatabaseServer(plan.database))
  const ledgerServer = plan.database === 'postgres' ? server : end.use(await startDatabaseServer('postgres'))
  await ledgerServer.create(['ledger'], '')
  const { url: natsUrl } = JSON.parse(await group.line(/"url"/)) as { readonly url: string }
  const ledger = end.use(await startLedger(ledgerServer.urlOf('ledger'), natsUrl))

  const spawnTask: Stage['spawnTask'] = (job, run, called, program = join(import.meta.dirname, 'task-main.ts')) => {
    const databaseUrl = server.urlOf(job === 'migrate' ? 'migrated' : run)
    const task: Task = { ...plan, job, run, databaseUrl, ledger, called }
    return spawnInProject(`${run}-${job}`, {
      command: [process.execPath, program, JSON.stringify(task)],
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

  async function expectNothingPrepared(): Promise<void> {
    if (!(await comesTrue(async () => (await server.countPrepared()) + (await ledgerServer.countPrepared()) === 0)))
      throw new Error('A transaction is still prepared after the last step.')
  }

  await server.create(runs, await migratedDump())
  return { ledger, spawnTask, expectNothingPrepared }
}

export async function finish(task: Process): Promise<void> {
  await task.endsWithin(maxTaskMs)
  await task.closed
  if (task.exitStatus !== 0) throw new Error(`${task.logFile} ends with ${task.exitStatus}:\n${task.lastLines}`)
}
