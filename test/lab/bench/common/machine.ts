import {
  closeSync,
  existsSync,
  fdatasyncSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const ticksPerSecond = 100 // of /proc on Linux, on every architecture that Node runs on
const probes = 200
const maxReadings = 5

interface Process {
  readonly parent: number
  readonly ticks: number
}

/** CPU seconds so far, of everything that runs on this machine. Linux only. */
export class CpuTimes {
  readonly machine: number
  /** How often a core was given to another thread. */
  readonly contextSwitches: number
  readonly #processes: ReadonlyMap<number, Process>

  private constructor(machine: number, contextSwitches: number, processes: ReadonlyMap<number, Process>) {
    this.machine = machine
    this.contextSwitches = contextSwitches
    this.#processes = processes
  }

  static read(attempts: number = maxReadings): CpuTimes {
    const stat = readFileSync('/proc/stat', 'utf8')
    const [, user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = (stat.split('\n', 1)[0] ?? '')
      .split(/\s+/)
      .map(Number)
    const switches = Number(/^ctxt (\d+)$/m.exec(stat)?.[1])
    const processes = new Map<number, Process>()
    const pids = readdirSync('/proc').map(Number).filter(Number.isInteger)
    for (const pid of pids) {
      const found = readStat(pid)
      if (found !== undefined) processes.set(pid, found)
    }
    // The time of an ended process moves to its parent, so one that ended during the reading may count twice or never.
    const hasChanged = pids.some((pid) => !existsSync(`/proc/${pid}`))
    if (hasChanged && attempts > 1) return CpuTimes.read(attempts - 1)
    return new CpuTimes((user + nice + system + irq + softirq) / ticksPerSecond, switches, processes)
  }

  /** Of these processes with all their descendants, each counted once. */
  of(...roots: readonly number[]): number {
    const isBelow = (pid: number): boolean => {
      if (roots.includes(pid)) return true
      const parent = this.#processes.get(pid)?.parent
      return parent !== undefined && parent > 1 && isBelow(parent)
    }
    let ticks = 0
    for (const [pid, stat] of this.#processes) if (isBelow(pid)) ticks += stat.ticks
    return ticks / ticksPerSecond
  }
}

function readStat(pid: number): Process | undefined {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'utf8')
    // The command's name may hold spaces and brackets: fields are counted from behind its last bracket.
    const fields = text
      .slice(text.lastIndexOf(')') + 2)
      .split(' ')
      .map(Number)
    const [, parent = 0] = fields
    const [user = 0, system = 0, childUser = 0, childSystem = 0] = fields.slice(11, 15)
    return { parent, ticks: user + system + childUser + childSystem }
  } catch {
    return undefined // it ended while we looked
  }
}

/** Processes that another one started, by the name of their program. */
export function childrenOf(parent: number, program: string): readonly number[] {
  return readdirSync('/proc')
    .filter((entry) => /^\d+$/.test(entry))
    .filter((pid) => {
      try {
        const [, name, of] = /\((.*)\) \S (\d+)/.exec(readFileSync(`/proc/${pid}/stat`, 'utf8')) ?? []
        return name === program && Number(of) === parent
      } catch {
        return false // it ended while we looked
      }
    })
    .map(Number)
}

/** What a process took of a core, and how often it was given one. */
export interface Ran {
  readonly cores: number
  readonly wakesPerSecond: number
}

/** What each of these processes does in so many seconds, by what the scheduler counts of their threads. */
export async function watchProcesses(
  processes: ReadonlyMap<string, number>,
  seconds: number,
): Promise<ReadonlyMap<string, Ran>> {
  const before = new Map([...processes].map(([name, pid]) => [name, ranOf(pid)]))
  const startedMs = performance.now()
  await new Promise((resolve) => setTimeout(resolve, seconds * 1_000))
  const passedMs = performance.now() - startedMs
  return new Map(
    [...processes].map(([name, pid]) => {
      const [now, then] = [ranOf(pid), before.get(name) ?? { ns: 0, times: 0 }]
      const cores = (now.ns - then.ns) / 1e6 / passedMs
      return [name, { cores, wakesPerSecond: ((now.times - then.times) / passedMs) * 1_000 }]
    }),
  )
}

/** Nanoseconds on a core so far, and how often one was given. By default it counts all threads, but no children. */
export function ranOf(
  pid: number,
  threads: readonly string[] = readdirSync(`/proc/${pid}/task`),
): { readonly ns: number; readonly times: number } {
  let [ns, times] = [0, 0]
  for (const thread of threads) {
    const [ran = 0, , slices = 0] = readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ').map(Number)
    ns += ran
    times += slices
  }
  return { ns, times }
}

/**
 * Returns a function that reports the CPU time in ms that some processes have used since this call. Unlike `CpuTimes`,
 * it is precise enough for short periods, but it misses the threads that end meanwhile.
 */
export function startCpuMeter(listPids: () => readonly number[]): () => number {
  const readThreads = (pid: number): (readonly [string, number])[] => {
    try {
      return readdirSync(`/proc/${pid}/task`).map((thread) => [thread, ranOf(pid, [thread]).ns])
    } catch {
      return existsSync(`/proc/${pid}`) ? readThreads(pid) : [] // a thread or the process ended while we looked
    }
  }
  const before = new Map(listPids().flatMap(readThreads))
  return () =>
    listPids()
      .flatMap(readThreads)
      .reduce((sum, [thread, ns]) => sum + (ns - (before.get(thread) ?? 0)) / 1e6, 0)
}

/**
 * Median time of one 4 KiB write with its flush, in microseconds. It depends on the disk, and on other programs that
 * use it.
 */
export function flushProbeUs(): number {
  const folder = mkdtempSync(join(tmpdir(), 'verdict-probe-'))
  const file = openSync(join(folder, 'probe'), 'w')
  try {
    const block = new Uint8Array(4096)
    const times = Array.from({ length: probes }, () => {
      const startedMs = performance.now()
      writeSync(file, block)
      fdatasyncSync(file)
      return (performance.now() - startedMs) * 1_000
    })
    return Math.round(times.toSorted((a, b) => a - b)[probes / 2] ?? 0)
  } finally {
    closeSync(file)
    rmSync(folder, { recursive: true, force: true })
  }
}
