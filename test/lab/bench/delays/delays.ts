import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempDisposableSync,
  openSync,
  readFileSync,
  writeSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { until } from '../../../../infra/servers/until.ts'
import { UsageError } from '../common/options.ts'
import type { System } from '../transfer/system.ts'

type Times = Readonly<Record<'flushMs' | 'roundTripMs', number>>

/** The delays of one process. */
export interface ProcessDelays extends Times {
  /** Connections to this port have a separate delay. */
  readonly destination?: { readonly port: number; readonly roundTripMs: number }
}

/** The leader of a system, at the time when its messages were exempted. */
interface ExemptLeader {
  readonly pid: number
  readonly term: number
}

/** In the file of a process, the delays follow two counters of 8 bytes. */
const delaysOffset = 16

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
  /** The folder with a file for each process, which has its counters and delays. */
  readonly #files: string
  readonly #leaders = new WeakMap<object, ExemptLeader>()
  readonly #cleanUp: DisposableStack

  /** @throws Error if the delays cannot be applied on this machine */
  constructor(added: Times) {
    if (!Object.values(added).every((ms) => ms >= 0 && ms <= maxDelayMs))
      throw new UsageError(`--flush-ms and --round-trip-ms must be numbers from 0 to ${maxDelayMs}.`)
    if (process.platform !== 'linux' || process.env['LD_PRELOAD'])
      throw new UsageError('Delays of flushes and round trips need Linux, and LD_PRELOAD must not be set.')
    using stack = new DisposableStack()
    const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-delays-')))
    this.#added = added
    this.#files = join(folder, 'processes')
    mkdirSync(this.#files)
    // PostgreSQL runs as another user if the benchmark runs as root.
    chmodSync(folder, 0o755)
    chmodSync(this.#files, 0o1733)
    this.environment = {
      LD_PRELOAD: compileLibrary(folder),
      DELAY_FOLDER: this.#files,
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
   * Replaces the delays of a running process. Data that it has already sent keeps its delay.
   * @throws Error if the process has not loaded the library
   */
  set(pid: number, { flushMs, roundTripMs, destination }: ProcessDelays): void {
    const fields = [flushMs * 1e6, roundTripMs * 1e6, destination?.port ?? 0, (destination?.roundTripMs ?? 0) * 1e6]
    const data = BigInt64Array.from(fields, (field) => BigInt(Math.round(field)))
    const file = openSync(join(this.#files, String(pid)), 'r+')
    try {
      writeSync(file, data, 0, data.byteLength, delaysOffset)
    } finally {
      closeSync(file)
    }
  }

  /**
   * Stops delaying the messages of the current leader, if the system runs `verdict server`. The leader shares a machine
   * with the NATS server that the services use, so a message to the leader and its reply cost one round trip together.
   * A leader that was exempted earlier is delayed again.
   * @throws Error if the group has no leader
   */
  async exemptLeader(system: System): Promise<void> {
    if (!system.hasServers || this.#added.roundTripMs === 0) return
    const { member, term } = await until(() => system.leader())
    const [earlier, pid] = [this.#leaders.get(system), member.process.runningPid]
    if (earlier !== undefined) this.set(earlier.pid, this.#added)
    this.set(pid, { ...this.#added, roundTripMs: 0 })
    this.#leaders.set(system, { pid, term })
  }

  /** @throws Error if there was an election since `exemptLeader`, because the wrong process may have been exempt */
  async checkLeader(system: System): Promise<void> {
    const exempt = this.#leaders.get(system)
    if (exempt !== undefined && (await system.leader())?.term !== exempt.term)
      throw new Error(
        'The leader changed during the measurement, so the delays were wrong. Repeat it on a quiet machine.',
      )
  }

  /**
   * Runs some transfers, and checks that every process of the system was delayed in them, except for the messages of
   * an exempt leader.
   * @throws Error if a process bypasses the library, or the exemption has no effect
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
      const isExempt = what === 'sends' && pid === this.#leaders.get(system)?.pid
      if (isExempt && count >= minDelayed) throw new Error(`${count} sends of the exempt leader ${name} were delayed.`)
      if (!isExempt && count < minDelayed)
        throw new Error(
          `Only ${count} ${what} of ${name} were delayed in ${checkedTransfers} transfers, so the comparison would be unfair. The program must be dynamically linked, and must not use io_uring.`,
        )
    }
  }

  [Symbol.dispose](): void {
    this.#cleanUp.dispose()
  }

  #read(pid: number, index: number): number {
    const file = join(this.#files, String(pid))
    return existsSync(file) ? Number(readFileSync(file).readBigUInt64LE(8 * index)) : 0
  }
}

function compileLibrary(folder: string): string {
  const [source, library] = [join(import.meta.dirname, 'delays.c'), join(folder, 'delays.so')]
  try {
    execFileSync('cc', ['-O2', '-shared', '-fPIC', '-pthread', '-o', library, source, '-ldl'])
  } catch (cause) {
    throw new Error('Delays of flushes and round trips need a C compiler, but cc is missing or has failed.', { cause })
  }
  return library
}
