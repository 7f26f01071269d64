// `npm run example -- NAME`: starts PostgreSQL and a coordinator, runs a project of examples/, and stops everything.
import { mkdirSync, mkdtempDisposableSync } from 'node:fs'
import { join } from 'node:path'
import { Cluster, canRunServers } from '../servers/cluster.ts'
import { mariaDbPrograms, startMysql } from '../servers/mysql.ts'
import { startNats } from '../servers/nats.ts'
import { freePort } from '../servers/port.ts'
import { startPostgres } from '../servers/postgres.ts'
import { nodeCommand, Process } from '../servers/process.ts'
import { cliProgram } from '../servers/verdict.ts'
import { createDatabases, databasesOf, listExamples, needsMariaDb, runExample } from './example.ts'

const root = join(import.meta.dirname, '..', '..')

/**
 * Starts one `verdict server`, and returns the address of its broker. All services of an example share that address, as
 * they do with `verdict dev`. A token is valid for only one service, so the broker is a separate NATS server without
 * logins.
 */
async function startServer(folder: string, running: AsyncDisposableStack): Promise<string> {
  console.log('Starting the message broker NATS, and a coordinator with `verdict server`.')
  const { url } = running.use(await startNats())
  const cluster = await Cluster.create(['n1'], { folder: join(folder, 'group'), logFolder: folder })
  running.defer(() => cluster.stop())
  await cluster.start({ environment: { VERDICT_OWN_NATS: url }, args: ['--founding-wait', '1'] })
  return url
}

/** Starts `verdict dev` on a free port, and returns the address of its broker. */
async function startDev(folder: string, running: AsyncDisposableStack): Promise<string> {
  console.log('Starting `verdict dev`, which runs a message broker and a coordinator.')
  const options = ['--json', '--broker', 'own', '--port', String(await freePort()), '--folder', folder]
  const command = [...nodeCommand(cliProgram), 'dev', ...options]
  const dev = new Process({ name: 'verdict dev', command, environment: process.env, showsErrors: true }).spawn()
  running.defer(async () => void (await dev.terminate()))
  const line = await dev.line(/^{.*}$/)
  return (JSON.parse(line) as { url: string }).url
}

async function run(example: string, signal: AbortSignal): Promise<void> {
  await using running = new AsyncDisposableStack()
  const data = join(root, '.tools', 'data') // the system's temporary folder may be in memory, where no vote is durable
  mkdirSync(data, { recursive: true })
  const { path } = running.use(mkdtempDisposableSync(join(data, 'example-')))
  const env: Record<string, string> = {}
  const databases = databasesOf(example)
  if (databases.length > 0) {
    console.log(`Starting a temporary PostgreSQL server (databases: ${databases.join(', ')}).`)
    Object.assign(env, await createDatabases(example, running.use(await startPostgres())))
  }
  if (needsMariaDb(example)) {
    console.log('Starting a temporary MariaDB server.')
    const programs = mariaDbPrograms()
    if (programs === undefined) throw new Error('MariaDB was not found. Install it, so that mariadbd is on the PATH.')
    env['MARIADB_URL'] = running.use(await startMysql(programs)).url
  }
  signal.throwIfAborted()
  env['VERDICT_NATS_URL'] = await (canRunServers()
    ? startServer(path, running)
    : startDev(join(path, '.verdict'), running))
  console.log(`Running examples/${example}/main.ts.\n`)
  await runExample(example, { folder: join(path, example), env, output: process.stdout, signal })
}

const examples = listExamples()
const [name, ...rest] = process.argv.slice(2)
if (name !== undefined && examples.has(name) && rest.length === 0) {
  const interrupted = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interrupted.abort())
  try {
    await run(name, interrupted.signal)
    console.log(`\nThe servers are stopped and their data is deleted. To continue, read examples/${name}/README.md.`)
  } catch (error) {
    console.error(`\n${interrupted.signal.aborted ? 'The example was interrupted.' : String(error)}`)
    process.exitCode = interrupted.signal.aborted ? 130 : 1
  }
} else {
  const isWrong = name !== undefined && !['--help', '-h'].includes(name)
  const print = isWrong ? console.error : console.log
  if (isWrong) print(`There is no example "${[name, ...rest].join(' ')}".\n`)
  print('Usage: npm run example -- NAME\n')
  for (const [example, description] of examples) print(`  ${example.padEnd(20)}${description}`)
  if (isWrong) process.exitCode = 2
}
