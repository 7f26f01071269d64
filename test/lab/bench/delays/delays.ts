import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { UsageError } from '../common/options.ts'
import type { System } from '../transfer/system.ts'

type Times = Readonly<Record<'flushMs' | 'roundTripMs', number>>

/** With longer delays, the benchmark would measure timeouts and elections. */
const maxDelayMs = 20
const checkedTransfers = 40
/** A follower may handle many transfers in one batch, so its count can be far below the number of transfers. */
const minDelayed = 4
/**
 * The processes that flush, and that send on connections which they have opened, for every transfer. The order is that
 * of the library's counters.
 */
const delayed = [
  { time: 'flushMs', what: 'flushes', names: /^(postgres|coordinator)-/ },
  { time: 'roundTripMs', what: 'sends', names: /^(client|bank-|coordinator-)/ },
] as const

/** Adds time to every flush and round trip of the processes that start while it exists. `delays.c` explains how. */
export class Delays implements Disposable {
  /** Database servers inherit these variables. Processes with a clean environment must be given them. */
  readonly environment: Readonly<Record<string, string>>
  /** The median times of a probe, including the delays. */
  readonly measured: Times
  readonly #added: Times
  readonly #counters: string
  readonly #cleanUp: DisposableStack

  /** @throws Error if the delays cannot be applied on this machine */
  constructor(added: Times) {
    if (!Object.values(added).every((ms) => ms >= 0 && ms <= maxDelayMs))
      throw new UsageError(`--flush-ms and --round-trip-ms must be numbers from 0 to ${maxDelayMs}.`)
    if (process.platform !== 'linux' || process.env['LD_PRELOAD'])
      throw new UsageError('--flush-ms and --round-trip-ms need Linux, and LD_PRELOAD must not be set.')
    using stack = new DisposableStack()
    const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-delays-')))
    this.#added = added
    this.#counters = join(folder, 'counters')
    mkdirSync(this.#counters)
    // PostgreSQL runs as another user if the benchmark runs as root.
    chmodSync(folder, 0o755)
    chmodSync(this.#counters, 0o1733)
    this.environment = {
      LD_PRELOAD: compileLibrary(folder),
      DELAY_COUNTERS: this.#counters,
      DELAY_FLUSH_NS: (added.flushMs * 1e6).toFixed(0),
      DELAY_ROUND_TRIP_NS: (added.roundTripMs * 1e6).toFixed(0),
    }
    Object.assign(process.env, this.environment)
    for (const name of Object.keys(this.environment)) stack.defer(() => void delete process.env[name])
    const probed = execFileSync(process.execPath, [join(import.meta.dirname, 'probe.ts')], { encoding: 'utf8' })
    this.measured = JSON.parse(probed) as Times
    if (delayed.some(({ time }) => this.measured[time] < added[time]))
      throw new Error(`The delays do not apply: a probe measured ${probed.trim()}. Use a dynamically linked Node.`)
    this.#cleanUp = stack.move()
  }

  /**
   * Runs some transfers, and checks that every process of the system was delayed in them.
   * @throws Error if a process bypasses the library
   */
  async check(system: Pick<System, 'pids' | 'runExactly'>): Promise<void> {
    const counters = delayed.flatMap(({ time, what, names }, index) =>
      [...system.pids]
        .filter(([name]) => this.#added[time] > 0 && names.test(name))
        .map(([name, pid]) => ({ name, what, pid, index, before: this.#read(pid, index) })),
    )
    await system.runExactly(checkedTransfers)
    for (const { name, what, pid, index, before } of counters) {
      const count = this.#read(pid, index) - before
      if (count < minDelayed)
        throw new Error(
          `Only ${count} ${what} of ${name} were delayed in ${checkedTransfers} transfers, so the comparison would be unfair. The program must be dynamically linked, and must not use io_uring.`,
        )
    }
  }

  [Symbol.dispose](): void {
    this.#cleanUp.dispose()
  }

  #read(pid: number, index: number): number {
    const file = join(this.#counters, String(pid))
    return existsSync(file) ? Number(readFileSync(file).readBigUInt64LE(8 * index)) : 0
  }
}

function compileLibrary(folder: string): string {
  const [source, library] = [join(import.meta.dirname, 'delays.c'), join(folder, 'delays.so')]
  try {
    execFileSync('cc', ['-O2', '-shared', '-fPIC', '-pthread', '-o', library, source, '-ldl'])
  } catch (cause) {
    throw new Error('--flush-ms and --round-trip-ms need a C compiler, but cc is missing or has failed.', { cause })
  }
  return library
}
