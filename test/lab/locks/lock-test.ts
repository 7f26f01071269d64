import { type ChildProcess, spawn } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { ended, nodeCommand, Process, startOptions } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { root } from '../bench/common/checkout.ts'
import { startCoordinators } from '../bench/common/coordinators.ts'

/** How long a writer thinks between reading and writing back. */
const pauseMs = 300

const writerCount = 3

export interface LockTestResult {
  /** Elements whose writers got `committed`. */
  readonly committed: number
  /** Those of them that one of the databases does not have. */
  readonly lost: readonly string[]
  readonly frozen: number
  readonly killed: number
}

/**
 * Processes add to a set under one lock, while its holder is stopped until the next one has written, or is killed.
 * Locks of other systems lose entries in this test. `guarded` selects whether the processes write under the lease, or
 * only rely on having it.
 */
export async function runLockTest(options: {
  readonly guarded: boolean
  /** How often the holder of the lock is stopped or killed. */
  readonly strikes?: number
  /** Or for how long. */
  readonly forMs?: number
  /** Whether plain replicas run on one NATS server, instead of `verdict server`. */
  readonly isPlainNats?: boolean
}): Promise<LockTestResult> {
  await using resources = new AsyncDisposableStack()
  const data = join(root, '.tools', 'data')
  mkdirSync(data, { recursive: true })
  const folder = mkdtempDisposableSync(join(data, 'locks-'))
  resources.defer(() => folder.remove())
  const server = resources.use(await startPostgres())
  const coordinators = await startCoordinators(resources, folder.path, options.isPlainNats ?? false)
  const urls = await Promise.all(['north', 'south'].map((name) => makeDatabase(server, name)))
  for (const [index, name] of ['north', 'south'].entries()) {
    const environment = {
      NAME: name,
      DATABASE_URL: urls[index] ?? '',
      NATS_URL: await coordinators.cluster.addressFor(name),
    }
    const store = new Process({
      name,
      command: nodeCommand('test/lab/locks/set-store.ts'),
      environment,
      logFolder: folder.path,
    })
    resources.defer(async () => void (await store.terminate()))
    await store.start()
  }
  const access = { VERDICT_NATS_URL: await coordinators.cluster.addressFor('writer') }
  const writers = new Writers([options.guarded ? 'guarded' : 'trusting', urls], access)
  resources.defer(() => writers.stop())
  const [frozen, killed] = await writers.strike(options)
  await writers.stop()
  const sets = await Promise.all(
    urls.map((url) => query<{ members: string[] }>({ url }, 'select members from member_set')),
  )
  const lost = [...writers.committed].filter((element) => sets.some(([row]) => !row?.members.includes(element)))
  return { committed: writers.committed.size, lost, frozen, killed }
}

async function makeDatabase(server: PostgresServer, name: string): Promise<string> {
  await query(server, `create database ${name}`)
  const url = server.url.replace(/\/[^/]*$/, `/${name}`)
  await query({ url }, "create table member_set as select '{}'::text[] as members")
  return url
}

/** The processes that write, and their results. */
class Writers {
  readonly committed = new Set<string>()
  readonly #args: readonly [kind: string, urls: readonly string[]]
  readonly #env: Readonly<Record<string, string>>
  readonly #running = new Set<ChildProcess>()
  readonly #listeners = new Set<(by: ChildProcess, line: string) => void>()
  readonly #failed = Promise.withResolvers<never>()
  #started = 0

  constructor(args: readonly [string, readonly string[]], env: Readonly<Record<string, string>>) {
    this.#args = args
    this.#env = env
    this.#failed.promise.catch(() => undefined)
    for (let writer = 0; writer < writerCount; writer += 1) this.#start()
  }

  /** Stops the holder of the lock until another process has written, or kills it. */
  async strike({
    strikes = Infinity,
    forMs = Infinity,
  }: {
    readonly strikes?: number
    readonly forMs?: number
  }): Promise<readonly [frozen: number, killed: number]> {
    const endsAtMs = performance.now() + forMs
    const counts: [number, number] = [0, 0]
    for (let strike = 0; strike < strikes && performance.now() < endsAtMs; strike += 1) {
      const holder = await this.#next((line) => line === 'holding')
      if (strike % 3 === 2) {
        holder.kill('SIGKILL')
        this.#running.delete(holder)
        this.#start()
        counts[1] += 1
      } else {
        holder.kill('SIGSTOP')
        await this.#next((line, by) => line !== 'holding' && by !== holder)
        holder.kill('SIGCONT')
        counts[0] += 1
      }
      // The holder that was stopped has reported before the next strike.
      await this.#next((line) => line !== 'holding')
      await this.#next((line) => line !== 'holding')
    }
    return counts
  }

  async stop(): Promise<void> {
    for (const writer of this.#running) writer.kill('SIGKILL')
    await Promise.all([...this.#running].map(ended))
    this.#running.clear()
  }

  #start(): void {
    const [kind, urls] = this.#args
    this.#started += 1
    const program = join(import.meta.dirname, 'writer.ts')
    const args = [...startOptions, program, kind, `w${this.#started}`, String(pauseMs), ...urls]
    const writer = spawn(process.execPath, args, {
      env: { ...process.env, ...this.#env },
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    this.#running.add(writer)
    writer.once('exit', (code, signal) => {
      if (signal === null) this.#failed.reject(new Error(`A writer has ended by itself, with ${code}.`))
    })
    createInterface({ input: writer.stdout }).on('line', (line) => {
      if (line !== 'holding') this.committed.add(line)
      for (const listener of this.#listeners) listener(writer, line)
    })
  }

  #next(isMeant: (line: string, by: ChildProcess) => boolean): Promise<ChildProcess> {
    const { promise, resolve } = Promise.withResolvers<ChildProcess>()
    const listener = (by: ChildProcess, line: string): void => {
      if (!isMeant(line, by)) return
      this.#listeners.delete(listener)
      resolve(by)
    }
    this.#listeners.add(listener)
    return Promise.race([promise, this.#failed.promise])
  }
}
